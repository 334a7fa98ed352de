package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

func loadProxyText(t *testing.T, text string, lookup func(string) (string, bool), args ...string) (Proxy, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddProxyFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	cfg, err := LoadProxy(file, lookup, flags)
	if err == nil {
		err = cfg.Validate()
	}
	return cfg, err
}

const oneRoute = "target: http://127.0.0.1:1\npool: p\ntenant_header: X-Tenant\n"

func TestProxySettingsTakePrecedence(t *testing.T) {
	env := func(name string) (string, bool) {
		value, ok := map[string]string{"ADMIT_PROXY_MAX_WAIT": "2s", "ADMIT_PROXY_POOL": "env"}[name]
		return value, ok
	}
	cfg, err := loadProxyText(t, oneRoute+"max_wait: 1s\nprovider: OpenAI", env, "--pool", "flag")
	if err != nil {
		t.Fatal(err)
	}
	if r := cfg.Routes[0]; r.Pool != "flag" || r.MaxWait != 2*time.Second || r.Provider != "openai" {
		t.Errorf("the route is %+v", r)
	}
}

func TestTheGuidesProxyFile(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/proxy.md")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := loadProxyText(t, regexp.MustCompile("# proxy.yaml\n[^`]*").FindString(string(page)), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	llm, mail := cfg.Routes[0], cfg.Routes[1]
	if want := [...]float64{2.5, 1.25, 2.5, 5, 2.5, 10, 10, 10, 10, provider.WebSearch: 0}; llm.Prices["gpt-4o"][0].Rates != want {
		t.Errorf("the prices are %+v, want gpt-4o at %+v", llm.Prices, want)
	}
	if llm.MaxWait != time.Minute || mail.MaxWait != 5*time.Minute || mail.Categories[1].Value != "login-*" {
		t.Errorf("the routes are %+v", cfg.Routes)
	}
}

func TestUnbilledFieldsAreBounded(t *testing.T) {
	_, err := loadProxyText(t, oneRoute+"unbilled_fields: ["+strings.Repeat("a, ", 100)+"a]", noEnv)
	if err == nil || !strings.Contains(err.Error(), "unbilled_fields: has 101 fields") {
		t.Errorf("got %v", err)
	}
}

func TestToolPricesAreChecked(t *testing.T) {
	for table, want := range map[string]string{
		"{image_generation: 0.17}":      "",
		"{image_generation_call: 0.17}": `tool_prices: "image_generation_call" never matches`,
		"{googleSearch: 0.01}":          `tool_prices: "googleSearch" never matches`,
		"{'*': 0.01}":                   `tool_prices: "*" never matches`,
		"{file_search: -1}":             `"file_search" is "-1", must be a number`,
		"0.17":                          "expected names with their prices, such as image_generation: 0.17",
	} {
		_, err := loadProxyText(t, oneRoute+"provider: openai\ntool_prices: "+table, noEnv)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", table, err, want)
		}
	}
}

func TestTheRoutingGuidesFile(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/routing.md")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := loadProxyText(t, regexp.MustCompile("# proxy.yaml\n[^`]*").FindString(string(page)), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	if all := cfg.Routes[0].AllTargets(); all[1].Model != "Llama-3.1-8B-Instruct" || all[1].ProviderKeyFile != "" || all[2].Model != "gpt-4o-mini" ||
		!all[1].SelfHosted || all[1].IdleTimeout != 2*time.Minute || all[2].SelfHosted {
		t.Errorf("the targets are %+v", all)
	}
}

func TestALongPromptHasItsOwnPrice(t *testing.T) {
	const priced = oneRoute + "provider: openai\nprices: {m: {input: 2, cache_read: 0.5, output: 10, tiers: {flex: 0.5}, long_prompt: "
	cfg, err := loadProxyText(t, priced+"{above: 200000, input: 4, output: 15}}}", noEnv)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		cached int64
		tier   string
		want   float64
	}{
		{199_000, "", 1000*2 + 199_000*0.5 + 100*10},
		{199_001, "", 1000*4 + 199_001*1 + 100*15}, // the cache keeps its ratio to the input
		{199_001, "flex", (1000*4 + 199_001*1 + 100*15) / 2.0},
	} {
		usage := provider.Usage{provider.Input: 1000, provider.CacheRead: c.cached, provider.Output: 100}
		if got := cfg.Routes[0].Prices["m"].Of(usage, c.tier, "", ""); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	for band, want := range map[string]string{
		"{input: 4, output: 15}":                      "line 5: long_prompt needs above, input and output",
		"{above: 200000, input: 4}":                   "line 5: long_prompt needs above, input and output",
		"{above: 200000, input: -4, output: 15}":      "line 5: long_prompt needs above, input and output",
		"{above: 200000, input: 4, output: 15, x: 1}": "unknown key",
		"200000": "line 5",
	} {
		if _, err := loadProxyText(t, priced+band+"}}", noEnv); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", band, err, want)
		}
	}
}

