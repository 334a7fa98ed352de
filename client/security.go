package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/admitd/admit/internal/textfile"
)

// WithTLS enables TLS. The connection is plaintext without it, unless [WithTLSFiles] or
// [WithDialOptions] supplies credentials.
func WithTLS(cfg *tls.Config) Option {
	return withCredentials(grpc.WithTransportCredentials(credentials.NewTLS(cfg)))
}

// WithToken sends a bearer token with every call. Dial fails if the connection is
// plaintext.
func WithToken(token string) Option {
	return withCredentials(grpc.WithPerRPCCredentials(bearer(token)))
}

// LoadTLS returns a TLS configuration that trusts the PEM-encoded CA certificates in
// caFile. certFile and keyFile add a client certificate for mutual TLS; leave both
// empty to omit it. Each file can have up to 4 MiB. The files are read once; use
// [WithTLSFiles] if they are rotated.
func LoadTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	authorities, err := readFile(caFile, textfile.MaxPEMBytes)
	if err != nil {
		return nil, fmt.Errorf("read the CA certificates: %w", err)
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool()}
	if !cfg.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s contains no PEM certificate", caFile)
	}
	if certFile == "" && keyFile == "" {
		return cfg, nil
	}
	own, err := readKeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("read the certificate and its key: %w", err)
	}
	cfg.Certificates = []tls.Certificate{own}
	return cfg, nil
}

// bearer implements credentials.PerRPCCredentials for a bearer token.
type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }
