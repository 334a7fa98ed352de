package cli

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/auth/loopback"
	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/rpc/repeat"
)

// connection holds the address and credentials for reaching a node.
type connection struct {
	Addr                       string
	caCert, cert, key, tokenAt string
}

// AddFlags defines the connection flags on cmd. Environment variables supply their defaults.
func (c *connection) AddFlags(cmd *cobra.Command) {
	flags := cmd.PersistentFlags()
	for _, f := range []struct {
		at                         *string
		name, env, otherwise, help string
	}{
		{&c.Addr, "addr", "ADMIT_ADDR", defaultAddr, "comma-separated node addresses of one cluster, each as `host:port`"},
		{&c.caCert, "ca-cert", "ADMIT_CA_CERT", "", "CA certificate `file` for verifying the server; enables TLS"},
		{&c.cert, "cert", "ADMIT_CERT", "", "client certificate `file` for mutual TLS"},
		{&c.key, "cert-key", "ADMIT_CERT_KEY", "", "private key `file` for --cert"},
		{&c.tokenAt, "token-file", "ADMIT_TOKEN_FILE", "", "bearer token `file`; overrides a token in ADMIT_TOKEN"},
	} {
		value := f.otherwise
		if v := os.Getenv(f.env); v != "" {
			value = v
			if path, err := input.Path(v); err == nil {
				value = path
			}
		}
		flags.StringVar(f.at, f.name, value, f.help+" (env "+f.env+")")
	}
}

// Dial connects to the nodes in --addr.
func (c *connection) Dial(opts ...client.Option) (*client.Client, error) {
	security, err := c.security()
	if err != nil {
		return nil, err
	}
	opts = append(opts, client.WithDialOptions(failover.ReadFromServing(c.Addr, repeat.IsRead)...))
	conn, err := client.Dial(c.Addr, append(security, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", c.Addr, err)
	}
	return conn, nil
}

func (c *connection) security() (opts []client.Option, err error) {
	token, err := c.token()
	if err != nil {
		return nil, err
	}
	if c.caCert == "" {
		switch {
		case c.cert != "" || c.key != "":
			return nil, &UsageError{"--cert and --cert-key need --ca-cert: without it nothing is encrypted"}
		case token == "":
			return nil, nil
		case !allLoopback(c.Addr):
			return nil, &UsageError{"a token needs --ca-cert beyond loopback: without it the token would be sent in plain text"}
		}
		return []client.Option{client.WithDialOptions(loopback.Token(token)...)}, nil
	}
	if (c.cert == "") != (c.key == "") {
		return nil, &UsageError{"--cert and --cert-key must be set together"}
	}
	cfg, err := client.LoadTLS(c.caCert, c.cert, c.key)
	if err != nil {
		return nil, err
	}
	opts = append(opts, client.WithTLS(cfg))
	switch {
	case isRegularFile(c.tokenAt): // a pipe cannot be read again
		opts = append(opts, client.WithTokenFile(c.tokenAt))
	case token != "":
		opts = append(opts, client.WithToken(token))
	}
	return opts, nil
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// allLoopback reports whether every address in a comma-separated list is on this machine's loopback interface.
func allLoopback(addrs string) bool {
	for addr := range strings.SplitSeq(addrs, ",") {
		host := (&url.URL{Host: strings.TrimSpace(addr)}).Hostname()
		if host != "localhost" && !net.ParseIP(host).IsLoopback() {
			return false
		}
	}
	return true
}

// token returns the bearer token, or "". A token file overrides the environment.
func (c *connection) token() (string, error) {
	if c.tokenAt == "" {
		return os.Getenv("ADMIT_TOKEN"), nil
	}
	return input.Token(c.tokenAt)
}
