package client

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
)

// DialEnv is like [Dial], but reads the same environment variables as admitctl:
// ADMIT_ADDR (default 127.0.0.1:7420), ADMIT_CA_CERT, ADMIT_CERT, ADMIT_CERT_KEY, and
// ADMIT_TOKEN_FILE or else ADMIT_TOKEN.
func DialEnv(opts ...Option) (*Client, error) {
	security, err := securityFromEnv()
	if err != nil {
		return nil, err
	}
	return Dial(cmp.Or(os.Getenv("ADMIT_ADDR"), "127.0.0.1:7420"), append(security, opts...)...)
}

func securityFromEnv() ([]Option, error) {
	token := os.Getenv("ADMIT_TOKEN")
	if path := os.Getenv("ADMIT_TOKEN_FILE"); path != "" {
		data, err := readFile(path, maxTokenBytes)
		if err != nil {
			return nil, fmt.Errorf("read ADMIT_TOKEN_FILE: %w", err)
		}
		if token = strings.TrimSpace(string(data)); len(strings.Fields(token)) != 1 {
			return nil, fmt.Errorf("ADMIT_TOKEN_FILE %s must contain exactly one bearer token", path)
		}
	}
	ca, cert, key := os.Getenv("ADMIT_CA_CERT"), os.Getenv("ADMIT_CERT"), os.Getenv("ADMIT_CERT_KEY")
	if ca == "" {
		if cmp.Or(token, cert, key) != "" {
			return nil, errors.New("a bearer token or client certificate needs TLS: set ADMIT_CA_CERT")
		}
		return nil, nil
	}
	cfg, err := LoadTLS(ca, cert, key)
	if err != nil {
		return nil, err
	}
	if token == "" {
		return []Option{WithTLS(cfg)}, nil
	}
	return []Option{WithTLS(cfg), WithToken(token)}, nil
}
