package proxy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/input"
)

// credentials are the contents of the proxy's secret files. A reload replaces them as a whole.
type credentials struct {
	certificate *tls.Certificate
	// keys is nil without a keys file.
	keys *tokens.Set
	// providerKeys maps a key file's path to its content.
	providerKeys map[string]string
}

func loadCredentials(cfg *Config) (*credentials, error) { return new(credentials).reload(cfg) }

// reload reads the secret files again. It returns usable credentials even with an error: an unreadable file keeps
// its last good content. A certificate or provider key in a pipe that has already been read is not an error.
func (c *credentials) reload(cfg *Config) (*credentials, error) {
	next, wrong := *c, []error(nil)
	if cfg.TLSCert != "" {
		if pair, err := input.KeyPair(cfg.TLSCert, cfg.TLSKey); err == nil {
			next.certificate = &pair
		} else if c.certificate == nil || (!input.IsPipe(cfg.TLSCert) && !input.IsPipe(cfg.TLSKey)) {
			wrong = append(wrong, fmt.Errorf("tls_cert: %w", err))
		}
	}
	if cfg.KeysFile != "" {
		if keys, err := tokens.Load(cfg.KeysFile); err != nil {
			wrong = append(wrong, fmt.Errorf("keys_file: %w", err))
		} else {
			next.keys = keys
		}
	}
	next.providerKeys = map[string]string{}
	maps.Copy(next.providerKeys, c.providerKeys) // a waiting call may need the key of a removed route
	files := providerKeyFiles(cfg.Routes)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if key, err := files[file](file); err == nil {
			next.providerKeys[file] = key
		} else if c.providerKeys[file] == "" || !input.IsPipe(file) {
			wrong = append(wrong, fmt.Errorf("provider_key_file: %w", err))
		}
	}
	return &next, errors.Join(wrong...)
}

// providerKeyFiles maps each provider key file to the function that reads it. A file may be a pipe, so targets
// that share it share one read, with the strictest validation that any of them needs.
func providerKeyFiles(routes []Route) map[string]func(string) (string, error) {
	files := map[string]func(string) (string, error){}
	for _, r := range routes {
		for _, t := range r.AllTargets() {
			if t.ProviderKeyHeader == "" {
				files[t.ProviderKeyFile] = input.Token
			} else if files[t.ProviderKeyFile] == nil {
				files[t.ProviderKeyFile] = input.HeaderValue
			}
		}
	}
	delete(files, "")
	return files
}

// cover reports whether c has the key of every target that needs one.
func (c *credentials) cover(routes []Route) bool {
	for file := range providerKeyFiles(routes) {
		if c.providerKeys[file] == "" {
			return false
		}
	}
	return true
}
