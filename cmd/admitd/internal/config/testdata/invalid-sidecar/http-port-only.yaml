# http_addr: "7424" is not host:port
http_addr: "7424"
