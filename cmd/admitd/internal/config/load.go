package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/logging"
)

// bindNode defines a flag for each field of c, with its current value as the default.
func bindNode(f *pflag.FlagSet, c *Config) {
	f.StringVar(&c.Data, "data", c.Data, "data directory for the Raft log and snapshots")
	f.DurationVar(&c.DiskTimeout, "disk-timeout", c.DiskTimeout, "time a log write may take before the node exits (default: 1m, or three election timeouts if longer)")
	f.StringVar(&c.GRPCAddr, "grpc-addr", c.GRPCAddr, "listen address of the gRPC API")
	f.StringVar(&c.HTTPAddr, "http-addr", c.HTTPAddr, "listen address of the JSON API, the web UI, /metrics, /healthz and /readyz")
	f.Var((*addresses)(&c.HTTPAllowedHosts), "http-allowed-hosts", "comma-separated host names that the JSON API also accepts in Host and Origin, such as a proxy's")
	f.VarPF(optionalBool{&c.HTTPReadOnly}, "http-read-only", "", "limit the JSON API to the reads that the web UI needs (default: on a node without credentials, writes need the admin token)").NoOptDefVal = "true"
	f.BoolVar(&c.Profiles, "profiles", c.Profiles, "serve pprof profiles at /debug/pprof on --http-addr")
	f.StringVar(&c.PolicyFile, "policy-file", c.PolicyFile, "policy file, which a single node reads at each start and SIGHUP; in a cluster, only the first policy (default: a sample policy)")
	f.BoolVar(&c.TestMode, "test-mode", c.TestMode, "run a throwaway node for tests, which can advance its time and accepts another policy than --policy-file")
	f.BoolVar(&c.HoldFeatureLevel, "hold-feature-level", c.HoldFeatureLevel, "after an upgrade, keep the data usable by the previous release until admitctl cluster upgrade is run")

	f.StringVar(&c.BackupDir, "backup-dir", c.BackupDir, "directory for scheduled backups (default: none are taken)")
	f.DurationVar(&c.BackupInterval, "backup-interval", c.BackupInterval, "time between scheduled backups")
	f.IntVar(&c.BackupKeep, "backup-keep", c.BackupKeep, "number of scheduled backups to keep")

	f.StringVar(&c.TLSCert, "tls-cert", c.TLSCert, "TLS certificate file for the gRPC and HTTP ports (default: plaintext)")
	f.StringVar(&c.TLSKey, "tls-key", c.TLSKey, "private key file for --tls-cert")
	f.StringVar(&c.TLSClientCA, "tls-client-ca", c.TLSClientCA, "CA file for verifying client certificates (mTLS)")
	f.StringVar(&c.TokensFile, "tokens-file", c.TokensFile, "file with the hashes of accepted bearer tokens")
	f.BoolVar(&c.InsecurePlaintext, "insecure-plaintext", c.InsecurePlaintext, "serve gRPC and HTTP beyond loopback without TLS or authentication; only for a service mesh that provides both")

	f.StringVar(&c.PeerAddr, "peer-addr", c.PeerAddr, "listen address for Raft traffic (default: single-node mode)")
	f.StringVar(&c.PeerAdvertise, "peer-advertise", c.PeerAdvertise, "peer address advertised to other nodes (default: --peer-addr)")
	f.StringVar(&c.GRPCAdvertise, "grpc-advertise", c.GRPCAdvertise, "gRPC address advertised to other nodes (default: --grpc-addr)")
	f.Var((*addresses)(&c.Join), "join", "comma-separated peer addresses of the cluster to join or bootstrap")
	f.IntVar(&c.BootstrapExpect, "bootstrap-expect", c.BootstrapExpect, "number of nodes required to bootstrap a cluster; 0 waits to be added")
	f.StringVar(&c.PeerCA, "peer-ca", c.PeerCA, "CA file for verifying the certificates of other nodes")
	f.StringVar(&c.PeerCert, "peer-cert", c.PeerCert, "certificate file this node presents to other nodes")
	f.StringVar(&c.PeerKey, "peer-key", c.PeerKey, "private key file for --peer-cert")
	f.DurationVar(&c.ElectionTimeout, "election-timeout", c.ElectionTimeout, "time without contact from the leader before an election starts")
	f.BoolVar(&c.KeepSlowLeader, "keep-slow-leader", c.KeepSlowLeader, "keep leadership even if this node's disk is much slower than the other voters'")

	f.StringVar(&c.LogLevel, "log-level", c.LogLevel, "log level: debug, info, warn or error")
	f.StringVar(&c.LogFormat, "log-format", c.LogFormat, "log format: text or json")
	f.StringVar(&c.TracesEndpoint, "traces-endpoint", c.TracesEndpoint, "OTLP/gRPC trace collector, http://host:port or https://host:port (default: no tracing)")
	f.Float64Var(&c.TracesRatio, "traces-ratio", c.TracesRatio, "fraction of calls to trace when the caller made no sampling decision, 0 to 1")
	f.DurationVar(&c.DrainDelay, "drain-delay", c.DrainDelay, "on shutdown, time between reporting unhealthy and rejecting calls")
	f.DurationVar(&c.ShutdownTimeout, "shutdown-timeout", c.ShutdownTimeout, "on shutdown, time allowed for in-flight calls to finish")

	c.warnIfEmpty(f, "", map[string]string{
		"backup-dir":      "no scheduled backups are taken",
		"policy-file":     "a new cluster gets the sample policy",
		"peer-addr":       "this node runs as a single node",
		"traces-endpoint": "no traces are sent",
	})
	refuseEmpty(f, map[string]string{
		"tls-cert":       "turn TLS off",
		"tls-client-ca":  "turn the check of client certificates off",
		"tokens-file":    "turn bearer tokens and roles off",
		"http-read-only": "allow writes over HTTP",
	})
}