func TestInvalidTargets(t *testing.T) {
	const route = "\n- {target: 'http://127.0.0.1:1', pool: p, provider: openai, "
	for file, want := range map[string]string{
		oneRoute + "targets: [{url: 'http://127.0.0.1:1'}]":                 "target: cannot be combined with targets",
		oneRoute + "targets: [{url: gpu1}]":                                 "targets[0].url: must be a URL",
		oneRoute + "targets: [{idle_timeout: 25h}]":                         "targets[0].idle_timeout: is 25h",
		oneRoute + "targets: [{priority: -1}]":                              "targets[0].priority: is -1",
		oneRoute + "targets: [gpu1]":                                        "expected a target such as {url:",
		oneRoute + "models: [chat]":                                         "provider: is generic",
		"routes:" + route + "models: [gpt-*]}" + route + "models: [gpt-4]}": `routes[1].models: "gpt-4" belongs to an earlier route`,
		"routes:" + route + "models: [a]}" + route + "tenant: b}":           "routes[1].tenant",
	} {
		if _, err := loadProxyText(t, file, noEnv); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", file, err, want)
		}
	}
}

func TestInvalidProxyFiles(t *testing.T) {
	const routes = "tenant_header: X-Tenant\nroutes:\n- {path: /a, target: 'http://127.0.0.1:1', pool: p}\n"
	for file, want := range map[string]string{
		"pool: p\ntenant: a":   "target: is required",
		routes + "pid_file: p": "pid_file: needs cluster",
		"target: 'https://u:secret@host'\npool: p\ntenant: a":                                    "target: must have no user name",
		"target: api.example.com\npool: p\ntenant: a":                                            "target: must be a URL that begins with http",
		"target: http://127.0.0.1:1\npool: p":                                                    "tenant_header: is required",
		oneRoute + "listen: 0.0.0.0:7425":                                                        "so any caller could act as any tenant",
		oneRoute + "listen: ':7425'":                                                             "so any caller could act as any tenant",
		oneRoute + "listen: 0.0.0.0:7425\nkeys_file: keys":                                       "tls_cert: is required with keys_file",
		oneRoute + "keys_file: keys\npass_credentials: true":                                     "pass_credentials: cannot be combined",
		oneRoute + "cluster: 127.0.0.1:1\npolicy_file: p.yaml":                                   "cluster: cannot be combined with policy_file",
		oneRoute + "grpc_addr: 0.0.0.0:7420":                                                     "grpc_addr",
		oneRoute + "provider: gemeni":                                                            `provider: is "gemeni", must be one of generic, openai, anthropic`,
		oneRoute + "max_wait: 2h":                                                                "max_wait: is 2h0m0s, must be from 0s to 1h",
		oneRoute + "max_buffer_bytes: 1000":                                                      "at least twice max_body_bytes",
		oneRoute + "prices: {m: {input: 1, output: 1}}":                                          "provider: is generic",
		oneRoute + "provider: openai\nprices: {m: {input: 1}}":                                   `line 5: "m" needs input and output`,
		oneRoute + "categories: [{value: x, category: c}]":                                       "categories[0]: has a value, so it needs a header",
		oneRoute + "categories: [{paths: /x, category: c}]":                                      "unknown key paths",
		oneRoute + "keys: [{name: user}]":                                                        "keys[0]: needs a header",
		oneRoute + "keys: [{header: X-User}]":                                                    `keys[0].name: is ""`,
		oneRoute + "call_prices: {'*': 0}":                                                       `write "batches: 0" for batches`,
		oneRoute + "call_prices: {/x: $1}":                                                       `line 4: "/x" is "$1", must be a number`,
		oneRoute + "prices: {m: {tiers: {flex: }}}":                                              `"flex" is "", must be a number`,
		oneRoute + "provider: openai\nprices: {m: {input: 1, output: 1, max_output_tokens: -1}}": `max_output_tokens of "m" is -1`,

		oneRoute + "default_max_tokens: -1":                     "default_max_tokens: is -1",
		oneRoute + "prices: {m: {tiers: {Flex: 1}}}":            `"Flex" never applies`,
		routes + "max_wait: 1s":                                 "routes: do not inherit",
		routes + "- {path: /a/, target: 'http://h', pool: p}":   `routes[1].path: "/a/" belongs to an earlier route`,
		routes + "- {path: /b, target: 'http://h', pol: other}": "line 4",
	} {
		if _, err := loadProxyText(t, file, noEnv); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s\ngot  %v\nwant %s", file, err, want)
		}
	}
}

func TestRulesThatNeverMatchAreRefused(t *testing.T) {
	for rule, valid := range map[string]bool{
		"path: /otp/*": true, "path: '*/otp'": true,
		"path: otp/*": false, "path: 'https://a.example/otp'": false, "path: '/send?type=otp'": false, "header: host": false,
	} {
		_, err := loadProxyText(t, oneRoute+"categories: [{category: urgent, "+rule+"}]", noEnv)
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "never matches") {
			t.Errorf("%s: got %v", rule, err)
		}
	}
}
