package descriptor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
)

type match = map[string]string

func edge(rules ...admission.EnvoyRule) *admission.PoolPolicy {
	p := &admission.PoolPolicy{
		Name: "edge",
		Buckets: []admission.BucketPolicy{
			{Name: "site", Scope: admission.ScopePool, Capacity: 9, Refill: 9, Period: time.Second},
			{Name: "each", Scope: admission.ScopeTenant, Capacity: 9, Refill: 9, Period: time.Second},
		},
		Envoy: rules,
	}
	for i := range p.Envoy {
		if len(p.Envoy[i].Buckets) == 0 {
			p.Envoy[i].Buckets = []string{"each"}
		}
	}
	return p
}

// d makes a descriptor of keys and values in turn.
func d(pairs ...string) (entries []descriptor.Entry) {
	for i := 0; i < len(pairs); i += 2 {
		entries = append(entries, descriptor.Entry{Key: pairs[i], Value: pairs[i+1]})
	}
	return entries
}

func TestTheFirstRuleThatMatchesDecides(t *testing.T) {
	rules := descriptor.Compile(edge(
		admission.EnvoyRule{Name: "health", Match: match{"path": "/healthz"}},
		admission.EnvoyRule{Name: "static", Match: match{"path": "/static/*"}},
		admission.EnvoyRule{Name: "any", Match: match{"path": "*"}},
		admission.EnvoyRule{Name: "late", Match: match{"path": "/late"}},
		admission.EnvoyRule{Name: "both", Match: match{"path": "/login", "ip": "*"}},
		admission.EnvoyRule{Name: "other", Match: match{"path": "*", "ip": "10.*"}},
		admission.EnvoyRule{Name: "nothing", Match: match{"empty": ""}},
	))
	for _, c := range []struct {
		want string
		d    []descriptor.Entry
	}{
		{"health", d("path", "/healthz")},
		{"static", d("path", "/static/a.css")},
		{"static", d("path", "/static/")},
		{"static", d("path", "/static")},
		{"any", d("path", "/statics")},
		{"any", d("path", "")},
		{"any", d("path", "/late")},
		{"both", d("path", "/login", "ip", "10.1.1.1")},
		{"both", d("ip", "10.1.1.1", "path", "/login")}, // in any order
		{"other", d("path", "/x", "ip", "10.1.1.1")},
		{"", d("path", "/x", "ip", "11.1.1.1")},
		{"nothing", d("empty", "")},
		{"", d("empty", "x")},
		{"", d("path", "/login", "ip", "10.1.1.1", "more", "x")}, // no more keys
		{"", d("ip", "10.1.1.1")},                                // no fewer
		{"", d("path", "/healthz", "path", "/healthz")},          // a key twice
		{"", d()},
	} {
		got := ""
		if r := rules.Match(c.d); r != nil {
			got = r.Name
		}
		if got != c.want {
			t.Errorf("%v is for rule %q, want %q", c.d, got, c.want)
		}
	}
}

func TestPathsFoldUnlessARuleUsesEntries(t *testing.T) {
	rules := descriptor.Compile(edge(
		admission.EnvoyRule{Name: "imported", Entries: []admission.EnvoyEntry{{Key: "path", Value: "/Export*"}}},
		admission.EnvoyRule{Name: "login", Match: match{"path": "/Login"}},
		admission.EnvoyRule{Name: "api", Match: match{"path": "/api/*"}},
		admission.EnvoyRule{Name: "other", Match: match{"url": "/login"}},
		admission.EnvoyRule{Name: "escaped", Match: match{"path": "/caf%C3%A9%2A"}},
	))
	for _, c := range []struct{ key, value, want string }{
		{"path", "/login", "login"},
		{"path", "/LOGIN/", "login"},
		{"path", "/login;a", "login"},
		{"path", "/API/Users/", "api//api/users"},
		{"path", "/Export/A", "imported//Export/A"},
		{"path", "/export/a", ""},
		{"url", "/LOGIN", ""},
		{"path", "/api/a%3AsignIn", "api//api/a:signin"},
		{"path", "/%4Cogin;%zz%2F", "login"},
		{"path", "/api%2Fa", ""},
		{"path", "/%256cogin", ""},
		{"path", "/CAF%c3%89*", "escaped"},
		{"path", "/caf%C3%A9s", ""},
		{"path", "/%45xport", ""},
	} {
		got := ""
		if r := rules.Match(d(c.key, c.value)); r != nil {
			got = r.Part(d(c.key, c.value), 1).Tenant
		}
		if got != c.want {
			t.Errorf("%s=%s is charged to %q, want %q", c.key, c.value, got, c.want)
		}
	}
}

