package input

import (
	"crypto/tls"
	"fmt"
	"strings"
)

// Size limits of credential files. The client package, which cannot import this one, repeats them.
const (
	// MaxPEMBytes is several times the size of a system's CA bundle.
	MaxPEMBytes   = 4 << 20
	maxTokenBytes = 16 << 10
)

// KeyPair reads a PEM certificate chain and its private key.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadFile(certFile, MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile(keyFile, MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// Token returns the bearer token in a caller's file.
func Token(file string) (string, error) {
	data, err := ReadFile(file, maxTokenBytes)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	token := strings.TrimSpace(string(data))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s must contain exactly one bearer token", file)
	}
	return token, nil
}
