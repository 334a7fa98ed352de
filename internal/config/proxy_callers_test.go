package config

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/auth/oidc"
)

const withOIDC = "target: http://127.0.0.1:1\npool: p\noidc_issuer: https://login.example.com\noidc_audience: admit\noidc_tenant_claim: groups\n"

func TestOIDCSettings(t *testing.T) {
	env := func(name string) (string, bool) { return "email", name == "ADMIT_PROXY_OIDC_USER_CLAIM" }
	cfg, err := loadProxyText(t, withOIDC+"listen: 0.0.0.0:7425\ninsecure_plaintext: true", env, "--oidc-issuer", "http://[::1]:8080/realm")
	if want := (oidc.Config{Issuer: "http://[::1]:8080/realm", Audience: "admit", TenantClaim: "groups", UserClaim: "email"}); err != nil || cfg.OIDC != want {
		t.Errorf("got %+v, %v", cfg.OIDC, err)
	}
}

func TestTheCallersGuidesFile(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/callers.md")
	if err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile("# proxy.yaml\n[^`]*").FindString(string(page)) + regexp.MustCompile("oidc_issuer: [^`]*").FindString(string(page))
	if cfg, err := loadProxyText(t, file, noEnv); err != nil || !cfg.Routes[0].Keys[0].Caller || cfg.OIDC.Issuer == "" {
		t.Errorf("got %+v, %v", cfg, err)
	}
}

func TestInvalidCallerSettings(t *testing.T) {
	const routes = "keys_file: keys\nroutes:\n- {path: /a, target: 'http://127.0.0.1:1', pool: p, keys: [{name: user, caller: true}]}\n- {target: 'http://127.0.0.1:1', pool: p"
	without := func(text, instead string) string { return strings.Replace(withOIDC, text, instead, 1) }
	for file, want := range map[string]string{
		without("https:", "http:"):                                 `oidc_issuer: is "http://login.example.com", must begin with https://`,
		without("//login", "//u:secret@login"):                     "oidc_issuer: must be a URL without a user name",
		without("https://login.example.com", "''"):                 "serve callers without a JWT",
		without("oidc_audience: admit", ""):                        "oidc_audience: is required",
		without("oidc_tenant_claim: groups", ""):                   "oidc_tenant_claim: is required",
		oneRoute + "oidc_audience: admit":                          "oidc_issuer: is required",
		withOIDC + "listen: 0.0.0.0:7425":                          "tls_cert: is required with keys_file or oidc_issuer",
		withOIDC + "pass_credentials: true":                        "pass_credentials: cannot be combined",
		withOIDC + "keys: [{name: user, caller: true, header: X}]": "keys[0]: has caller, so it cannot have a header",
		oneRoute + "keys: [{name: user, caller: true}]":            "keys[0]: has caller, so it needs keys_file or oidc_issuer",
		routes + "}": `routes[0].keys[0]: takes "user" from the caller, but routes[1] has the same pool and does not; give it {name: user, caller: true} too`,
		routes + ", keys: [{name: user, header: X-User}]}": "routes[1] has the same pool",
	} {
		if _, err := loadProxyText(t, file, noEnv); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s\ngot  %v\nwant %s", file, err, want)
		}
	}
}
