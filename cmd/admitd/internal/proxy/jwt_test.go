package proxy_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/oidc/oidctest"
	"github.com/admitd/admit/internal/auth/tokens"
)

var signingKey = oidctest.NewKey("k1")

// oidcSettings lists one issuer, without a name. Lines indented by two spaces add to it.
func oidcSettings(issuer *oidctest.Issuer) string {
	return "\noidc_issuers:\n- issuer: " + issuer.URL + "\n  audience: " + oidctest.Audience + "\n  allow_any_token: true\n"
}

func namedKey(name, key, options string) string {
	return strings.TrimSpace(tokens.Line(name, key)) + " role=worker " + options + "\n"
}

func TestAJWTNamesTheTenantAndStaysInTheProxy(t *testing.T) {
	t.Parallel()
	issuer := oidctest.New(t, signingKey)
	r := newRig(t, "buckets: [{name: calls, scope: TENANT, capacity: 100, one_shot: true}]", echoHeaders)
	r.start(oidcSettings(issuer) + "  tenant_claim: groups\nprovider: anthropic\nprovider_key_file: " + r.file("provider.key", "sk-provider") + anyPath)
	in := func(groups any) string { return issuer.Token(signingKey, oidctest.Claims{"groups": groups}) }
	one, two := in("acme"), in([]string{"acme", "globex"})
	for _, c := range []struct {
		headers []string
		status  int
		text    string
	}{
		{[]string{"Authorization: Bearer " + one, "Origin: https://app.example", "Host: proxy.example"}, 200, "sk-provider"},
		{[]string{"X-Api-Key: " + one, "Authorization: Bearer unused"}, 200, "sk-provider"},
		{[]string{"X-Goog-Api-Key: " + one}, 200, "sk-provider"},
		{[]string{"Api-Key: " + two, "X-Tenant: globex"}, 200, "sk-provider"},
		{[]string{"Api-Key: " + two}, 400, "X-Tenant must name the tenant"},
		{[]string{"Api-Key: " + one, "X-Tenant: globex"}, 403, "this token may not act for the tenant"},
		{[]string{"Api-Key: " + in([]string{}), "X-Tenant: globex"}, 403, "groups"},
		{[]string{"Api-Key: " + issuer.Token(signingKey, oidctest.Claims{"groups": "acme", "exp": 1})}, 401, "expired"},
		{[]string{"Api-Key: " + issuer.Token(signingKey, oidctest.Claims{"groups": "acme", "aud": "other"})}, 401, "audience"},
		{[]string{"X-Tenant: acme"}, 401, "no JWT"},
	} {
		got := r.do(http.MethodGet, "/v1/skills/s1", "", c.headers...)
		if r.want(got, c.status, c.text); strings.Contains(got.body, "eyJ") {
			t.Errorf("a token came back: %s", got.body)
		}
	}
	r.wantUsed("acme", "", map[string]int64{"calls": 3})
	r.wantUsed("globex", "", map[string]int64{"calls": 1})
	if log := r.log.String(); strings.Contains(log, "eyJ") || !strings.Contains(log, "tenant=globex user=u1") {
		t.Errorf("want the user and no token in the log:\n%s", log)
	}
}

func TestWithoutATenantClaimAJWTHasOnlyTheRoutesTenant(t *testing.T) {
	t.Parallel()
	issuer := oidctest.New(t, signingKey)
	r := newRig(t, "max_active: 1", ok)
	r.startWith("target: " + r.target.URL + "\npool: p\ntenant: staff\ntenant_header: X-Tenant" + oidcSettings(issuer))
	token := "Api-Key: " + issuer.Token(signingKey, nil)
	r.want(r.do(http.MethodGet, "/", "", token), http.StatusOK, "done")
	r.want(r.do(http.MethodGet, budgetPath, "", token), http.StatusOK, `"tenant": "staff"`)
	r.want(r.post("globex", "/", "", token), http.StatusForbidden, "may not act")
}

