package input

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"strings"

	"github.com/admitd/admit/internal/textfile"
)

// KeyPair reads a PEM certificate chain and its private key.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadFile(certFile, textfile.MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile(keyFile, textfile.MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("%w; name a PEM certificate and its own unencrypted PEM key", err)
	}
	return pair, nil
}

// Token returns the bearer token in a caller's file.
func Token(file string) (string, error) {
	token, err := HeaderValue(file)
	if err == nil && (strings.Contains(token, " ") || namedSecret.MatchString(strings.ToUpper(token))) {
		return "", fmt.Errorf("%s must contain exactly one bearer token; remove any name or scheme, such as Bearer, before it", file)
	}
	return token, err
}

// namedSecret matches a secret that was pasted with its name, as in "API_KEY=x", "export ..." or "Authorization:
// x". It does not match every = or :, because real keys contain those too.
var namedSecret = regexp.MustCompile(`^((?i:export |set |\$env:)|[A-Z0-9_]*(KEY|TOKEN|SECRET) *= *[^= ]|[\w-]+: )`)

// HeaderValue is like Token, but also accepts a credential with a scheme, such as "Basic YTpi". Errors never
// quote the credential.
func HeaderValue(file string) (string, error) {
	data, err := ReadFile(file, textfile.MaxTokenBytes)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	switch value := strings.TrimSpace(string(data)); {
	case value == "" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }):
		return "", fmt.Errorf("%s must contain exactly one bearer token or key, as one line of ASCII text", file)
	case strings.ContainsAny(value[:1], "\"'`") && strings.Contains(value[1:], value[:1]):
		return "", fmt.Errorf("%s has quotes around its key; remove them", file)
	case namedSecret.MatchString(value):
		return "", fmt.Errorf("%s begins with the name of a variable or header; keep only the value", file)
	default:
		return value, nil
	}
}
