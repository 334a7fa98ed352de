# grpc_addr: 127.0.0.1 is unreachable for nodes that connect to 10.0.0.1
peer_addr: 10.0.0.1
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
