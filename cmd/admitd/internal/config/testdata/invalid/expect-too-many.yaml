# bootstrap_expect: is 10, must be from 0 to 9
peer_addr: 127.0.0.1
join: [127.0.0.1]
bootstrap_expect: 10
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
