# listen: "localhost" is not host:port
listen: localhost
