# grpc_addr: "74200" is not a port from 0 to 65535
grpc_addr: 127.0.0.1:74200
