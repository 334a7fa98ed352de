# http_addr: "0.0.0.0:7424" is not a loopback address
http_addr: 0.0.0.0:7424
