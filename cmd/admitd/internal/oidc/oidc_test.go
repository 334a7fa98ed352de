package oidc

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/goleak"

	"github.com/admitd/admit/cmd/admitd/internal/oidc/oidctest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	first, second = oidctest.NewKey("first"), oidctest.NewKey("second")
	quick         = timing{pause: 10 * time.Millisecond, maxAge: time.Hour, timeout: time.Minute}
)

func start(t *testing.T, issuer *oidctest.Issuer, timing timing, cfg Config) *Verifier {
	cfg.Issuer, cfg.Audience = issuer.URL, oidctest.Audience
	if cfg.UserClaim == "" {
		cfg.UserClaim = "sub"
	}
	v := newVerifier(cfg, newKeyCache(cfg.keySource(), slog.New(slog.NewTextHandler(t.Output(), nil))))
	v.timing = timing
	var running sync.WaitGroup
	running.Go(func() { v.run(t.Context()) })
	t.Cleanup(running.Wait)
	return v
}

func result(t *testing.T, v *Verifier, token string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	id, err := v.Verify(ctx, token)
	if ctx.Err() != nil {
		return "no result"
	} else if err != nil {
		return err.Error()
	}
	return fmt.Sprint("valid ", id)
}

func want(t *testing.T, v *Verifier, token, text string) {
	t.Helper()
	if got := result(t, v, token); !strings.Contains(got, text) || strings.Contains(got, token) {
		t.Errorf("got %q, want %q", got, text)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("waited in vain until " + what)
		}
	}
}

const valid, unavailable = "valid {u1", "keys are unavailable"

func TestInvalidTokens(t *testing.T) {
	private, _ := rsa.GenerateKey(rand.Reader, 2048)
	rs256 := jose.JSONWebKey{Key: private, KeyID: "rsa", Algorithm: "RS256"}
	issuer := oidctest.New(t, first, rs256)
	v := start(t, issuer, quick, Config{})
	with := func(claim string, value any) string { return issuer.Token(first, oidctest.Claims{claim: value}) }
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(with("sub", "u1"), ".")[1] + "."
	unnamed := first
	unnamed.KeyID = ""
	for _, c := range [][2]string{
		{issuer.Token(rs256, nil), valid},
		{issuer.Token(unnamed, nil), valid},
		{with("aud", []string{"other", oidctest.Audience}), valid},
		{with("aud", "other"), `expected audience "admit" got ["other"]`},
		{with("aud", nil), "expected audience"},
		{with("exp", time.Now().Unix()-2), "the token expired at"},
		{with("exp", nil), "no claim exp"},
		{with("nbf", time.Now().Unix()+600), "not before"},
		{with("iss", issuer.URL+"/other"), "different provider"},
		{issuer.Token(oidctest.NewKey("first"), nil), "failed to verify signature"},
		{issuer.Token(second, nil), `the key "second", which the issuer does not list`},
		{issuer.Token(jose.JSONWebKey{Key: make([]byte, 32), KeyID: "first", Algorithm: "HS256"}, nil), "not a JWT that is signed"},
		{unsigned, "not a JWT that is signed"},
	} {
		want(t, v, c[0], c[1])
	}
}

func TestClaims(t *testing.T) {
	issuer := oidctest.New(t, first)
	type claims = oidctest.Claims
	required := Config{Require: map[string][]string{"org": {"acme", "9007199254740992"}, "staff": {"true"}}}
	mapped := Config{TenantClaim: "groups", Tenants: []TenantRule{{"Web Team", "web"}, {"Ads", "ads"}}}
	fallback := Config{UserClaim: "email", FallbackUserClaim: "sub"}
	unverified := claims{"email": "a@example.com", "email_verified": "false"}
	for _, c := range []struct {
		cfg    Config
		claims claims
		want   string
	}{
		{Config{TenantClaim: "org"}, claims{"org": "acme"}, "{u1 [acme]}"},
		{Config{TenantClaim: "groups"}, claims{"groups": []any{"b", "a", "", 1, "b"}}, "{u1 [a b]}"},
		{Config{TenantClaim: "realm.roles"}, claims{"realm": claims{"roles": []string{"a"}}}, "{u1 [a]}"},
		{Config{TenantClaim: "https://example.com/org"}, claims{"https://example.com/org": "a"}, "{u1 [a]}"},
		{Config{TenantClaim: "groups"}, claims{"groups": []string{}}, `claim "groups" must`},
		{Config{TenantClaim: "groups"}, nil, `claim "groups" must`},
		{Config{TenantClaim: "kubernetes.io.namespace"}, claims{"kubernetes": claims{}, "kubernetes.io": claims{"namespace": "a"}}, "{u1 [a]}"},
		{required, claims{"org": []string{"other", "acme"}, "staff": true}, valid},
		{required, claims{"org": int64(9007199254740992), "staff": "true"}, valid},
		{required, claims{"org": int64(9007199254740993), "staff": true}, `claim "org" must`},
		{required, claims{"org": "acme-2", "staff": true}, `claim "org" must`},
		{required, claims{"org": "acme"}, `claim "staff" must`},
		{mapped, claims{"groups": []string{"Ads", "Everyone", "Web Team"}}, "{u1 [web]}"},
		{mapped, claims{"groups": []string{"Everyone", "web"}}, `claim "groups" must`},
		{fallback, nil, valid},
		{fallback, claims{"email": "a@example.com"}, "{a@example.com []}"},
		{fallback, unverified, "email_verified"},
		{Config{Require: map[string][]string{"email": {"a@example.com"}}}, unverified, "email_verified"},
		{Config{TenantClaim: "email", Tenants: []TenantRule{{"a@example.com", "a"}}}, unverified, "email_verified"},
		{Config{}, claims{"sub": ""}, `claim "sub" must`},
		{Config{UserClaim: "email"}, claims{"email": "a@example.com"}, "{a@example.com []}"},
		{Config{UserClaim: "email"}, claims{"email": "a@example.com", "email_verified": false}, `"email_verified" must be true`},
	} {
		want(t, start(t, issuer, quick, c.cfg), issuer.Token(first, c.claims), c.want)
	}
}

