package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// setting is one key of a configuration as text, for the environment and for flags.
type setting[C any] struct {
	key   string
	usage string
	set   func(*C, string) error
	get   func(*C) string
}

// settings are all keys, in the order of Config.
var settings = []setting[Config]{
	text("data", "data directory for the Raft log and snapshots", func(c *Config) *string { return &c.Data }),
	text("grpc_addr", "listen address of the gRPC API", func(c *Config) *string { return &c.GRPCAddr }),
	text("http_addr", "listen address of the web UI, /metrics, /healthz and /readyz", func(c *Config) *string { return &c.HTTPAddr }),
	choice("profiles", "serve pprof profiles at /debug/pprof on --http-addr", func(c *Config) *bool { return &c.Profiles }),
	text("policy_file", "policy file to apply on the first start (default: a sample policy)", func(c *Config) *string { return &c.PolicyFile }),

	text("tls_cert", "TLS certificate file for the gRPC and HTTP ports (default: plaintext)", func(c *Config) *string { return &c.TLSCert }),
	text("tls_key", "private key file for --tls-cert", func(c *Config) *string { return &c.TLSKey }),
	text("tls_client_ca", "CA file for verifying client certificates (mTLS)", func(c *Config) *string { return &c.TLSClientCA }),
	text("tokens_file", "file with the hashes of accepted bearer tokens", func(c *Config) *string { return &c.TokensFile }),

	text("peer_addr", "listen address for Raft traffic (default: single-node mode)", func(c *Config) *string { return &c.PeerAddr }),
	text("peer_advertise", "peer address advertised to other nodes (default: --peer-addr)", func(c *Config) *string { return &c.PeerAdvertise }),
	text("grpc_advertise", "gRPC address advertised to other nodes (default: --grpc-addr)", func(c *Config) *string { return &c.GRPCAdvertise }),
	list("join", "comma-separated peer addresses of the cluster to join or bootstrap", func(c *Config) *[]string { return &c.Join }),
	number("bootstrap_expect", "number of nodes required to bootstrap a cluster; 0 waits to be added", func(c *Config) *int { return &c.BootstrapExpect }),
	text("peer_ca", "CA file for verifying the certificates of other nodes", func(c *Config) *string { return &c.PeerCA }),
	text("peer_cert", "certificate file this node presents to other nodes", func(c *Config) *string { return &c.PeerCert }),
	text("peer_key", "private key file for --peer-cert", func(c *Config) *string { return &c.PeerKey }),
	span("election_timeout", "time without contact from the leader before an election starts", func(c *Config) *time.Duration { return &c.ElectionTimeout }),

	text("log_level", "log level: debug, info, warn or error", func(c *Config) *string { return &c.LogLevel }),
	text("log_format", "log format: text or json", func(c *Config) *string { return &c.LogFormat }),
	text("traces_endpoint", "OTLP/gRPC trace collector, http://host:port or https://host:port (default: no tracing)", func(c *Config) *string { return &c.TracesEndpoint }),
	ratio("traces_ratio", "fraction of calls to trace when the caller made no sampling decision, 0 to 1", func(c *Config) *float64 { return &c.TracesRatio }),
	span("drain_delay", "on shutdown, time between reporting unhealthy and rejecting calls", func(c *Config) *time.Duration { return &c.DrainDelay }),
	span("shutdown_timeout", "on shutdown, time allowed for in-flight calls to finish", func(c *Config) *time.Duration { return &c.ShutdownTimeout }),
}

func text[C any](key, usage string, at func(*C) *string) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) error { *at(c) = v; return nil },
		get: func(c *C) string { return *at(c) },
	}
}

func span[C any](key, usage string, at func(*C) *time.Duration) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) (err error) { *at(c), err = time.ParseDuration(v); return err },
		get: func(c *C) string { return at(c).String() },
	}
}

func number[C any](key, usage string, at func(*C) *int) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) (err error) { *at(c), err = strconv.Atoi(v); return err },
		get: func(c *C) string { return strconv.Itoa(*at(c)) },
	}
}

