# tokens_file: needs tls_cert and tls_key
insecure_plaintext: true
tokens_file: tokens