func TestAnUnlimitedRuleMatchesOnlyItsOwnSpelling(t *testing.T) {
	rules := descriptor.Compile(&admission.PoolPolicy{Envoy: []admission.EnvoyRule{
		{Name: "health", Match: match{"path": "/healthz"}, Unlimited: true},
		{Name: "files", Match: match{"path": "/Users/*"}, Unlimited: true},
		{Name: "signup", Match: match{"path": "/users"}},
		{Name: "rest", Match: match{"path": "*"}},
	}})
	for path, want := range map[string]string{
		"/healthz": "health", "/HEALTHZ": "rest", "/healthz/": "rest", "/healthz;1": "rest",
		"/Users/A": "files", "/users/a": "rest", "/Users": "signup",
	} {
		for _, forwardAuth := range []bool{false, true} {
			if got := rules.Match([]descriptor.Entry{{Key: "path", Value: path, Path: forwardAuth}}).Name; got != want {
				t.Errorf("%s (forward auth: %t) is for rule %q, want %q", path, forwardAuth, got, want)
			}
		}
	}
}

func TestWhoseBuckets(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, c := range []struct {
		rule admission.EnvoyRule
		d    []descriptor.Entry
		want string
	}{
		{admission.EnvoyRule{Name: "login", Match: match{"path": "/login", "ip": "*"}}, d("path", "/login", "ip", "::1"), "login/::1"},
		{admission.EnvoyRule{Name: "page", Match: match{"path": "/*"}}, d("path", "/a/b"), "page//a/b"},
		{admission.EnvoyRule{Name: "two", Match: match{"a": "*", "b": "*"}}, d("b", "2", "a", "1"), "two/1/2"},
		{admission.EnvoyRule{Name: "all", Match: match{"a": "1"}}, d("a", "1"), "all"},
		{admission.EnvoyRule{Name: "user", Tenant: "{user}", Match: match{"user": "*"}}, d("user", "bob_1"), "bob_1"},
		{admission.EnvoyRule{Name: "key", Tenant: "acme", Match: match{"key": "s3cret"}}, d("key", "s3cret"), "acme"},
		{admission.EnvoyRule{Name: "site", Buckets: []string{"site"}, Match: match{"a": "*"}}, d("a", "1"), ""},
		{admission.EnvoyRule{Name: "site", Buckets: []string{"site"}, Tenant: "{a}", Match: match{"a": "*"}}, d("a", "1"), "1"},
		{admission.EnvoyRule{Name: "user", Tenant: "{user}", Match: match{"user": "*"}}, d("user", "Zoë"),
			"sha256:" + strings.Repeat("0", 32)},
	} {
		r := descriptor.Compile(edge(c.rule)).Match(c.d)
		if r == nil {
			t.Fatalf("%s does not match", c.rule.Name)
		}
		got := r.Part(c.d, 3)
		if strings.HasPrefix(c.want, "sha256:") {
			if !strings.HasPrefix(got.Tenant, "sha256:") || len(got.Tenant) != len(c.want) {
				t.Errorf("%s: tenant %q, want a hash", c.rule.Name, got.Tenant)
			}
		} else if got.Tenant != c.want || got.Tokens != 3 {
			t.Errorf("%s: tenant %q and %d tokens, want %q and 3", c.rule.Name, got.Tenant, got.Tokens, c.want)
		}
	}
	// No two descriptors of a rule share a tenant.
	two := descriptor.Compile(edge(admission.EnvoyRule{Name: "two", Match: match{"a": "*", "b": "*"}}))
	seen := map[string][]descriptor.Entry{}
	values := []string{"", "/", "x", "x/y", "y", long, long + "y", "ü", "sha256:", seenHash(two)}
	for _, a := range values {
		for _, b := range values {
			entries := d("a", a, "b", b)
			id := two.Match(entries).Part(entries, 1).Tenant
			if len(id) > 128 || seen[id] != nil {
				t.Errorf("%v and %v are both %q", entries, seen[id], id)
			}
			seen[id] = entries
		}
	}
}

