# election_timeout: is 1ms, must be from 100ms to 1m0s
peer_addr: 127.0.0.1
election_timeout: 1ms
peer_ca: ca.crt
peer_cert: node-1.crt
peer_key: node-1.key
