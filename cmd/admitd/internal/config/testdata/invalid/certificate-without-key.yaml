# tls_cert: must be set together with tls_key
tls_cert: node-1.crt
