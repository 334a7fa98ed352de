# http_addr: 127.0.0.1:7423 is already used by listen
listen: 127.0.0.1:7423
http_addr: 127.0.0.1:7423