func TestTheProxyStartsWhileTheIssuerIsDown(t *testing.T) {
	t.Parallel()
	issuer := oidctest.New(t, signingKey)
	issuer.Fail(oidctest.Down)
	r := newRig(t, "max_active: 1", ok)
	r.start(oidcSettings(issuer) + "tenant: acme\nkeys_file: " + r.file("keys", namedKey("app", "secret", "tenant=acme")))
	r.want(r.post("acme", "/", "", "Api-Key: secret"), http.StatusOK, "done")
	got := r.post("acme", "/", "", "Api-Key: "+issuer.Token(signingKey, nil))
	if r.want(got, http.StatusServiceUnavailable, "ISSUER_UNAVAILABLE"); got.header.Get("Retry-After") == "" {
		t.Errorf("the 503 lacks Retry-After: %v", got.header)
	}
}

func issuerItem(issuer *oidctest.Issuer, settings string) string {
	return "\n- {issuer: '" + issuer.URL + "', audience: admit, tenant_claim: groups, tenants: [{value: acme, tenant: acme}, {value: B Team, tenant: b}], " + settings + "}"
}

func TestAddedIssuersKeepBudgetsAndShareNone(t *testing.T) {
	t.Parallel()
	ciKey := oidctest.NewKey(signingKey.KeyID)
	staff, ci, down := oidctest.New(t, signingKey), oidctest.New(t, ciKey), oidctest.New(t)
	down.Fail(oidctest.Down)
	r := newRig(t, callerBudgets, tenTokens)
	route := "target: " + r.target.URL + "\npool: p\ntenant_header: X-Tenant\n" + callerSettings
	r.startWith(route + oidcSettings(staff) + "  tenant_claim: groups")
	reload := func(items string) error {
		cfg := r.config(route + "oidc_issuers:" + items)
		return r.proxy.Reconfigure(t.Context(), cfg.Routes, cfg.Issuers)
	}
	member := oidctest.Claims{"groups": "acme", "org": "ours"}
	r.want(r.complete(staff.Token(signingKey, member)), http.StatusOK, "")

	staff.Fail(oidctest.Down) // its keys must outlast the reload
	err := reload(issuerItem(down, "name: down") + issuerItem(ci, "name: ci, require: {org: ours}") + issuerItem(staff, ""))
	if err != nil {
		t.Fatal(err)
	}
	person, job := staff.Token(signingKey, oidctest.Claims{"groups": []string{"Everyone", "B Team", "acme"}}), ci.Token(ciKey, member)
	r.want(r.complete(down.Token(signingKey, member)), http.StatusServiceUnavailable, "issuer_unavailable")
	r.want(r.complete(person), http.StatusOK, "")
	r.wantBudgets(person, "team 50-3-0=47; own 3-3-0=0; spend 3/3")
	r.want(r.post("b", "/v1/chat/completions", dearCall, "Api-Key: "+person), http.StatusForbidden, "may not act")
	r.want(r.complete(job), http.StatusOK, "")
	r.wantBudgets(job, "team 50-4.5-0=45.5; own 3-1.5-0=1.5; spend 4.5/1.5")
	r.want(r.complete(ci.Token(ciKey, oidctest.Claims{"groups": "acme", "org": "theirs"})), http.StatusForbidden, "require")
	r.want(r.complete(staff.Token(ciKey, member)), http.StatusUnauthorized, "signature")

	err = reload(issuerItem(staff, "jwks_file: "+r.file("jwks", "{}")))
	if err == nil {
		t.Error("a file without keys was accepted")
	}
	r.want(r.do(http.MethodGet, budgetPath, "", "Api-Key: "+person), http.StatusOK, `"oidc:u1"`)
	r.want(r.do(http.MethodGet, budgetPath, "", "Api-Key: "+job), http.StatusOK, `"oidc/ci:u1"`)

	err = reload(issuerItem(staff, ""))
	if err != nil {
		t.Fatal(err)
	}
	r.want(r.complete(job), http.StatusUnauthorized, "not among")
}
