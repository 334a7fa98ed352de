# tls_client_ca: needs tls_cert and tls_key
tls_client_ca: ca.crt
