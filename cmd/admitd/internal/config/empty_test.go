package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// loadError loads a file's text, one variable such as A=b, and flags.
func loadError[C any](t *testing.T, f form[C], text, variable string, args ...string) error {
	t.Helper()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	file := flags.String("config", filepath.Join(t.TempDir(), "config.yaml"), "")
	if err := os.WriteFile(*file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f.addFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	_, err := f.load(*file, func(name string) (string, bool) { return strings.CutPrefix(variable, name+"=") }, flags)
	return err
}

func wantEmptyError(t *testing.T, name string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), name+": is empty") {
		t.Errorf("an empty %s: got %v", name, err)
	}
}

func refusesEmpty[C any](t *testing.T, f form[C], keys ...string) {
	t.Helper()
	wantEmptyError(t, "--config", loadError(t, f, "", "", "--config="))
	for _, key := range keys {
		flag, env := "--"+strings.ReplaceAll(key, "_", "-"), f.prefix+strings.ToUpper(key)
		for _, value := range []string{"", "~", `""`, `" "`} {
			wantEmptyError(t, key, loadError(t, f, key+": "+value, ""))
		}
		wantEmptyError(t, env, loadError(t, f, key+": /x", env+"="))
		wantEmptyError(t, flag, loadError(t, f, key+": /x", "", flag+"="))
		for _, err := range []error{loadError(t, f, key+":", env+"=/x"), loadError(t, f, key+":", env+"=", flag+"=/x")} {
			if err != nil {
				t.Errorf("an empty %s that is overridden: %v", key, err)
			}
		}
	}
}

func TestEmptySettingsTurnNoProtectionOff(t *testing.T) {
	refusesEmpty(t, nodeForm, "tls_cert", "tls_client_ca", "tokens_file")
	refusesEmpty(t, sidecarForm, "ca_cert")
	refusesEmpty(t, proxyForm, "tls_cert", "ca_cert", "keys_file", "allow_paths", "tenant_header", "cluster", "policy_file")
	wantEmptyError(t, "http_read_only", loadError(t, nodeForm, "http_read_only:", ""))
	for text, key := range map[string]string{
		"allow_paths: []":                          "allow_paths",
		"routes: [{allow_paths: ['', ~]}]":         "allow_paths",
		"categories:":                              "categories",
		"categories: [{path: , category: urgent}]": "path",
	} {
		wantEmptyError(t, key, loadError(t, proxyForm, text, ""))
	}
	if err := loadError(t, sidecarForm, `http_addr: ""`, "", "--http-addr="); err != nil {
		t.Errorf("an empty http_addr disables the sidecar's HTTP port: got %v", err)
	}
}

func TestAnEmptyBackupDirWarns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	for text, warns := range map[string]bool{"backup_dir:": true, `backup_dir: ""`: true, "backup_dir: /x": false, "log_level: info": false} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := Load(file, func(string) (string, bool) { return "", false }, pflag.NewFlagSet("", pflag.ContinueOnError))
		if err != nil || (len(cfg.Warnings()) > 0) != warns {
			t.Errorf("%s: error %v, warning %q", text, err, cfg.Warnings())
		}
	}
}

func TestEmptySettingsThatReleasesAcceptedWarn(t *testing.T) {
	file, flags := filepath.Join(t.TempDir(), "config.yaml"), pflag.NewFlagSet("", pflag.ContinueOnError)
	if err := os.WriteFile(file, []byte("metrics_addr:\nroutes: [{pool: a}, {category_header: ''}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	lookup := func(name string) (string, bool) {
		value, ok := map[string]string{"ADMIT_POLICY_FILE": "", "ADMIT_SIDECAR_TOKEN_FILE": "", "ADMIT_PROXY_METRICS_ADDR": "127.0.0.1:0"}[name]
		return value, ok
	}
	want := func(key string, warnings []string, err error) {
		if err != nil || len(warnings) != 1 || !strings.HasPrefix(warnings[0], key+" is empty, so ") {
			t.Errorf("want one warning about %s, got %q, %v", key, warnings, err)
		}
	}
	node, err := Load("", lookup, flags)
	want("policy_file", node.Warnings(), err)
	sidecar, err := LoadSidecar("", lookup, flags)
	want("token_file", sidecar.Warnings(), err)
	proxy, err := LoadProxy(file, lookup, flags)
	want("routes[1].category_header", proxy.Warnings(), err)
}

func TestEveryEmptyKeyWarns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	for text, want := range map[string]string{
		"routes: [{targets: [{priority: 0}, {priority: }]}]": "routes[0].targets[1].priority",
		"targets: [{target_model: '', prices_prefix: ~}]":    "targets[0].target_model targets[0].prices_prefix",
		"prices: {m: {input: 1, output: 2, cache_read: }}":   "prices.m.cache_read",
		"max_wait:\nprices:":    "max_wait prices",
		"metrics_addr:":         "metrics_addr",
		"log_level:\nx-anchor:": "",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		lookup := func(name string) (string, bool) { return "info", name == "ADMIT_PROXY_LOG_LEVEL" }
		cfg, err := LoadProxy(file, lookup, pflag.NewFlagSet("", pflag.ContinueOnError))
		var keys []string
		for _, warning := range cfg.Warnings() {
			key, _, _ := strings.Cut(warning, " is empty, so ")
			keys = append(keys, key)
		}
		if err != nil || strings.Join(keys, " ") != want {
			t.Errorf("%s: got %q, %v; want warnings of %q", text, cfg.Warnings(), err, want)
		}
	}
}
