# upstream: "10.0.0.1" is not host:port
upstream: [10.0.0.1]
