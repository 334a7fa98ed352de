package proxy

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/input"
)

// credentials are the contents of the proxy's secret files. A reload replaces them as a whole.
type credentials struct {
	certificate *tls.Certificate
	// keys is nil if callers need none.
	keys *tokens.Set
	// providerKeys are by file.
	providerKeys map[string]string
}

func loadCredentials(cfg *Config) (c *credentials, err error) {
	c = &credentials{providerKeys: map[string]string{}}
	if cfg.TLSCert != "" {
		pair, err := input.KeyPair(cfg.TLSCert, cfg.TLSKey)
		if err != nil {
			return nil, fmt.Errorf("tls_cert: %w", err)
		}
		c.certificate = &pair
	}
	if cfg.KeysFile != "" {
		if c.keys, err = tokens.Load(cfg.KeysFile); err != nil {
			return nil, fmt.Errorf("keys_file: %w", err)
		}
	}
	var targets []Target
	for _, r := range cfg.Routes {
		targets = append(targets, r.AllTargets()...)
	}
	for _, t := range targets {
		read := input.Token
		if t.ProviderKeyHeader != "" {
			read = input.HeaderValue
		}
		// A file may be a pipe, so it is read again only to refuse another route's scheme as a bearer token.
		file := t.ProviderKeyFile
		if key := c.providerKeys[file]; file != "" && (key == "" || t.ProviderKeyHeader == "" && strings.Contains(key, " ")) {
			if c.providerKeys[file], err = read(file); err != nil {
				return nil, fmt.Errorf("provider_key_file: %w", err)
			}
		}
	}
	return c, nil
}
