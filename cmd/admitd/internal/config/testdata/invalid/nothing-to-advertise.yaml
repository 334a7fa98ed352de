# peer_advertise: is required, because peer_addr is "0.0.0.0:7421", which other nodes cannot dial
peer_addr: 0.0.0.0
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
