# join: contains a duplicate address
peer_addr: 127.0.0.1
join: [127.0.0.1, 127.0.0.1]
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
