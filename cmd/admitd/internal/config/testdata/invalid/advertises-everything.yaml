# peer_advertise: "[::]:7421" is not dialable by other nodes; use a specific host and port
peer_addr: 127.0.0.1
peer_advertise: "::"
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
