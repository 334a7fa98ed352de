# http_addr: 127.0.0.1:7420 is already used by grpc_addr
http_addr: 127.0.0.1:7420
