package client

import (
	"cmp"
	"errors"
	"os"
)

// DialEnv is like [Dial], but reads the same environment variables as admitctl:
// ADMIT_ADDR (default 127.0.0.1:7420), ADMIT_CA_CERT, ADMIT_CERT, ADMIT_CERT_KEY, and
// ADMIT_TOKEN_FILE or else ADMIT_TOKEN. The files are read again when they change.
func DialEnv(opts ...Option) (*Client, error) {
	security, err := securityFromEnv()
	if err != nil {
		return nil, err
	}
	return Dial(cmp.Or(os.Getenv("ADMIT_ADDR"), "127.0.0.1:7420"), append(security, opts...)...)
}

func securityFromEnv() ([]Option, error) {
	token, tokenFile := os.Getenv("ADMIT_TOKEN"), os.Getenv("ADMIT_TOKEN_FILE")
	ca, cert, key := os.Getenv("ADMIT_CA_CERT"), os.Getenv("ADMIT_CERT"), os.Getenv("ADMIT_CERT_KEY")
	switch {
	case ca == "" && cmp.Or(token, tokenFile, cert, key) != "":
		return nil, errors.New("a bearer token or client certificate needs TLS: set ADMIT_CA_CERT")
	case ca == "":
		return nil, nil
	case tokenFile == "" && token != "":
		return []Option{WithTLSFiles(ca, cert, key), WithToken(token)}, nil
	}
	return []Option{WithTLSFiles(ca, cert, key), WithTokenFile(tokenFile)}, nil
}
