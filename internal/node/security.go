package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/config"
	"github.com/admitd/admit/internal/reload"
	"github.com/admitd/admit/server"
)

// security is how a node's ports are protected: by files, which may be replaced while it
// runs (see followFiles). What holds is taken anew for each connection and each call.
type security struct {
	cfg config.Config
	now atomic.Pointer[protection]
	// tokens holds nil without a tokens file. It is apart from now, so that a broken
	// certificate cannot hold up a revocation.
	tokens atomic.Pointer[tokens.Set]
	// seen are the files as they were before they were read last.
	seen []os.FileInfo
	// guard authenticates API callers. watchers authenticates HTTP callers, which are never
	// cluster members. They are nil if authentication is off.
	guard, watchers server.Guard
	// reloads has the result of the last reload.
	reloads reload.Status
}

// protection is what the certificate files say. It does not change.
type protection struct {
	// peers is how members of the cluster talk; nil for a node that is alone.
	peers *tls.Config
	// callers is how others reach the API and the HTTP side; nil is plain text.
	callers *tls.Config
	// caExpiry has the first expiry in the CA file of each side that has one.
	caExpiry map[string]time.Time
}

// loadSecurity reads the files that cfg names, and returns all that is wrong with
// them.
func loadSecurity(cfg config.Config) (*security, error) {
	s := &security{cfg: cfg, seen: securityFiles(cfg)}
	first, err := loadProtection(cfg)
	if err := errors.Join(err, s.loadTokens()); err != nil {
		return nil, err
	}
	s.now.Store(first)
	if g := (guard{security: s, members: cfg.Clustered()}); cfg.TLSClientCA != "" || cfg.TokensFile != "" {
		watchers := g
		watchers.members = false
		s.guard, s.watchers = &g, &watchers
	}
	return s, nil
}

func loadProtection(cfg config.Config) (*protection, error) {
	p := &protection{caExpiry: map[string]time.Time{}}
	var wrong []error
	note := func(key string, err error) {
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %w", key, err))
		}
	}
	var err error
	if cfg.Clustered() {
		p.peers, err = certs.Peers(cfg.PeerCA, cfg.PeerCert, cfg.PeerKey)
		note("peer_cert", err)
	}
	var authorities *x509.CertPool
	if cfg.TLSClientCA != "" {
		authorities, err = certs.Pool(cfg.TLSClientCA)
		note("tls_client_ca", err)
	}
	if cfg.TLSCert != "" {
		own, err := certs.Pair(cfg.TLSCert, cfg.TLSKey)
		note("tls_cert", err)
		p.callers = callerTLS(own, authorities)
	}
	for side, file := range map[string]string{"callers": cfg.TLSClientCA, "members": cfg.PeerCA} {
		if expires, err := certs.AuthoritiesExpire(file); err == nil { // an error is noted above
			p.caExpiry[side] = expires
		}
	}
	return p, errors.Join(wrong...)
}

// loadTokens switches to the contents of the tokens file, unless they are invalid.
func (s *security) loadTokens() error {
	if s.cfg.TokensFile == "" {
		return nil
	}
	set, err := tokens.Load(s.cfg.TokensFile)
	if err != nil {
		return fmt.Errorf("tokens_file: %w", err)
	}
	s.tokens.Store(set)
	return nil
}

// callerTLS is for callers: a certificate of theirs is looked at if they show one.
func callerTLS(own tls.Certificate, authorities *x509.CertPool) *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{own}}
	if authorities != nil {
		cfg.ClientCAs, cfg.ClientAuth = authorities, tls.VerifyClientCertIfGiven
	}
	return cfg
}

// peerTLS is how members talk at present.
func (s *security) peerTLS() *tls.Config { return s.now.Load().peers }

// httpTLS is how the HTTP side is served; nil for plain text.
func (s *security) httpTLS() *tls.Config {
	return s.served(func(hello *tls.ClientHelloInfo, now *protection) *tls.Config { return offerHTTP2(hello, now.callers) })
}

// grpcTLS returns the API's TLS configuration. Members that request NodeServerName get the
// peer configuration, and all others the caller configuration. The two share no trust.
func (s *security) grpcTLS() *tls.Config {
	return s.served(func(hello *tls.ClientHelloInfo, now *protection) *tls.Config {
		cfg := now.callers
		if now.peers != nil && hello.ServerName == certs.NodeServerName {
			cfg = now.peers
		}
		cfg = cfg.Clone()
		cfg.NextProtos = []string{"h2"}
		return cfg
	})
}

// served returns a TLS configuration that calls choose with the current certificates for each
// new connection, or nil for plaintext.
func (s *security) served(choose func(*tls.ClientHelloInfo, *protection) *tls.Config) *tls.Config {
	if s.now.Load().callers == nil {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			return choose(hello, s.now.Load()), nil
		},
	}
}

// nodeCredentials is how this node calls the API of another.
func (s *security) nodeCredentials() credentials.TransportCredentials {
	first := s.now.Load()
	if first.callers == nil || first.peers == nil {
		return insecure.NewCredentials()
	}
	cfg := first.peers.Clone()
	cfg.ServerName = certs.NodeServerName
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &s.peerTLS().Certificates[0], nil
	}
	cfg.VerifyConnection = func(other tls.ConnectionState) error { return s.peerTLS().VerifyConnection(other) }
	return credentials.NewTLS(cfg)
}
