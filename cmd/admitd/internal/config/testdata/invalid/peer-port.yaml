# peer_addr: "74210" is not a port from 0 to 65535
peer_addr: 127.0.0.1:74210
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
