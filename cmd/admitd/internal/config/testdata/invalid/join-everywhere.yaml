# join: "0.0.0.0" is not dialable; use a specific host and port
peer_addr: 127.0.0.1
join: [0.0.0.0]
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
