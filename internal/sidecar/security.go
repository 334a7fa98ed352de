package sidecar

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/input"
)

// upstreamCredentials secure the connections to the nodes. The client certificate and
// the token follow their files; the CA certificates change only with load.
type upstreamCredentials struct {
	tls   atomic.Pointer[credentials.TransportCredentials]
	token token
}

// security loads creds and returns the client options that use them.
func (cfg Config) security(creds *upstreamCredentials) ([]client.Option, error) {
	creds.token.path = cfg.TokenFile
	if err := creds.load(cfg); err != nil || cfg.CACert == "" {
		return nil, err
	}
	opts := []grpc.DialOption{grpc.WithTransportCredentials(reloadableTLS{*creds.tls.Load(), &creds.tls})}
	if cfg.TokenFile != "" {
		opts = append(opts, grpc.WithPerRPCCredentials(&creds.token))
	}
	return []client.Option{client.WithDialOptions(opts...)}, nil
}

// load reads all files, or changes nothing.
func (c *upstreamCredentials) load(cfg Config) error {
	if cfg.CACert == "" {
		return nil
	}
	secured, err := client.LoadTLS(cfg.CACert, cfg.Cert, cfg.Key)
	if err != nil {
		return fmt.Errorf("ca_cert: %w", err)
	}
	if cfg.Cert != "" {
		loaded := &secured.Certificates[0]
		secured.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if own, err := input.KeyPair(cfg.Cert, cfg.Key); err == nil {
				return &own, nil
			}
			return loaded, nil // the files may be half replaced
		}
	}
	if cfg.TokenFile != "" {
		if err := c.token.reload(); err != nil {
			return fmt.Errorf("token_file: %w", err)
		}
	}
	c.tls.Store(new(credentials.NewTLS(secured)))
	return nil
}

// token is the one in a file, as gRPC wants it. Where the file is bad it is the one from
// before.
type token struct {
	path string

	mu     sync.Mutex
	read   os.FileInfo
	header map[string]string
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t *token) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	found, err := os.Stat(t.path)
	if err == nil && (t.read == nil || !os.SameFile(found, t.read) || !found.ModTime().Equal(t.read.ModTime())) {
		err = t.load(found)
	}
	if t.header == nil {
		return nil, err
	}
	return t.header, nil
}

func (t *token) reload() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	found, err := os.Stat(t.path)
	if err != nil {
		return err
	}
	return t.load(found)
}

func (t *token) load(found os.FileInfo) error {
	text, err := input.Token(t.path)
	if err != nil {
		return err
	}
	t.read, t.header = found, map[string]string{"authorization": "Bearer " + text}
	return nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (t *token) RequireTransportSecurity() bool { return true }
