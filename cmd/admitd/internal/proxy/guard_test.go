package proxy_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func echoHeaders(w http.ResponseWriter, req *http.Request) { req.Header.Write(w) }

func keyLine(key, options string) string {
	return strings.TrimSpace(tokens.Line("caller", key)) + " " + options + "\n"
}

func TestKeysNameTenantsAndStayInTheProxy(t *testing.T) {
	t.Parallel()
	r := newRig(t, "categories: {otp: default}, buckets: [{name: calls, scope: TENANT, capacity: 100, one_shot: true}]", echoHeaders)
	keys := keyLine("secret-acme", "role=worker tenant=acme") + keyLine("secret-gateway", "role=dispatcher") +
		keyLine("secret-old", "role=worker tenant=acme expires=2020-01-01T00:00:00Z") + keyLine("secret-reader", "role=reader") +
		keyLine("secret-elsewhere", "role=worker tenant=acme pool=other") + keyLine("secret-otp", "role=worker tenant=acme category=otp")
	r.start("provider: anthropic" + anyPath + "\ncategory_header: X-Category\nkeys_file: " + r.file("keys", keys) + "\nprovider_key_file: " + r.file("provider.key", "sk-provider\n"))
	for _, c := range []struct {
		headers []string
		status  int
		text    string
	}{
		{[]string{"Authorization: Bearer secret-acme", "Cookie: secret-cookie"}, 200, "X-Api-Key: sk-provider"},
		{[]string{"X-Api-Key: secret-acme", "X-Tenant: acme"}, 200, "X-Api-Key: sk-provider"},
		{[]string{"Api-Key: secret-gateway", "X-Tenant: globex"}, 200, "X-Api-Key: sk-provider"},
		{[]string{"X-Api-Key: secret-acme", "X-Tenant: globex"}, 403, "permission_error"},
		{[]string{"X-Api-Key: secret-gateway"}, 400, "X-Tenant must name the tenant"},
		{[]string{"X-Api-Key: secret-reader", "X-Tenant: acme"}, 403, "role worker or dispatcher"},
		{[]string{"X-Api-Key: secret-elsewhere"}, 403, "this route"},
		{[]string{"X-Api-Key: secret-otp"}, 403, "category"},
		{[]string{"X-Api-Key: secret-old"}, 401, "authentication_error"},
		{[]string{"X-Api-Key: secret-typo", "X-Tenant: acme"}, 401, "authentication_error"},
		{[]string{"X-Tenant: acme"}, 401, "authentication_error"},
	} {
		got := r.do(http.MethodGet, "/v1/skills/s1", "", c.headers...)
		if r.want(got, c.status, c.text); strings.Contains(got.body, "secret-") {
			t.Errorf("a caller's secret came back: %s", got.body)
		}
	}
	r.want(r.do(http.MethodGet, "/v1/skills/s1", "", "X-Api-Key: secret-acme", "X-Category: typo"), 400, `no category \"typo\""`)
	r.want(r.do(http.MethodGet, "/v1/skills/s1", "", "X-Api-Key: secret-gateway", "X-Tenant: acme", "X-Category: typo"), 400, "valid categories: otp")
	r.wantUsed("acme", "", map[string]int64{"calls": 2})
	r.wantUsed("globex", "", map[string]int64{"calls": 1})

	r.file("provider.key", "sk-rotated")
	r.file("keys", keyLine("secret-new", "role=worker tenant=acme"))
	r.proxy.Reload()
	r.file("keys", "not a keys file")
	r.proxy.Reload()
	r.want(r.do(http.MethodGet, "/v1/skills/s1", "", "X-Api-Key: secret-new"), http.StatusOK, "sk-rotated")
	r.want(r.do(http.MethodGet, "/v1/skills/s1", "", "X-Api-Key: secret-acme"), http.StatusUnauthorized, "")

	r.target.Close()
	r.want(r.do(http.MethodGet, "/v1/skills/s1?key=secret-query", "", "X-Api-Key: secret-new"), http.StatusBadGateway, "")
	if log := r.log.String(); strings.Contains(log, "secret-") || strings.Contains(log, "sk-") || !strings.Contains(log, "keys_file") {
		t.Errorf("want the bad file and no key in the log:\n%s", log)
	}
}

func TestCredentialsPassOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", echoHeaders)
	r.startWith(fmt.Sprintf(`routes:
- {path: /plain, target: '%[1]s', pool: p, tenant: a}
- {path: /pass, target: '%[1]s', pool: p, tenant: a, pass_credentials: true}
- {path: /own, target: '%[1]s', pool: p, tenant: a, provider_key_file: '%[2]s', provider_key_header: X-Server-Token}
- {path: /bearer, target: '%[1]s', pool: p, tenant: a, provider_key_file: '%[2]s'}`, r.target.URL, r.file("key", "ours")))
	for path, want := range map[string]string{"/plain": "", "/pass": "Authorization: Bearer theirs", "/own": "X-Server-Token: ours", "/bearer": "Authorization: Bearer ours"} {
		got := r.do(http.MethodGet, path, "", "Authorization: Bearer theirs")
		if r.want(got, http.StatusOK, want); strings.Contains(got.body, "theirs") != (path == "/pass") {
			t.Errorf("%s: the target got %s", path, got.body)
		}
	}
}

