# bootstrap_expect: is 3, but join is empty; list the other nodes in join
peer_addr: 127.0.0.1
bootstrap_expect: 3
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
