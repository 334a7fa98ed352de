# peer_cert: is required with peer_addr
peer_addr: 127.0.0.1:7421
peer_ca: ca.crt
peer_key: node-1.key