// seenHash is what stands for a value with a slash, as somebody might send it.
func seenHash(rules *descriptor.Rules) string {
	entries := d("a", "/", "b", "x")
	id := rules.Match(entries).Part(entries, 1).Tenant
	return strings.TrimSuffix(strings.TrimPrefix(id, "two/"), "/x")
}

func TestKeepTenantNames(t *testing.T) {
	part := func(value string, keep bool) admission.TakePart {
		p := edge(admission.EnvoyRule{Name: "r", Match: match{"k": "*"}, Tenant: "{k}", Buckets: []string{"each", "key"}, KeepTenantNames: keep})
		p.Buckets = append(p.Buckets, admission.BucketPolicy{Name: "key", Scope: admission.ScopeKey})
		d := []descriptor.Entry{{Key: "k", Value: value}}
		return descriptor.Compile(p).Match(d).Part(d, 1)
	}
	for value, kept := range map[string]bool{
		"ann+api@example.com": true, "auth0|a=": true, "müller": true,
		"a b": false, "o'brien": false, "": false, "\xff": false, "sha256:0": false, strings.Repeat("a", 129): false,
	} {
		want := part(value, false)
		if !strings.HasPrefix(want.Tenant, "sha256:") {
			t.Errorf("%q is tenant %q without keep_tenant_names, want a hash", value, want.Tenant)
		}
		if kept {
			want.Tenant = value
		}
		if got := part(value, true); got.Tenant != want.Tenant || got.Key != want.Key {
			t.Errorf("%q: got %+v, want %+v", value, got, want)
		}
	}
}

func TestAKeptNameIsNeverAnothersHash(t *testing.T) {
	for _, template := range []string{"", "{k}", "user/{k}"} {
		rules := descriptor.Compile(edge(admission.EnvoyRule{Name: "r", Match: match{"k": "*"}, Tenant: template, KeepTenantNames: true}))
		tenant := func(value string) string { return rules.Match(d("k", value)).Part(d("k", value), 1).Tenant }
		for _, value := range []string{"", "a b", "sha256:0", strings.Repeat("a", 129)} {
			id := tenant(value)
			for i := range len(id) {
				if tenant(id[i:]) == id {
					t.Errorf("template %q: %q and %q are both %q", template, value, id[i:], id)
				}
			}
		}
	}
}

func TestPathsAreFoldedInValuesAndPatterns(t *testing.T) {
	rules := descriptor.Compile(edge(
		admission.EnvoyRule{Name: "root", Match: match{"p": "/"}},
		admission.EnvoyRule{Name: "login", Match: match{"p": "/Login/"}},
		admission.EnvoyRule{Name: "api", Match: match{"p": "/Api/*"}},
		admission.EnvoyRule{Name: "late", Match: match{"p": "/api/late"}},
		admission.EnvoyRule{Name: "chat", Entries: []admission.EnvoyEntry{{Key: "p", Value: "/m;v=1/*/Chat"}}},
	))
	for want, paths := range map[string][]string{
		"root":           {"/", "/;a"},
		"login":          {"/login", "/LOGIN", "/login/", "/login;a", "/;a/login;b/;c"},
		"api//api":       {"/api", "/API/", "/api;a"},
		"api//api/late":  {"/api/late", "/api;a/LATE/"},
		"chat//m/x/chat": {"/m/x/chat", "/M/X;a/chat/"},
		"":               {"/apix", "/login/a", "/m/chat"},
	} {
		for _, path := range paths {
			entries, got := []descriptor.Entry{{Key: "p", Value: path, Path: true}}, ""
			if r := rules.Match(entries); r != nil {
				got = r.Part(entries, 1).Tenant
			}
			if got != want {
				t.Errorf("%s is tenant %q, want %q", path, got, want)
			}
		}
	}
	for _, value := range []string{"/login", "/api/a", "/Api"} {
		if r := rules.Match(d("p", value)); r != nil {
			t.Errorf("Envoy's value %s matches rule %s", value, r.Name)
		}
	}
}
