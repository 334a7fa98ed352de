# upstream: ":7420" is not dialable; use a specific host and port
upstream: [":7420"]
