package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"time"

	"github.com/spf13/pflag"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
)

// Proxy holds the settings of a proxy.
type Proxy struct {
	proxy.Config
	emptied
	// route is filled from the top-level route settings. LoadProxy makes it the only route if the file has no routes
	// list.
	route proxy.Route

	// These configure the embedded node: a single node that runs inside the proxy's process if Cluster is empty.
	Data, PolicyFile, GRPCAddr, HTTPAddr string
	HoldFeatureLevel                     bool
	// BackupDir is besideData by default. Empty means no scheduled backups.
	BackupDir string

	// PIDFile, unless empty, turns on restarts by SIGUSR2.
	PIDFile string

	InsecurePlaintext   bool
	LogLevel, LogFormat string
}

// maxMaxWaiting is the upper limit of max_waiting. The Go client lets at most this many calls wait for one
// category of a pool: three quarters of its sessionWaits. See package waitlimit.
const maxMaxWaiting = 3072

// besideData stands for the default backup_dir, which depends on data: a restore replaces that directory, so the
// backups are next to it.
const besideData = "DATA-backups"

// DefaultProxy returns a proxy's default settings.
func DefaultProxy() Proxy {
	node := DefaultConfig()
	return Proxy{
		Config: proxy.Config{
			Listen: "127.0.0.1:7425", DecisionTimeout: 10 * time.Second, ShutdownTimeout: 25 * time.Second,
			MaxBodyBytes: 32 << 20, MaxBufferBytes: 256 << 20, MaxRequests: 10_000, MaxWaiting: 3000, LogCalls: true, TracesRatio: 1,
		},
		route: defaultRoute(),
		Data:  defaultProxyData(node.Data, os.Getenv("ADMIT_IMAGE_VOLUME")), GRPCAddr: node.GRPCAddr, HTTPAddr: node.HTTPAddr,
		BackupDir: besideData, LogLevel: node.LogLevel, LogFormat: node.LogFormat,
	}
}

// defaultProxyData returns the default data directory of the embedded node: a node's default directory with
// "-proxy" appended. In the container image, the node's directory is the volume and its parent is not writable, so
// the default is the volume's subdirectory "proxy". But if that subdirectory is missing and the "-proxy" directory
// exists, as when a deployment has mounted it, the "-proxy" directory is used.
func defaultProxyData(nodeData, imageVolume string) string {
	usual := nodeData + "-proxy"
	if nodeData != imageVolume {
		return usual
	}
	inside := filepath.Join(imageVolume, "proxy")
	_, insideErr := os.Lstat(inside)
	_, usualErr := os.Lstat(usual)
	if insideErr == nil || errors.Is(usualErr, fs.ErrNotExist) {
		return inside
	}
	return usual
}

var proxyForm = form[Proxy]{bindProxy, "ADMIT_PROXY_", DefaultProxy}

