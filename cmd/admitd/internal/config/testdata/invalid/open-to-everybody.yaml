# grpc_addr: "0.0.0.0:7420" is not a loopback address
grpc_addr: 0.0.0.0:7420
tls_cert: node-1.crt
tls_key: node-1.key
