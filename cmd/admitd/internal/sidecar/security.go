package sidecar

import (
	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/clientfiles"
)

// security returns the TLS and bearer token options for connections to the nodes. The client reloads the files when
// they change.
func (cfg Config) security() []client.Option {
	if cfg.CACert == "" {
		return nil
	}
	return []client.Option{client.WithTLSFiles(cfg.CACert, cfg.Cert, cfg.Key), client.WithTokenFile(cfg.TokenFile)}
}

func (cfg Config) credentials() clientfiles.Paths {
	return clientfiles.Paths{CACert: cfg.CACert, Cert: cfg.Cert, Key: cfg.Key, TokenFile: cfg.TokenFile}
}

// Reload logs whether the credential files are usable. It changes nothing: the client reloads them by itself.
func (p *Process) Reload() {
	if err := p.cfg.credentials().Check(); err != nil {
		p.log.Error("reloading certificates or tokens failed; keeping the previous ones", "error", err)
		return
	}
	p.log.Info("reloaded certificates and tokens")
}
