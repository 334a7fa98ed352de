# ca_cert: is required with cert or token_file
token_file: t