func TestBadRequestsDoNotReachTheTarget(t *testing.T) {
	t.Parallel()
	r := newRig(t, "tenants: {unknown: REFUSE, overrides: [{id: a}]}", ok).start("allow_paths: [/v1/*]\nmax_body_bytes: 10000")
	for _, c := range []struct {
		got    response
		status int
		text   string
	}{
		{r.do("GET", "/v1/x", ""), 400, "X-Tenant must name the tenant"},
		{r.post("a b<c>", "/v1/x", ""), 400, "tenant: "},
		{r.post(strings.Repeat("a", 255), "/v1/x", ""), 400, "255 bytes"},
		{r.post("a", "/v1/x", "", "X-Tenant: b"), 400, "2 times"},
		{r.post("b", "/v1/x", ""), 403, "UNKNOWN_TENANT"},
		{r.post("a", "/admin", ""), 403, "allow_paths"},
		{r.post("a", "/v1/../admin", ""), 400, ".. segment"},
		{r.post("a", "/v1/%2e%2e%2fadmin", ""), 400, ".. segment"},
		{r.do("TRACE", "/v1/x", "", "X-Tenant: a"), 400, "UNSUPPORTED"},
		{r.post("a", "/v1/x", "", "Connection: Upgrade", "Upgrade: websocket"), 426, "UNSUPPORTED"},
		{r.post("a", "/v1/x", "", "Host: rebound.test"), 403, "loopback"},
		{r.post("a", "/v1/x", "", "Origin: https://page.test"), 403, "loopback"},
		{r.post("a", "/v1/x", strings.Repeat("x", 10001)), 413, "10000"},
	} {
		r.want(c.got, c.status, c.text)
	}
	if got := r.post("a", "/v1/x", "", "X-Big: "+strings.Repeat("x", 100<<10)); got.err == nil && got.status != 431 { // the connection may be reset
		t.Errorf("large headers got %d", got.status)
	}
	if n := r.calls.Load(); n != 0 {
		t.Errorf("%d calls reached the target", n)
	}
}

func TestABodyOfUnknownLength(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", func(w http.ResponseWriter, req *http.Request) {
		n, _ := io.Copy(io.Discard, req.Body)
		fmt.Fprint(w, n)
	}).start("max_body_bytes: 10000")
	for size, want := range map[int]int{0: 200, 4097: 200, 10000: 200, 10001: 413, 50000: 413} {
		req, _ := http.NewRequest(http.MethodPost, r.url, io.MultiReader(strings.NewReader(strings.Repeat("x", size))))
		req.Header.Set("X-Tenant", "a")
		resp, err := r.http.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != want || want == 200 && string(body) != fmt.Sprint(size) {
			t.Errorf("%d bytes: got %d %s", size, resp.StatusCode, body)
		}
	}
}

func TestOneTenantCannotFillTheProxy(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"max_waiting: 6", "max_requests: 6", "max_body_bytes: 1000\nmax_buffer_bytes: 6000"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			target, gate, _ := gated()
			r := newRig(t, "max_active: 1", target).start(limit)
			body, done := strings.Repeat("x", 999), make(chan response, 4)
			for i, tenant := range []string{"bulk", "bulk", "bulk", "shop"} {
				if tenant == "shop" {
					r.want(r.post("bulk", "/", body), http.StatusTooManyRequests, "QUEUE_FULL")
					name, _, _ := strings.Cut(limit[strings.LastIndex(limit, "max_"):], ":")
					r.want(r.monitoring("/metrics"), http.StatusOK, `limit_reached_total{limit="`+name+`"} 1`)
				}
				go func() { done <- r.post(tenant, "/slow", body) }()
				r.await(1, int64(i))
			}
			close(gate)
			for range 4 {
				r.want(<-done, http.StatusOK, "done")
			}
			r.want(r.post("bulk", "/", body), http.StatusOK, "done")
		})
	}
}

func TestTLSWithHTTP2(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", ok)
	if _, err := certs.Init(r.dir, []certs.Subject{{Name: "proxy"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	file := func(name string) string { return filepath.Join(r.dir, name) }
	r.start("tls_cert: " + file("proxy.crt") + "\ntls_key: " + file("proxy.key"))
	roots, err := client.LoadTLS(file("ca.crt"), "", "")
	if err != nil {
		t.Fatal(err)
	}
	r.url, r.http = "https://"+r.proxy.Addr(), &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots.RootCAs}, ForceAttemptHTTP2: true}}
	resp, err := r.open(context.Background(), http.MethodPost, "/", "body", "X-Tenant: a")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.ProtoMajor != 2 || string(body) != "done" {
		t.Errorf("got %s %q", resp.Proto, body)
	}
}

func TestAPausedTenantMakesNoFreeCalls(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", ok).start("provider: anthropic")
	if _, err := r.admit.Policy().Pause(t.Context(), &admitv1.PauseRequest{Pool: "p", Target: &admitv1.PauseRequest_Tenant{Tenant: "a"}}); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("a", "/v1/messages/count_tokens", "{}"), http.StatusTooManyRequests, "PAUSED")
	r.want(r.post("b", "/v1/messages/count_tokens", "{}"), http.StatusOK, "")
}
