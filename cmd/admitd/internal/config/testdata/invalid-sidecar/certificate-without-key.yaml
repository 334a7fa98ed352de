# cert: must be set together with key
cert: c.pem
