# http_addr: 127.0.0.1:7423 is already used by listen
http_addr: 127.0.0.1:7423
