package config

import (
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

// Sidecar holds the settings of a sidecar.
type Sidecar struct {
	emptied

	// Listen is the listen address for workers: unix:PATH, or host:port on loopback.
	Listen string `yaml:"listen"`
	// SocketMode is the file mode of the Unix socket, in octal.
	SocketMode string `yaml:"socket_mode"`
	// Upstream lists addresses of the cluster's nodes. The sidecar finds the leader through any that it can
	// reach.
	Upstream []string `yaml:"upstream"`
	// CACert is a file of the CA certificates that verify the nodes. Empty means plaintext.
	CACert string `yaml:"ca_cert"`
	// Cert and Key are the client certificate to present to the nodes, and TokenFile holds the bearer token to
	// send. Workers act with the permissions of these credentials.
	Cert      string `yaml:"cert"`
	Key       string `yaml:"key"`
	TokenFile string `yaml:"token_file"`
	// HTTPAddr is the listen address of /metrics, /healthz and /readyz. Empty disables them.
	HTTPAddr string `yaml:"http_addr"`

	// Grace is how long a worker may stay disconnected before its permits are released.
	Grace time.Duration `yaml:"grace"`
	// MaxLifetime is the time after which the sidecar stops renewing a permit by itself. 0 means no limit.
	MaxLifetime time.Duration `yaml:"max_lifetime"`
	// StateDir stores permits across restarts. If empty, it is derived from Listen.
	StateDir string `yaml:"state_dir"`
	// RecoveryTimeout limits how long permits from before a restart are renewed without a
	// call from their worker, if its process is unknown. 0 disables recovery.
	RecoveryTimeout time.Duration `yaml:"recovery_timeout"`
	// MaxPermits is the number of tracked permits at which requests for more are refused.
	MaxPermits int `yaml:"max_permits"`
	// MaxShares limits the keys with leased tokens: roughly, combinations of pool, tenant and category (see
	// share.Key). 0 disables leasing.
	MaxShares int `yaml:"max_shares"`
	// Node identifies the sidecar among those that lease tokens. Empty means the host name plus a random part.
	Node string `yaml:"node"`
	// NodeOwned/NodeTotal is the largest fraction of a bucket's share.max that this sidecar may lease.
	NodeOwned int `yaml:"node_owned"`
	NodeTotal int `yaml:"node_total"`

	// LogLevel is debug, info, warn or error.
	LogLevel string `yaml:"log_level"`
	// LogFormat is text or json.
	LogFormat string `yaml:"log_format"`
	// ShutdownTimeout is how long calls in flight have to finish.
	ShutdownTimeout time.Duration `yaml:"shutdown_timeout"`
}

// The bounds of a sidecar's settings.
const (
	maxGrace       = 10 * time.Minute
	minMaxLifetime = time.Second
	maxMaxPermits  = 1_000_000
	maxMaxShares   = 1_000_000
	maxNodeBytes   = 128
	maxNodeTotal   = 10_000
	// maxSocketPath is the operating system's limit on the path of a Unix socket, in bytes.
	maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1
)

// DefaultSidecar returns a sidecar's default settings.
func DefaultSidecar() Sidecar {
	return Sidecar{
		Listen:          "unix:admit.sock",
		SocketMode:      "0660",
		Upstream:        []string{"127.0.0.1:7420"},
		HTTPAddr:        "127.0.0.1:7424",
		Grace:           5 * time.Second,
		RecoveryTimeout: 15 * time.Minute,
		MaxPermits:      100_000,
		MaxShares:       10_000,
		NodeOwned:       1,
		NodeTotal:       1,
		LogLevel:        "info",
		LogFormat:       "text",
		ShutdownTimeout: 10 * time.Second,
	}
}

var sidecarForm = form[Sidecar]{bindSidecar, "ADMIT_SIDECAR_", DefaultSidecar}

// bindSidecar is like bindNode, for a sidecar.
func bindSidecar(f *pflag.FlagSet, c *Sidecar) {
	f.StringVar(&c.Listen, "listen", c.Listen, "listen address for workers: unix:PATH, or a loopback host:port, on which a closed connection counts as a dead worker")
	f.StringVar(&c.SocketMode, "socket-mode", c.SocketMode, "file permissions of the Unix socket, in octal")
	f.Var((*addresses)(&c.Upstream), "upstream", "comma-separated node addresses (host:port)")
	f.StringVar(&c.CACert, "ca-cert", c.CACert, "CA file for verifying node certificates (default: plaintext)")
	f.StringVar(&c.Cert, "cert", c.Cert, "client certificate file to present to the nodes (mTLS)")
	f.StringVar(&c.Key, "key", c.Key, "private key file for --cert")
	f.StringVar(&c.TokenFile, "token-file", c.TokenFile, "file with the bearer token to send to the nodes")
	f.StringVar(&c.HTTPAddr, "http-addr", c.HTTPAddr, "listen address of /metrics, /healthz and /readyz, which need no authentication; empty disables them")
	f.DurationVar(&c.Grace, "grace", c.Grace, "time a worker may stay disconnected before its permits are released")
	f.DurationVar(&c.MaxLifetime, "max-lifetime", c.MaxLifetime, "time after which a permit is no longer renewed; 0s means no limit")
	f.StringVar(&c.StateDir, "state-dir", c.StateDir, "directory that stores permits across restarts (default: next to the Unix socket, or in the user's cache directory)")
	f.DurationVar(&c.RecoveryTimeout, "recovery-timeout", c.RecoveryTimeout, "after a restart, time to keep renewing a permit that its worker has not renewed, if the worker's process is unknown; 0s disables recovery")
	f.IntVar(&c.MaxPermits, "max-permits", c.MaxPermits, "maximum number of permits to track")
	f.IntVar(&c.MaxShares, "max-shares", c.MaxShares, "maximum number of (pool, tenant, category) keys to lease bucket tokens for; 0 disables leasing")
	f.StringVar(&c.Node, "node", c.Node, "name of this sidecar when leasing bucket tokens (default: hostname plus a random suffix)")
	f.IntVar(&c.NodeOwned, "node-owned", c.NodeOwned, "partitions this sidecar owns, out of --node-total")
	f.IntVar(&c.NodeTotal, "node-total", c.NodeTotal, "total number of partitions in the fleet")
	f.StringVar(&c.LogLevel, "log-level", c.LogLevel, "log level: debug, info, warn or error")
	f.StringVar(&c.LogFormat, "log-format", c.LogFormat, "log format: text or json")
	f.DurationVar(&c.ShutdownTimeout, "shutdown-timeout", c.ShutdownTimeout, "on shutdown, time allowed for in-flight calls to finish")

	c.warnIfEmpty(f, "", map[string]string{"token-file": "no bearer token limits the sidecar's role"})
	refuseEmpty(f, map[string]string{"ca-cert": "turn TLS off", "max-lifetime": "renew permits without a limit"})
}

// AddSidecarFlags defines one flag for each setting of a sidecar.
func AddSidecarFlags(flags *pflag.FlagSet) { sidecarForm.addFlags(flags) }

// LoadSidecar fills a Sidecar as Load does a Config.
func LoadSidecar(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (Sidecar, error) {
	return sidecarForm.load(file, lookup, flags)
}

// Mode parses SocketMode. ok is false if it is not an octal number from 0 to 0777.
func (c Sidecar) Mode() (mode fs.FileMode, ok bool) {
	n, err := strconv.ParseUint(c.SocketMode, 8, 32)
	return fs.FileMode(n), err == nil && n <= 0o777
}

// Validate returns every problem, one on each line, starting with the invalid key.
func (c Sidecar) Validate() error {
	var wrong problems
	c.checkListeners(&wrong)
	c.checkUpstream(&wrong)
	if c.Grace < 0 || c.Grace > maxGrace {
		wrong.add("grace", "is %s, must be from 0s to %s", c.Grace, maxGrace)
	}
	if c.MaxLifetime != 0 && c.MaxLifetime < minMaxLifetime {
		wrong.add("max_lifetime", "is %s, must be 0s or at least %s", c.MaxLifetime, minMaxLifetime)
	}
	if c.RecoveryTimeout < 0 {
		wrong.add("recovery_timeout", "is %s, must be 0s or more", c.RecoveryTimeout)
	}
	if c.MaxPermits < 1 || c.MaxPermits > maxMaxPermits {
		wrong.add("max_permits", "is %d, must be from 1 to %d", c.MaxPermits, maxMaxPermits)
	}
	c.checkShares(&wrong)
	checkLog(&wrong, c.LogLevel, c.LogFormat)
	checkShutdown(&wrong, c.ShutdownTimeout)
	return errors.Join(wrong...)
}

// checkShares validates the token leasing settings.
func (c Sidecar) checkShares(wrong *problems) {
	if c.MaxShares < 0 || c.MaxShares > maxMaxShares {
		wrong.add("max_shares", "is %d, must be from 0 to %d", c.MaxShares, maxMaxShares)
	}
	if len(c.Node) > maxNodeBytes {
		wrong.add("node", "has %d bytes, the limit is %d", len(c.Node), maxNodeBytes)
	}
	if c.NodeTotal < 1 || c.NodeTotal > maxNodeTotal {
		wrong.add("node_total", "is %d, must be from 1 to %d", c.NodeTotal, maxNodeTotal)
	} else if c.NodeOwned < 1 || c.NodeOwned > c.NodeTotal {
		wrong.add("node_owned", "is %d, must be from 1 to node_total, which is %d", c.NodeOwned, c.NodeTotal)
	}
}

// checkListeners requires Listen to be a Unix socket or a loopback address, because anyone who connects acts
// with the sidecar's credentials. HTTPAddr, for probes and metrics, may be any address.
func (c Sidecar) checkListeners(wrong *problems) {
	path, isSocket := strings.CutPrefix(c.Listen, "unix:")
	switch {
	case !isSocket:
		checkLoopback(wrong, "listen", c.Listen)
	case strings.TrimPrefix(path, "//") == "":
		wrong.add("listen", "has no socket path; use a value such as unix:/run/admit/sidecar.sock")
	case len(strings.TrimPrefix(path, "//")) > maxSocketPath:
		wrong.add("listen", "a socket path is limited to %d bytes, got %d", maxSocketPath, len(strings.TrimPrefix(path, "//")))
	}
	if _, ok := c.Mode(); !ok {
		wrong.add("socket_mode", "%q is not an octal mode from 0000 to 0777", c.SocketMode)
	}
	if c.HTTPAddr == "" {
		return
	}
	if _, _, err := splitAddr(c.HTTPAddr); err != nil {
		wrong.add("http_addr", "%w", err)
	}
	if c.HTTPAddr == c.Listen && !strings.HasSuffix(c.Listen, ":0") {
		wrong.add("http_addr", "%s is already used by listen", c.HTTPAddr)
	}
}

func checkLoopback(wrong *problems, key, addr string) {
	host, port, err := splitAddr(addr)
	switch {
	case err != nil:
		wrong.add(key, "%w", err)
	case !isLoopback(host):
		wrong.add(key, "%q is not a loopback address; use 127.0.0.1:%s, and connect remote clients to a node", addr, port)
	}
}

// checkUpstream requires valid node addresses and a consistent set of credential files.
func (c Sidecar) checkUpstream(wrong *problems) {
	if len(c.Upstream) == 0 {
		wrong.add("upstream", "is required")
	}
	checkNodes(wrong, "upstream", c.Upstream)
	if slices.Contains(c.Upstream, c.Listen) {
		wrong.add("upstream", "%s is the sidecar itself", c.Listen)
	}
	checkClientFiles(wrong, c.CACert, c.Cert, c.Key, c.TokenFile)
}

func checkNodes(wrong *problems, key string, addrs []string) {
	for _, addr := range addrs {
		if host, port, err := splitAddr(addr); err != nil {
			wrong.add(key, "%w", err)
		} else if host == "" || port == "0" {
			wrong.add(key, "%q is not dialable; use a specific host and port", addr)
		}
	}
}

func checkClientFiles(wrong *problems, caCert, cert, key, tokenFile string) {
	if (cert == "") != (key == "") {
		wrong.add("cert", "must be set together with key")
	}
	if caCert == "" && (cert != "" || tokenFile != "") {
		wrong.add("ca_cert", "is required with cert or token_file: without it the connection is not encrypted")
	}
}
