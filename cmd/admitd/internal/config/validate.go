package config

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/internal/logging"
)

// Upper limits of drain_delay and shutdown_timeout. A process supervisor is unlikely to wait longer
// for a shutdown.
const (
	maxDrainDelay      = 5 * time.Minute
	maxShutdownTimeout = 10 * time.Minute
)

// problems collects validation errors. Each starts with the invalid key.
type problems []error

func (p *problems) add(key, format string, args ...any) {
	*p = append(*p, fmt.Errorf(key+": "+format, args...))
}

// Validate returns every problem, one on each line, starting with the invalid key.
func (c Config) Validate() error {
	var wrong problems
	if c.Data == "" {
		wrong.add("data", "is required")
	}
	if c.DiskTimeout != 0 && (c.DiskTimeout < time.Second || c.DiskTimeout > time.Hour) {
		wrong.add("disk_timeout", "is %s, must be from %s to %s, or 0s for the default", c.DiskTimeout, time.Second, time.Hour)
	}
	c.checkBackups(&wrong)
	c.checkTLS(&wrong)
	c.checkPorts(&wrong)
	c.checkCluster(&wrong)
	if c.TestMode && c.Clustered() {
		wrong.add("test_mode", "is only for a single node; remove it or peer_addr")
	}
	checkLog(&wrong, c.LogLevel, c.LogFormat)
	checkTraces(&wrong, c.TracesEndpoint, c.TracesRatio)
	if c.DrainDelay < 0 || c.DrainDelay > maxDrainDelay {
		wrong.add("drain_delay", "is %s, must be from 0s to %s", c.DrainDelay, maxDrainDelay)
	}
	checkShutdown(&wrong, c.ShutdownTimeout)
	return errors.Join(wrong...)
}

func (c Config) checkBackups(wrong *problems) {
	if c.BackupDir == "" {
		return
	}
	if c.BackupInterval < time.Second {
		wrong.add("backup_interval", "is %s, must be at least 1s", c.BackupInterval)
	}
	if c.BackupKeep < 1 {
		wrong.add("backup_keep", "is %d, must be at least 1", c.BackupKeep)
	}
	if rel, err := filepath.Rel(c.Data, c.BackupDir); err == nil && filepath.IsLocal(rel) {
		wrong.add("backup_dir", "%q is in the data directory, which a restore replaces; choose one outside it", c.BackupDir)
	}
	// Other errors, such as an unavailable mount, may be temporary and must not keep the node from
	// starting.
	if info, err := os.Stat(c.BackupDir); (err == nil && !info.IsDir()) || errors.Is(err, syscall.ENOTDIR) {
		wrong.add("backup_dir", "%q is a file, or below one; name a directory", c.BackupDir)
	}
}

// checkLog rejects an unknown log level or format.
func checkLog(wrong *problems, level, format string) {
	if err := new(slog.Level).UnmarshalText([]byte(level)); err != nil {
		wrong.add("log_level", "%q is not one of debug, info, warn, error", level)
	}
	if !slices.Contains(logging.Formats, format) {
		wrong.add("log_format", "%q is not one of %s", format, strings.Join(logging.Formats, ", "))
	}
}

func checkShutdown(wrong *problems, timeout time.Duration) {
	if timeout <= 0 || timeout > maxShutdownTimeout {
		wrong.add("shutdown_timeout", "is %s, must be above 0s and at most %s", timeout, maxShutdownTimeout)
	}
}

// checkTraces validates traces_endpoint and traces_ratio.
func checkTraces(wrong *problems, endpoint string, ratio float64) {
	if !(ratio >= 0 && ratio <= 1) { // negated so that NaN is rejected too
		wrong.add("traces_ratio", "is %v, must be from 0 to 1", ratio)
	}
	if endpoint == "" {
		return
	}
	u, err := url.Parse(endpoint)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", u.User != nil,
		u.Path != "" && u.Path != "/", u.RawQuery != "", u.Fragment != "":
		wrong.add("traces_endpoint", "is not of the form http://host:port or https://host:port")
	case u.Port() == "":
		wrong.add("traces_endpoint", "%q has no port; the standard OTLP/gRPC port is 4317", endpoint)
	}
}

// checkTLS rejects incomplete or conflicting TLS settings.
func (c Config) checkTLS(wrong *problems) {
	if (c.TLSCert == "") != (c.TLSKey == "") {
		wrong.add("tls_cert", "must be set together with tls_key")
	}
	if c.TLSCert != "" {
		if c.InsecurePlaintext {
			wrong.add("insecure_plaintext", "cannot be combined with tls_cert %q; remove one of them", c.TLSCert)
		}
		if c.TLSClientCA != "" && c.TokensFile == "" {
			wrong.add("tls_client_ca", "needs tokens_file, which gives each certificate its role; create it with: admitctl token new NAME --certificate --role ROLE --file tokens")
		}
		return
	}
	if c.TLSClientCA != "" {
		wrong.add("tls_client_ca", "needs tls_cert and tls_key")
	}
	if c.TokensFile != "" {
		wrong.add("tokens_file", "needs tls_cert and tls_key: bearer tokens must not be sent in plaintext")
	}
}

// Open reports whether the node may serve remote callers: either it encrypts connections
// and authenticates callers, or the operator has left that to a service mesh.
func (c Config) Open() bool {
	return c.InsecurePlaintext || (c.TLSCert != "" && c.TLSKey != "" && c.TokensFile != "")
}

func (c Config) checkPorts(wrong *problems) {
	for _, a := range []struct{ key, addr string }{{"grpc_addr", c.GRPCAddr}, {"http_addr", c.HTTPAddr}} {
		host, port, err := splitAddr(a.addr)
		switch {
		case err != nil:
			wrong.add(a.key, "%w", err)
		case c.TestMode && !isLoopback(host):
			wrong.add(a.key, "%q is not a loopback address, which test_mode needs: use 127.0.0.1:%s", a.addr, port)
		case !c.Open() && !isLoopback(host):
			wrong.add(a.key, "%q is not a loopback address: set tls_cert, tls_key and tokens_file, or use 127.0.0.1:%s; in a service mesh, set insecure_plaintext", a.addr, port)
		}
	}
	for _, host := range c.HTTPAllowedHosts {
		if host == "" || (strings.ContainsAny(host, ":/* ") && net.ParseIP(host) == nil) {
			wrong.add("http_allowed_hosts", "%q must be a host name such as admit.example.com, without a scheme, port or wildcard", host)
		}
	}
	if c.HTTPAddr == c.GRPCAddr && !strings.HasSuffix(c.GRPCAddr, ":0") {
		wrong.add("http_addr", "%s is already used by grpc_addr", c.HTTPAddr)
	}
}
