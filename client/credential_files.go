package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/textfile"
)

// reloadInterval is the longest that a call uses a cached bearer token or client certificate before
// its file is read again.
const reloadInterval = time.Second

// WithTLSFiles enables TLS with the files that [LoadTLS] takes, and reads them again when they change, so that
// rotation needs no restart. While a file is missing or invalid, the last valid ones stay in use.
func WithTLSFiles(caFile, certFile, keyFile string) Option {
	return func(c *config) { c.files.ca, c.files.cert, c.files.key = caFile, certFile, keyFile }
}

// WithTokenFile is like [WithToken] for a bearer token in a file, which is read again when it
// changes.
func WithTokenFile(path string) Option {
	return func(c *config) { c.files.token = path }
}

type credentialPaths struct{ ca, cert, key, token string }

// credentialFiles has the last valid contents of a client's credential files.
type credentialFiles struct {
	paths credentialPaths
	// onNewCertificate is called when the client certificate changes. It must replace the connections, because each
	// keeps the certificate of its handshake.
	onNewCertificate func()

	mu      sync.Mutex
	checked time.Time
	tls     *tls.Config
	token   string
	// rotated means that the token or the client certificate has changed at least once.
	rotated bool
	failing bool
}

// loadCredentialFiles returns nil if there are no files.
func loadCredentialFiles(paths credentialPaths, onNewCertificate func()) (f *credentialFiles, err error) {
	if paths == (credentialPaths{}) {
		return nil, nil
	}
	f = &credentialFiles{paths: paths, onNewCertificate: onNewCertificate, checked: time.Now()}
	if paths.token != "" {
		if f.token, err = readToken(paths.token); err != nil {
			return nil, err
		}
	}
	if paths.ca != "" || paths.cert != "" || paths.key != "" {
		if f.tls, err = LoadTLS(paths.ca, paths.cert, paths.key); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func readToken(path string) (string, error) {
	data, err := readFile(path, textfile.MaxTokenBytes)
	if err != nil {
		return "", fmt.Errorf("read the token file: %w", err)
	}
	token := strings.TrimSpace(string(data))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("the token file %s must contain exactly one bearer token", path)
	}
	return token, nil
}

func (f *credentialFiles) dialOptions() []grpc.DialOption {
	if f == nil {
		return nil
	}
	opts := []grpc.DialOption{
		grpc.WithPerRPCCredentials(f),
		grpc.WithChainUnaryInterceptor(f.reloadAfterRefusal),
		grpc.WithChainStreamInterceptor(f.reloadBeforeStream),
	}
	if f.tls != nil {
		opts = append(opts, grpc.WithTransportCredentials(reloadingTLS{credentials.NewTLS(f.tls), f}))
	}
	return opts
}

// current returns the credentials, read again if they are older than maxAge.
func (f *credentialFiles) current(maxAge time.Duration) (cfg *tls.Config, token string, rotated bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) >= maxAge {
		f.checked = time.Now()
		err := errors.Join(f.reloadToken(), f.reloadTLS())
		if err != nil && !f.failing {
			slog.Warn("admit keeps using the last valid credentials", "error", err)
		}
		f.failing = err != nil
	}
	return f.tls, f.token, f.rotated
}

func (f *credentialFiles) reloadToken() error {
	if f.paths.token == "" || isPipe(f.paths.token) {
		return nil
	}
	token, err := readToken(f.paths.token)
	if err == nil && token != f.token {
		f.token, f.rotated = token, true
	}
	return err
}

func (f *credentialFiles) reloadTLS() error {
	if f.tls == nil || slices.ContainsFunc([]string{f.paths.ca, f.paths.cert, f.paths.key}, isPipe) {
		return nil
	}
	cfg, err := LoadTLS(f.paths.ca, f.paths.cert, f.paths.key)
	if err != nil {
		return err
	}
	// LoadTLS skips what it cannot parse, which may be the CA that is in use.
	if pem, _ := readFile(f.paths.ca, textfile.MaxPEMBytes); bytes.Count(pem, []byte("-----BEGIN")) != bytes.Count(pem, []byte("-----END")) {
		return fmt.Errorf("%s has an incomplete certificate", f.paths.ca)
	}
	if len(cfg.Certificates) > 0 && !slices.Equal(cfg.Certificates[0].Certificate[0], f.tls.Certificates[0].Certificate[0]) {
		f.rotated = true
		f.onNewCertificate()
	}
	f.tls = cfg
	return nil
}

// isPipe reports whether a file can be read only once, like a shell's <(command).
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// reloadAfterRefusal is an interceptor that reloads the files after UNAUTHENTICATED, so that the
// next call uses a replaced bearer token at once, even on a generated stub.
func (f *credentialFiles) reloadAfterRefusal(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, cc, opts...)
	if status.Code(err) == codes.Unauthenticated {
		f.current(0)
	}
	return err
}

// reloadBeforeStream is an interceptor that reloads the files first, because a stream keeps the
// bearer token that it was opened with.
func (f *credentialFiles) reloadBeforeStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	f.current(0)
	return open(ctx, desc, cc, method, opts...)
}

// mayFix reports whether a call was refused for a credential that may have been replaced since.
func (f *credentialFiles) mayFix(err error) bool {
	if f == nil || status.Code(err) != codes.Unauthenticated {
		return false
	}
	_, _, rotated := f.current(0)
	return rotated
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (f *credentialFiles) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if _, token, _ := f.current(reloadInterval); token != "" {
		return bearer(token).GetRequestMetadata(ctx)
	}
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (f *credentialFiles) RequireTransportSecurity() bool { return f.paths.token != "" }

// reloadingTLS uses the current files in each handshake.
type reloadingTLS struct {
	credentials.TransportCredentials
	files *credentialFiles
}

func (r reloadingTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	cfg, _, _ := r.files.current(0)
	return credentials.NewTLS(cfg).ClientHandshake(ctx, authority, conn)
}

func (r reloadingTLS) Clone() credentials.TransportCredentials {
	return reloadingTLS{r.TransportCredentials.Clone(), r.files}
}