// form describes how to load one kind of configuration: Config, Sidecar or Proxy. For a route or an issuer, only
// bind is set.
type form[C any] struct {
	bind func(*pflag.FlagSet, *C)
	// prefix starts the name of each environment variable, such as "ADMIT_".
	prefix   string
	defaults func() C
}

var nodeForm = form[Config]{bindNode, "ADMIT_", DefaultConfig}

// AddFlags defines one flag for each setting of a node.
func AddFlags(flags *pflag.FlagSet) { nodeForm.addFlags(flags) }

// Load builds a Config from the defaults, the file (unless it is ""), the environment as read by
// lookup, and the flags that were set. Later sources override earlier ones. It does not validate
// the result.
func Load(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (Config, error) {
	return nodeForm.load(file, lookup, flags)
}

func (f form[C]) env(flag *pflag.Flag) string {
	return f.prefix + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
}

// paths are the settings whose value has a leading ~ expanded when it is loaded; see input.PathFlag. Some settings
// that name a file, such as pid-file, are not in the list.
var paths = []string{
	"data", "policy-file", "tls-cert", "tls-key", "tls-client-ca", "tokens-file", "peer-ca", "peer-cert", "peer-key",
	"ca-cert", "cert", "key", "token-file", "state-dir", "backup-dir", "keys-file", "provider-key-file",
}

// flags returns flags that write to cfg.
func (f form[C]) flags(cfg *C) *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.bind(flags, cfg)
	flags.VisitAll(func(flag *pflag.Flag) {
		switch {
		case flag.Value.Type() == "int":
			input.DecimalFlag(flag)
		case slices.Contains(paths, flag.Name):
			input.PathFlag(flag)
		case flag.Name == "log-format":
			input.EnumFlag(flag, logging.Formats...)
		}
	})
	input.Flags(flags)
	return flags
}

func (f form[C]) addFlags(flags *pflag.FlagSet) {
	defaults := f.defaults()
	f.flags(&defaults).VisitAll(func(flag *pflag.Flag) {
		if sectionOf(flag) == nil {
			flag.Usage += " [" + f.env(flag) + "]"
			flags.AddFlag(flag)
		}
	})
}

func (f form[C]) load(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (C, error) {
	cfg := f.defaults()
	if file == "" && flags.Changed("config") {
		return cfg, errors.New("--config: is empty, which would drop all of the file's settings; name the file, or leave the flag out")
	}
	if file != "" {
		data, err := input.ReadFile(file, maxFileBytes)
		if err != nil {
			return cfg, fmt.Errorf("read the configuration: %w", err)
		}
		settings := f.flags(&cfg)
		overridden := map[string]bool{}
		settings.VisitAll(func(s *pflag.Flag) {
			if _, inEnv := lookup(f.env(s)); inEnv || flags.Changed(s.Name) {
				delete(s.Annotations, emptyEffect)
				overridden[strings.ReplaceAll(s.Name, "-", "_")] = true
			}
		})
		pairs, err := decode(data, settings)
		if err != nil {
			return cfg, fmt.Errorf("read the configuration %s: %w", file, err)
		}
		for pair := range slices.Chunk(pairs, 2) {
			if key := pair[0].Value; !overridden[key] {
				any(&cfg).(emptyKeyWarner).warnOfEmptyKeys(key, pair[1])
			}
		}
	}
	var wrong []error
	f.flags(&cfg).VisitAll(func(s *pflag.Flag) {
		if v, ok := lookup(f.env(s)); ok {
			err := s.Value.Set(v)
			if !flags.Changed(s.Name) {
				err = cmp.Or(checkEmpty(s, v), err)
			}
			wrong = append(wrong, explain(f.env(s), err))
		}
		if given := flags.Lookup(s.Name); given != nil && given.Changed {
			v := given.Value.String()
			wrong = append(wrong, explain("--"+s.Name, cmp.Or(checkEmpty(s, v), s.Value.Set(v))))
		}
	})
	return cfg, errors.Join(wrong...)
}

func explain(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
