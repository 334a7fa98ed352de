# bootstrap_expect: needs peer_addr
bootstrap_expect: 3