// bindProxy is like bindNode, for a proxy.
func bindProxy(f *pflag.FlagSet, c *Proxy) {
	bindRoute(f, &c.route)
	bindSection(f, "routes", &routeList{&c.Routes, &c.emptied})

	f.StringVar(&c.Listen, "listen", c.Listen, "listen address for callers")
	f.StringVar(&c.MetricsAddr, "metrics-addr", c.MetricsAddr, "listen address of /metrics, /healthz and /readyz, which need no authentication (default: none)")
	f.StringVar(&c.TLSCert, "tls-cert", c.TLSCert, "TLS certificate file for --listen (default: plaintext)")
	f.StringVar(&c.TLSKey, "tls-key", c.TLSKey, "private key file for --tls-cert")
	f.BoolVar(&c.InsecurePlaintext, "insecure-plaintext", c.InsecurePlaintext, "accept API keys and JWTs beyond loopback without TLS, as behind a load balancer that provides it")
	f.StringVar(&c.TenantHeader, "tenant-header", c.TenantHeader, "request header that names the tenant")
	f.BoolVar(&c.TrustTenantHeader, "trust-tenant-header", c.TrustTenantHeader, "serve callers without an API key beyond loopback; each can then act as any tenant")
	f.StringVar(&c.KeysFile, "keys-file", c.KeysFile, "file of the callers' API keys and their tenants, made by admitctl token new")
	bindOIDC(f, c)

	f.Var((*addresses)(&c.Cluster), "cluster", "comma-separated node addresses (default: run an embedded node)")
	f.StringVar(&c.CACert, "ca-cert", c.CACert, "CA file for verifying node certificates (default: plaintext)")
	f.StringVar(&c.Cert, "cert", c.Cert, "client certificate file to present to the nodes (mTLS)")
	f.StringVar(&c.Key, "key", c.Key, "private key file for --cert")
	f.StringVar(&c.TokenFile, "token-file", c.TokenFile, "file with the bearer token to send to the nodes")
	f.DurationVar(&c.DecisionTimeout, "decision-timeout", c.DecisionTimeout, "how long to retry a cluster that is unavailable, before a request fails or fails open")

	f.StringVar(&c.PolicyFile, "policy-file", c.PolicyFile, "the embedded node's policy file, which it reads at each start and SIGHUP (default: a sample policy)")
	f.StringVar(&c.Data, "data", c.Data, "data directory of the embedded node")
	f.StringVar(&c.BackupDir, "backup-dir", c.BackupDir, "directory for the embedded node's hourly backups; empty turns them off")
	f.BoolVar(&c.HoldFeatureLevel, "hold-feature-level", c.HoldFeatureLevel, "after an upgrade, keep the embedded node's data usable by the previous release until admitctl cluster upgrade is run")
	f.StringVar(&c.GRPCAddr, "grpc-addr", c.GRPCAddr, "loopback address of the embedded node's API; a free port if the default is taken")
	f.StringVar(&c.HTTPAddr, "http-addr", c.HTTPAddr, "loopback address of the embedded node's web UI; a free port if the default is taken")

	f.IntVar(&c.MaxBodyBytes, "max-body-bytes", c.MaxBodyBytes, "largest request body")
	f.IntVar(&c.MaxBufferBytes, "max-buffer-bytes", c.MaxBufferBytes, "memory for the bodies of requests that have no response yet")
	f.IntVar(&c.MaxRequests, "max-requests", c.MaxRequests, "most requests in progress, including streams")
	f.IntVar(&c.MaxWaiting, "max-waiting", c.MaxWaiting, "most requests that have no response yet")
	f.StringVar(&c.LogLevel, "log-level", c.LogLevel, "log level: debug, info, warn or error")
	f.StringVar(&c.LogFormat, "log-format", c.LogFormat, "log format: text or json")
	f.BoolVar(&c.LogCalls, "log-calls", c.LogCalls, "log a line for each call at level info, instead of debug")
	f.StringVar(&c.TracesEndpoint, "traces-endpoint", c.TracesEndpoint, "OTLP/gRPC collector for a span of each call, http://host:port or https://host:port (default: no tracing)")
	f.Float64Var(&c.TracesRatio, "traces-ratio", c.TracesRatio, "fraction of calls to trace when the caller made no sampling decision, 0 to 1")
	f.StringVar(&c.PIDFile, "pid-file", c.PIDFile, "file for the ID of the serving process; SIGUSR2 then restarts the proxy without refusing a call; needs --cluster")
	f.DurationVar(&c.DrainDelay, "drain-delay", c.DrainDelay, "on shutdown, time between reporting unready and refusing connections")
	f.DurationVar(&c.ShutdownTimeout, "shutdown-timeout", c.ShutdownTimeout, "on shutdown, time allowed for responses to finish")

	c.warnIfEmpty(f, "", emptyInRoute)
	c.warnIfEmpty(f, "", map[string]string{
		"backup-dir":      "no scheduled backups are taken",
		"token-file":      "no bearer token limits the proxy's role",
		"metrics-addr":    "no metrics or health checks are served",
		"pid-file":        "SIGUSR2 does not restart the proxy",
		"traces-endpoint": "no traces are sent",
	})
	refuseEmpty(f, map[string]string{
		"tls-cert":      "turn TLS off",
		"ca-cert":       "turn TLS off",
		"keys-file":     "serve callers without an API key",
		"tenant-header": "ignore the tenant that a request names",
		"cluster":       "run an embedded node without the cluster's limits",
		"policy-file":   "leave your limits unapplied",
	})
}

// AddProxyFlags defines one flag for each setting of a proxy, except those that only a file can set, such as
// routes. See section.
func AddProxyFlags(flags *pflag.FlagSet) { proxyForm.addFlags(flags) }

