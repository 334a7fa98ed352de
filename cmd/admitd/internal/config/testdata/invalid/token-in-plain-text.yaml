# tokens_file: needs tls_cert and tls_key: bearer tokens must not be sent in plaintext
tokens_file: tokens
