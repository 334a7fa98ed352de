package config

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const withOIDC = "target: http://127.0.0.1:1\npool: p\n" +
	"oidc_issuers: [{issuer: 'https://login.example.com', audience: admit, tenant_claim: groups, allow_any_token: true}]\n"

func TestAnIssuerOutsideTheListIsAnError(t *testing.T) {
	for _, key := range []string{"oidc_issuer", "oidc_audience", "oidc_tenant_claim", "oidc_user_claim"} {
		if _, err := loadProxyText(t, oneRoute+key+": x", noEnv); err == nil || !strings.Contains(err.Error(), "unknown key "+key) {
			t.Errorf("with the key %s: %v", key, err)
		}
		variable := "ADMIT_PROXY_" + strings.ToUpper(key)
		env := func(name string) (string, bool) { return "x", name == variable }
		if _, err := loadProxyText(t, oneRoute, env); err == nil || !strings.Contains(err.Error(), variable+": is not a setting") {
			t.Errorf("with %s: %v", variable, err)
		}
	}
}

func TestTheCallersGuidesFile(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/callers.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(# proxy.yaml|oidc_issuers:|- name: cluster)\n[^`]*").FindAllString(string(page), -1)
	cfg, err := loadProxyText(t, strings.Join(blocks, ""), noEnv)
	if err != nil || !cfg.Routes[0].Keys[0].Caller || len(cfg.Issuers) != 3 || len(cfg.Warnings()) > 0 {
		t.Fatalf("got %+v, %v", cfg, err)
	}
	for model := range cfg.Routes[0].Prices {
		if strings.Contains(model, "*") {
			t.Errorf("%s also prices cheaper models", model)
		}
	}
}

const listedIssuer = oneRoute + "oidc_issuers:\n- issuer: https://login.example.com\n  audience: admit\n  tenant_claim: groups\n  "

func TestInvalidIssuers(t *testing.T) {
	for _, c := range [][2]string{
		{"", "oidc_issuers[0].require: is missing"},
		{"require:", "would accept any claims"},
		{"require: {}", "at least one claim"},
		{"require: [org]", "at least one claim"},
		{"require: {org: }", `"org" needs a value`},
		{"require: {org: []}", `"org" needs a value`},
		{"require: {org: {id: 1}}", "nested claim"},
		{"tenants: []", "tenants: expected a list"},
		{"tenants: {a: b}", "tenants: expected a list"},
		{"tenants: [{tenant: a}]", "tenants[0].value"},
		{"tenants: [{value: a, tenant: A Team}]", "tenants[0].tenant"},
		{"name: 'a:b'", "[0].name"},
		{"jwks_url: http://keys.example.com", "jwks_url: must begin with https://"},
		{"jwks_url: https://keys.example.com\n  jwks_file: keys", "remove one"},
		{"\n- {issuer: 'https://other.example.com'}", "would share budgets"},
		{"\n- {name: b, issuer: 'https://login.example.com'}", "repeats oidc_issuers[0]"},
		{"\n- {name: b, tenants: [{value: a, tenant: a}]}", "tenant_claim: is required with tenants"},
	} {
		_, err := loadProxyText(t, listedIssuer+c[0], noEnv)
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s\ngot  %v\nwant %s", c[0], err, c[1])
		}
	}
}

func TestAReloadReplacesIssuersButKeepsAuthenticationOn(t *testing.T) {
	running, _ := loadProxyText(t, listedIssuer+"allow_any_token: true", noEnv)
	stricter, _ := loadProxyText(t, listedIssuer+"require: {org: acme}", noEnv)
	if got, needsRestart := running.WithRoutesOf(stricter); needsRestart || len(got.Issuers[0].Require) != 1 {
		t.Errorf("with a new rule: %+v, %v", got.Issuers, needsRestart)
	}
	open, _ := loadProxyText(t, oneRoute, noEnv)
	if got, needsRestart := running.WithRoutesOf(open); !needsRestart || !got.Authenticates() {
		t.Errorf("without issuers: %+v, %v", got.Issuers, needsRestart)
	}
}

func TestInvalidCallerSettings(t *testing.T) {
	const routes = "keys_file: keys\nroutes:\n- {path: /a, target: 'http://127.0.0.1:1', pool: p, keys: [{name: user, caller: true}]}\n- {target: 'http://127.0.0.1:1', pool: p"
	without := func(text, instead string) string { return strings.Replace(withOIDC, text, instead, 1) }
	for file, want := range map[string]string{
		without("https:", "http:"):                                 `oidc_issuers[0].issuer: is "http://login.example.com", must begin with https://`,
		without("//login", "//u:secret@login"):                     "oidc_issuers[0].issuer: must be a URL without a user name",
		oneRoute + "oidc_issuers:":                                 "serve callers without a JWT",
		without("audience: admit,", ""):                            "[0].audience: is required",
		without("tenant_claim: groups,", ""):                       "[0].tenant_claim: is required",
		withOIDC + "listen: 0.0.0.0:7425":                          "tls_cert: is required with keys_file or oidc_issuers",
		withOIDC + "pass_credentials: true":                        "pass_credentials: cannot be combined",
		withOIDC + "keys: [{name: user, caller: true, header: X}]": "keys[0]: has caller, so it cannot have a header",
		oneRoute + "keys: [{name: user, caller: true}]":            "keys[0]: has caller, so it needs keys_file or oidc_issuers",
		routes + "}": `routes[0].keys[0]: takes "user" from the caller, but routes[1] has the same pool and does not; give it {name: user, caller: true} too`,
		routes + ", keys: [{name: user, header: X-User}]}": "routes[1] has the same pool",
	} {
		if _, err := loadProxyText(t, file, noEnv); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s\ngot  %v\nwant %s", file, err, want)
		}
	}
}
