# bootstrap_expect: is 2, must be a majority of the 4 nodes in join, or they could bootstrap separate clusters
peer_addr: 127.0.0.1:1
join: [127.0.0.1:1, 127.0.0.1:2, 127.0.0.1:3, 127.0.0.1:4]
bootstrap_expect: 2
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
