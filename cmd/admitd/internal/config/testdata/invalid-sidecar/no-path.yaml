# listen: has no socket path
listen: "unix:"
