# http_addr: ":7422" is not a loopback address
http_addr: ":7422"
