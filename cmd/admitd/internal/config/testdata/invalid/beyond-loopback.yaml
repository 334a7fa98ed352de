# grpc_addr: "0.0.0.0:7420" is not a loopback address: set tls_cert, tls_key and tokens_file, or use 127.0.0.1:7420
grpc_addr: 0.0.0.0:7420
