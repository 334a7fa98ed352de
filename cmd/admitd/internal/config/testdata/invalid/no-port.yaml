# grpc_addr: "127.0.0.1" is not host:port
grpc_addr: 127.0.0.1
