# insecure_plaintext: cannot be combined with tls_cert "node.crt"
insecure_plaintext: true
tls_cert: node.crt
tls_key: node.key
