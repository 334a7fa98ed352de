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

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/server"
)

// security holds the TLS configurations and credentials that protect a node's ports. Their files
// may be replaced while the node runs (see followFiles), so each new connection and call loads the
// current values.
type security struct {
	cfg config.Config
	now atomic.Pointer[tlsConfigs]
	// tokens holds nil without a tokens file or an admin token. It is separate from the field now, so that an invalid
	// certificate file cannot delay the revocation of a credential.
	tokens atomic.Pointer[tokens.Set]
	// seen is the result of securityFiles just before the last load, for detecting changes.
	seen []os.FileInfo
	// guard authenticates gRPC callers. httpGuard authenticates HTTP callers, which are never
	// cluster members. Both are nil if authentication is off.
	guard, httpGuard server.Guard
	// reloads has the result of the last reload.
	reloads reload.Status
}

// tlsConfigs is the TLS configuration from one load of the certificate files. It is immutable.
type tlsConfigs struct {
	// peers is the configuration for connections between members, or nil in single-node mode.
	peers *tls.Config
	// callers is the configuration for clients of the gRPC and HTTP ports, or nil for plaintext.
	callers *tls.Config
	// caExpiry holds the earliest expiry in each configured CA file, under "callers" or "members".
	caExpiry map[string]time.Time
}

// loadSecurity loads the certificate and token files that cfg names. It continues after an error,
// so that it can report several invalid files at once.
func loadSecurity(cfg config.Config) (*security, error) {
	s := &security{cfg: cfg, seen: securityFiles(cfg)}
	first, err := loadTLSConfigs(cfg)
	if err := errors.Join(err, s.loadTokens()); err != nil {
		return nil, err
	}
	s.now.Store(first)
	if g := (guard{security: s, members: cfg.Clustered()}); cfg.TokensFile != "" {
		watchers := g
		watchers.members = false
		s.guard, s.httpGuard = &g, &watchers
	}
	return s, nil
}

func loadTLSConfigs(cfg config.Config) (*tlsConfigs, error) {
	p := &tlsConfigs{caExpiry: map[string]time.Time{}}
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
		if expires, err := certs.AuthoritiesExpire(file); err == nil { // an unset file is skipped, and an invalid one was reported above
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

// callerTLS returns the server's TLS configuration for clients. If authorities is set, a client
// certificate is optional, but is verified if presented.
func callerTLS(own tls.Certificate, authorities *x509.CertPool) *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{own}}
	if authorities != nil {
		cfg.ClientCAs, cfg.ClientAuth = authorities, tls.VerifyClientCertIfGiven
	}
	return cfg
}

// peerTLS returns the current TLS configuration for connections between members.
func (s *security) peerTLS() *tls.Config { return s.now.Load().peers }

// httpTLS returns the HTTP server's TLS configuration, or nil for plaintext.
func (s *security) httpTLS() *tls.Config {
	return s.served(func(hello *tls.ClientHelloInfo, now *tlsConfigs) *tls.Config { return offerHTTP2(hello, now.callers) })
}

// grpcTLS returns the gRPC server's TLS configuration, or nil for plaintext. In a cluster, a client
// that requests NodeServerName gets the peer configuration, and all others get the caller
// configuration. Each configuration trusts only its own CA file.
func (s *security) grpcTLS() *tls.Config {
	return s.served(func(hello *tls.ClientHelloInfo, now *tlsConfigs) *tls.Config {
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
func (s *security) served(choose func(*tls.ClientHelloInfo, *tlsConfigs) *tls.Config) *tls.Config {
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

// nodeCredentials returns the transport credentials with which this node calls another node's gRPC
// API. If that API uses TLS, they present the current peer certificate on each new connection.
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