func TestANewKeyWorksAtItsFirstToken(t *testing.T) {
	issuer := oidctest.New(t, first)
	v := start(t, issuer, timing{pause: 200 * time.Millisecond, maxAge: time.Hour, timeout: time.Minute}, Config{})
	want(t, v, issuer.Token(first, nil), valid)
	issuer.List(second) // during the pause
	want(t, v, issuer.Token(second, nil), valid)
	want(t, v, issuer.Token(first, nil), "does not list")
}

func TestAWithdrawnKeyStopsWorking(t *testing.T) {
	issuer := oidctest.New(t, first, second)
	v, token := start(t, issuer, timing{pause: time.Millisecond, maxAge: 20 * time.Millisecond, timeout: time.Minute}, Config{}), issuer.Token(first, nil)
	want(t, v, token, valid)
	issuer.List(second)
	eventually(t, "the key is refused", func() bool { return strings.Contains(result(t, v, token), "does not list") })
}

func TestOutages(t *testing.T) {
	for name, failure := range map[string]http.HandlerFunc{
		"down":    oidctest.Down,
		"hung":    func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() },
		"no keys": func(w http.ResponseWriter, req *http.Request) { discovery(w, req, "http://"+req.Host) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			issuer := oidctest.New(t, first)
			issuer.Fail(failure)
			v := start(t, issuer, timing{pause: quick.pause, maxAge: time.Hour, timeout: 500 * time.Millisecond}, Config{})
			old, rotated := issuer.Token(first, nil), issuer.Token(second, nil)
			want(t, v, old, unavailable)
			want(t, v, issuer.Token(first, oidctest.Claims{"exp": 1}), "expired")

			issuer.Fail(nil)
			eventually(t, "the keys are fetched", func() bool { return strings.HasPrefix(result(t, v, old), valid) })
			issuer.Fail(failure)
			want(t, v, rotated, unavailable)
			want(t, v, old, valid)
		})
	}
}

func discovery(w http.ResponseWriter, req *http.Request, keysURL string) {
	fmt.Fprintf(w, `{"issuer": "http://%s", "jwks_uri": %q}`, req.Host, keysURL)
}

func TestUnknownKeysNeitherReachTheIssuerNorDelayOthers(t *testing.T) {
	issuer := oidctest.New(t, first)
	v := start(t, issuer, timing{pause: time.Hour, maxAge: time.Hour, timeout: time.Minute}, Config{})
	known, unknown := issuer.Token(first, nil), issuer.Token(second, nil)
	want(t, v, known, valid)
	var waiting sync.WaitGroup
	t.Cleanup(waiting.Wait)
	for range maxWaiting {
		waiting.Go(func() {
			if _, err := v.Verify(t.Context(), unknown); !errors.Is(err, ErrUnavailable) {
				t.Error(err)
			}
		})
	}
	eventually(t, "all wait", func() bool { return len(v.waiting) == maxWaiting })
	want(t, v, unknown, unavailable)
	want(t, v, known, valid)
	if n := issuer.Requests.Load(); n != 2 {
		t.Errorf("the issuer got %d requests, want the 2 of one fetch", n)
	}
}

func TestFetchesAreGuarded(t *testing.T) {
	issuer := oidctest.New(t, first)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, issuer.URL, nil)
	if _, err := (guardedTransport{}).RoundTrip(req); err == nil {
		t.Error("an https issuer could name a plaintext URL")
	}
	issuer.Fail(func(w http.ResponseWriter, req *http.Request) {
		discovery(w, req, strings.Repeat("x", maxDocumentBytes))
	})
	if _, err := fetchKeys(t.Context(), keySource{issuer: issuer.URL}); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("a large document gave %.200v", err)
	}
}