func ratio[C any](key, usage string, at func(*C) *float64) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) (err error) { *at(c), err = strconv.ParseFloat(v, 64); return err },
		get: func(c *C) string { return strconv.FormatFloat(*at(c), 'g', -1, 64) },
	}
}

func choice[C any](key, usage string, at func(*C) *bool) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) (err error) { *at(c), err = strconv.ParseBool(v); return err },
		get: func(c *C) string { return strconv.FormatBool(*at(c)) },
	}
}

func list[C any](key, usage string, at func(*C) *[]string) setting[C] {
	return setting[C]{
		key: key, usage: usage,
		set: func(c *C, v string) error {
			*at(c) = strings.FieldsFunc(v, func(r rune) bool { return r == ',' || r == ' ' })
			return nil
		},
		get: func(c *C) string { return strings.Join(*at(c), ",") },
	}
}

func (s setting[C]) flag() string { return strings.ReplaceAll(s.key, "_", "-") }

// form is how a program is configured.
type form[C any] struct {
	settings []setting[C]
	// prefix begins the names of its environment variables.
	prefix   string
	defaults func() C
}

var nodeForm = form[Config]{settings, "ADMIT_", DefaultConfig}

// AddFlags defines one flag for each setting of a node.
func AddFlags(flags *pflag.FlagSet) { nodeForm.addFlags(flags) }

// Load fills a Config: defaults, the file (none if empty), the environment as
// lookup tells it, the flags that were given. It does not validate.
func Load(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (Config, error) {
	return nodeForm.load(file, lookup, flags)
}

func (f form[C]) env(s setting[C]) string { return f.prefix + strings.ToUpper(s.key) }

func (f form[C]) addFlags(flags *pflag.FlagSet) {
	defaults := f.defaults()
	for _, s := range f.settings {
		flags.String(s.flag(), s.get(&defaults), s.usage+" ["+f.env(s)+"]")
	}
}

func (f form[C]) load(file string, lookup func(string) (string, bool), flags *pflag.FlagSet) (C, error) {
	cfg := f.defaults()
	if file != "" {
		data, err := os.ReadFile(file)
		if err != nil {
			return cfg, fmt.Errorf("read the configuration: %w", err)
		}
		if err := decode(data, &cfg); err != nil {
			return cfg, fmt.Errorf("read the configuration %s: %w", file, err)
		}
	}
	var wrong []error
	for _, s := range f.settings {
		if v, ok := lookup(f.env(s)); ok {
			wrong = append(wrong, explain(f.env(s), s.set(&cfg, v)))
		}
		if given := flags.Lookup(s.flag()); given != nil && given.Changed {
			wrong = append(wrong, explain("--"+s.flag(), s.set(&cfg, given.Value.String())))
		}
	}
	return cfg, errors.Join(wrong...)
}

func explain(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

// decode reads a file over what cfg holds. Keys that nobody knows are errors,
// and so is a second document, which would be ignored.
func decode(data []byte, cfg any) error {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	dec.KnownFields(true)
	switch err := dec.Decode(cfg); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return readableYAML(err)
	}
	if err := dec.Decode(&yaml.Node{}); !errors.Is(err, io.EOF) {
		return errors.New("has more than one document")
	}
	return nil
}

var (
	typeName = regexp.MustCompile(` not found in type config\.\w+`)
	noTime   = regexp.MustCompile("cannot unmarshal \\S+ (`.*`) into time\\.Duration")
)

// readableYAML puts what yaml says about a file into one line.
func readableYAML(err error) error {
	var types *yaml.TypeError
	if !errors.As(err, &types) {
		return err
	}
	lines := make([]string, len(types.Errors))
	for i, line := range types.Errors {
		lines[i] = strings.ReplaceAll(line, "field ", "unknown key ")
		lines[i] = typeName.ReplaceAllString(lines[i], "")
		lines[i] = noTime.ReplaceAllString(lines[i], "expected a duration such as 5s, got $1")
	}
	return errors.New(strings.Join(lines, "; "))
}