// LoadProxy fills a Proxy as Load does a Config.
func LoadProxy(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (Proxy, error) {
	c, err := proxyForm.load(file, lookup, flags)
	if len(c.Routes) == 0 {
		c.Routes, c.route = []proxy.Route{c.route}, defaultRoute()
	}
	return c, errors.Join(err, refuseIssuerVariables(lookup))
}

// WithRoutesOf returns the configuration of a running proxy after a reload: c with the routes of next. It takes next's
// OIDC issuers too, unless that would turn authentication on or off. needsRestart reports whether next has other
// changes, which a reload cannot apply.
func (c Proxy) WithRoutesOf(next Proxy) (_ Proxy, needsRestart bool) {
	c.Routes, c.route, c.emptied = next.Routes, next.route, next.emptied
	if c.KeysFile != "" || (len(c.Issuers) > 0) == (len(next.Issuers) > 0) {
		c.Issuers = next.Issuers
	}
	return c, !reflect.DeepEqual(c, next)
}

// Node returns the settings of the embedded node.
func (c Proxy) Node() Config {
	node := DefaultConfig()
	node.Data, node.PolicyFile, node.GRPCAddr, node.HTTPAddr = c.Data, c.PolicyFile, c.GRPCAddr, c.HTTPAddr
	node.HoldFeatureLevel, node.BackupDir = c.HoldFeatureLevel, c.BackupDir
	if c.BackupDir == besideData {
		data, err := filepath.Abs(c.Data) // "." and "data/" need a name to append to
		if err != nil {
			data = filepath.Clean(c.Data)
		}
		node.BackupDir = data + "-backups"
	}
	return node
}

// Validate is like Config.Validate.
func (c Proxy) Validate() error {
	var wrong problems
	c.checkCallers(&wrong)
	c.checkOIDC(&wrong)
	c.checkRoutes(&wrong)
	c.checkAdmit(&wrong)
	between(&wrong, "max_body_bytes", c.MaxBodyBytes, 1, 1<<30)
	if c.MaxBufferBytes < 2*c.MaxBodyBytes {
		wrong.add("max_buffer_bytes", "is %d, must be at least twice max_body_bytes, which is %d", c.MaxBufferBytes, c.MaxBodyBytes)
	}
	between(&wrong, "max_requests", c.MaxRequests, 1, 1_000_000)
	between(&wrong, "max_waiting", c.MaxWaiting, 1, maxMaxWaiting)
	between(&wrong, "decision_timeout", c.DecisionTimeout, 10*time.Millisecond, time.Minute)
	between(&wrong, "drain_delay", c.DrainDelay, 0, maxDrainDelay)
	checkLog(&wrong, c.LogLevel, c.LogFormat)
	checkTraces(&wrong, c.TracesEndpoint, c.TracesRatio)
	checkShutdown(&wrong, c.ShutdownTimeout)
	return errors.Join(wrong...)
}

func between[N int | time.Duration](wrong *problems, key string, value, least, most N) {
	if value < least || value > most {
		wrong.add(key, "is %v, must be from %v to %v", value, least, most)
	}
}

// checkCallers validates the listeners and how callers are identified. Anyone who can call the proxy can spend
// any provider key that it holds, so trusting a network beyond loopback must be an explicit choice.
func (c Proxy) checkCallers(wrong *problems) {
	switch host, _, err := splitAddr(c.Listen); {
	case err != nil:
		wrong.add("listen", "%w", err)
	case isLoopback(host):
	case !c.Authenticates() && !c.TrustTenantHeader:
		wrong.add("listen", "%s is not loopback, so any caller could act as any tenant; set keys_file or oidc_issuers, or trust_tenant_header if the network is trusted", c.Listen)
	case c.Authenticates() && c.TLSCert == "" && !c.InsecurePlaintext:
		wrong.add("tls_cert", "is required with keys_file or oidc_issuers beyond loopback; set insecure_plaintext if a load balancer provides TLS")
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		wrong.add("tls_cert", "must be set together with tls_key")
	}
	if _, _, err := splitAddr(c.MetricsAddr); err != nil && c.MetricsAddr != "" {
		wrong.add("metrics_addr", "%w", err)
	}
	checkHeaderName(wrong, "tenant_header", c.TenantHeader)
	if c.TenantHeader == "" && !c.Authenticates() && c.hasRouteWithoutTenant() {
		wrong.add("tenant_header", "is required, such as X-Tenant, unless keys_file, oidc_issuers or tenant is set")
	}
}

// checkAdmit validates the settings for a remote cluster or for the embedded node, and rejects a mix of both.
func (c Proxy) checkAdmit(wrong *problems) {
	if len(c.Cluster) == 0 {
		if c.CACert+c.Cert+c.Key+c.TokenFile != "" {
			wrong.add("cluster", "is required with ca_cert, cert, key or token_file")
		}
		if c.PIDFile != "" {
			wrong.add("pid_file", "needs cluster, because two processes cannot share the embedded node during a restart; run admitd separately")
		}
		if c.Data == "" {
			wrong.add("data", "is required without cluster")
		}
		checkLoopback(wrong, "grpc_addr", c.GRPCAddr)
		checkLoopback(wrong, "http_addr", c.HTTPAddr)
		return
	}
	if d := DefaultProxy(); c.PolicyFile != "" || c.Data != d.Data || c.BackupDir != d.BackupDir || c.GRPCAddr != d.GRPCAddr || c.HTTPAddr != d.HTTPAddr {
		wrong.add("cluster", "cannot be combined with policy_file, data, backup_dir, grpc_addr or http_addr, which are for an embedded node; use admitctl policy apply")
	}
	checkNodes(wrong, "cluster", c.Cluster)
	checkClientFiles(wrong, c.CACert, c.Cert, c.Key, c.TokenFile)
}
