# tls_client_ca: needs tokens_file, which gives each certificate its role; create it with: admitctl token new NAME --certificate --role ROLE --file tokens
tls_cert: node.crt
tls_key: node.key
tls_client_ca: ca.crt
