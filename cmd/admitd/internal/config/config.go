// Package config loads and validates the settings of admitd: Config for a node, Sidecar for a sidecar and
// Proxy for a proxy.
//
// Each is filled from the defaults, then the file, then the environment, then the flags. A setting has the
// same name everywhere: a node's `drain_delay` in the file is ADMIT_DRAIN_DELAY in the environment and
// --drain-delay as a flag. A list of values in the file is comma-separated in the other two. Nested settings,
// such as a proxy's routes, can only be set in the file.
package config

import (
	"os"
	"path/filepath"
	"time"
)

// Config holds the settings of a node.
type Config struct {
	emptied

	// Data is the directory that holds the Raft log and the snapshots. Only one process can use it at a
	// time.
	Data string `yaml:"data"`
	// DiskTimeout is how long a log write may take before the node exits; 0 is the store's default.
	DiskTimeout time.Duration `yaml:"disk_timeout"`
	// GRPCAddr is the listen address of the gRPC API, as host:port. Port 0 picks a free port.
	GRPCAddr string `yaml:"grpc_addr"`
	// HTTPAddr is the listen address of the web UI, the JSON API, /metrics, /healthz and /readyz.
	HTTPAddr string `yaml:"http_addr"`
	// HTTPAllowedHosts are extra host names that /api/ accepts in Host and Origin headers.
	HTTPAllowedHosts []string `yaml:"http_allowed_hosts"`
	// HTTPReadOnly limits /api/ to the reads that the web UI needs, and turns /json and /forward-auth/ off. If it is
	// nil, a node without credentials refuses the writes that lack the admin token.
	HTTPReadOnly *bool `yaml:"http_read_only"`
	// Profiles serves pprof profiles at /debug/pprof on HTTPAddr. With authentication, only administrators
	// may read them.
	Profiles bool `yaml:"profiles"`
	// PolicyFile is the policy of a single node, which reads it at each start and SIGHUP. A cluster uses it only for its
	// first policy.
	PolicyFile string `yaml:"policy_file"`
	// TestMode makes a single node on loopback a throwaway one for tests. PolicyFile is then only its first policy,
	// and a test can advance its time.
	TestMode bool `yaml:"test_mode"`
	// HoldFeatureLevel keeps the cluster at the previous release's feature level until `admitctl cluster upgrade`, so that
	// it can be rolled back.
	HoldFeatureLevel bool `yaml:"hold_feature_level"`

	// BackupDir receives a backup every BackupInterval, and the newest BackupKeep are kept. Empty means no
	// scheduled backups.
	BackupDir      string        `yaml:"backup_dir"`
	BackupInterval time.Duration `yaml:"backup_interval"`
	BackupKeep     int           `yaml:"backup_keep"`

	// TLSCert and TLSKey enable TLS on the gRPC and HTTP ports. Empty means plaintext, which is allowed only
	// on loopback unless InsecurePlaintext is set.
	TLSCert string `yaml:"tls_cert"`
	TLSKey  string `yaml:"tls_key"`
	// TLSClientCA is a file of the CA certificates that verify callers' client certificates.
	TLSClientCA string `yaml:"tls_client_ca"`
	// TokensFile lists the hashes of accepted bearer tokens, and the roles of credentials. Without it,
	// callers are not authenticated.
	TokensFile string `yaml:"tokens_file"`
	// InsecurePlaintext serves callers on any address without TLS or authentication, for a
	// service mesh that provides both.
	InsecurePlaintext bool `yaml:"insecure_plaintext"`

	// PeerAddr is the listen address for traffic from other members. Its port defaults to DefaultPeerPort.
	// Empty means single-node mode.
	PeerAddr string `yaml:"peer_addr"`
	// PeerAdvertise and GRPCAdvertise are the addresses that other members dial, if they differ from
	// PeerAddr and GRPCAddr.
	PeerAdvertise string `yaml:"peer_advertise"`
	GRPCAdvertise string `yaml:"grpc_advertise"`
	// Join lists the peer addresses of the cluster to join or bootstrap.
	Join []string `yaml:"join"`
	// BootstrapExpect is the number of nodes without data that must find each other to bootstrap a new
	// cluster. With 0, the node waits to be added to an existing cluster.
	BootstrapExpect int `yaml:"bootstrap_expect"`
	// PeerCA, PeerCert and PeerKey are the files for mutual TLS between members.
	PeerCA   string `yaml:"peer_ca"`
	PeerCert string `yaml:"peer_cert"`
	PeerKey  string `yaml:"peer_key"`
	// ElectionTimeout is how long a leader may be silent before the others elect
	// another.
	ElectionTimeout time.Duration `yaml:"election_timeout"`
	// KeepSlowLeader makes the node keep leadership even if its disk is much slower than the other voters'.
	KeepSlowLeader bool `yaml:"keep_slow_leader"`

	// LogLevel is debug, info, warn or error.
	LogLevel string `yaml:"log_level"`
	// LogFormat is text or json.
	LogFormat string `yaml:"log_format"`
	// TracesEndpoint is the OTLP/gRPC collector that receives traces of calls: http://host:port, or https://
	// for TLS. Empty disables tracing.
	TracesEndpoint string `yaml:"traces_endpoint"`
	// TracesRatio is the fraction of calls to trace, from 0 to 1, when the caller made no sampling decision.
	TracesRatio float64 `yaml:"traces_ratio"`
	// DrainDelay is the time, on shutdown, between reporting unhealthy and rejecting calls. It gives load
	// balancers time to notice.
	DrainDelay time.Duration `yaml:"drain_delay"`
	// ShutdownTimeout is how long calls in flight have to finish after DrainDelay.
	ShutdownTimeout time.Duration `yaml:"shutdown_timeout"`
}

// DefaultPeerPort is used for a peer address without a port.
const DefaultPeerPort = "7421"

// DefaultConfig returns a node's default settings.
func DefaultConfig() Config {
	return Config{
		Data:            defaultData(os.Getenv, os.UserHomeDir),
		GRPCAddr:        "127.0.0.1:7420",
		HTTPAddr:        "127.0.0.1:7422",
		BackupInterval:  time.Hour,
		BackupKeep:      24,
		ElectionTimeout: time.Second,
		LogLevel:        "info",
		LogFormat:       "text",
		TracesRatio:     0.01,
		DrainDelay:      0,
		ShutdownTimeout: 10 * time.Second,
	}
}

// Clustered reports whether the node runs as a cluster member, as opposed to single-node mode.
func (c Config) Clustered() bool { return c.PeerAddr != "" }

// defaultData returns the default data directory: "admit" in the user's XDG state directory, so that a node
// finds its data from any working directory. Without a home directory, it returns the relative path
// admit-data.
func defaultData(env func(string) string, home func() (string, error)) string {
	if state := env("XDG_STATE_HOME"); filepath.IsAbs(state) {
		return filepath.Join(state, "admit")
	}
	if dir, err := home(); err == nil {
		return filepath.Join(dir, ".local", "state", "admit")
	}
	return "admit-data"
}
