package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const (
	acquireRoute = "/api/admit.v1.AdmissionService/Acquire"
	healthRoute  = "/api/admit.v1.StatusService/QueueHealth"
	nextDueRoute = "/api/admit.v1.AdmissionService/NextDue"
	acquireBody  = `{"pool": "email", "tenant": "acme"}`
)

// sendHTTP sends a POST, or a GET if body is empty. Headers have the form "Name: value".
func sendHTTP(t *testing.T, client *http.Client, url, body string, headers ...string) (int, string) {
	t.Helper()
	req := httptest.NewRequestWithContext(soon(t), http.MethodPost, url, strings.NewReader(body))
	req.RequestURI, req.Close = "", true
	if body == "" {
		req.Method, req.Body = http.MethodGet, nil
	}
	req.Header.Set("Content-Type", "application/json; charset=UTF-8")
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		req.Header.Set(name, value)
	}
	req.Host = req.Header.Get("Host")
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Error(err)
	}
	return resp.StatusCode, string(text)
}

func TestHTTPChecksHostAndOrigin(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.HTTPAllowedHosts, cfg.HTTPReadOnly = []string{"ui.example"}, new(false)
	base := "http://" + startNode(t, cfg).HTTPAddr()
	for headers, want := range map[string]int{
		"Origin: " + base:                    200,
		"Host: LOCALHOST:8080":               200,
		"Host: [::1]:8080":                   200,
		"Origin: http://ui.example:8080":     200,
		"Host: ui.example":                   200,
		"Host: 192.0.2.1":                    200,
		"Origin: http://other.example":       403,
		"Origin: http://127.0.0.1:1":         403,
		"Origin: null":                       403,
		"Sec-Fetch-Site: cross-site":         403,
		"Host: localhost.example":            403,
		"Host: a.test|Origin: http://a.test": 403,
	} {
		check := func(route, body string, want int) {
			if got, text := sendHTTP(t, http.DefaultClient, base+route, body, strings.Split(headers, "|")...); got != want {
				t.Errorf("%s with %s: got %d %s, want %d", route, headers, got, text, want)
			}
		}
		check(healthRoute, "{}", want)
		check(acquireRoute, acquireBody, want)
		check("/json", `{"domain": "email", "descriptors": [{"entries": [{"key": "k"}]}]}`, want)
		for _, route := range []string{"/", "/healthz", "/readyz", "/metrics"} {
			check(route, "", http.StatusOK)
		}
	}
}

func TestAdministrativeCallsOverHTTPNeedTheAdminToken(t *testing.T) {
	t.Parallel()
	for _, mesh := range []bool{false, true} {
		cfg := testConfig(t)
		cfg.InsecurePlaintext, cfg.HTTPReadOnly = mesh, new(false)
		n := startNode(t, cfg)
		for token, admin := range map[string]int{"": 401, "wrong": 401, n.AdminToken().Secret: 200} {
			send := func(route, body string) (int, string) {
				return sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+route, body, "Authorization: Bearer "+token)
			}
			for _, c := range []struct {
				route, body string
				want        int
			}{
				{healthRoute, "{}", 200},
				{acquireRoute, acquireBody, 200},
				{"/metrics", "", 200},
				{"/api/admit.v1.PolicyService/GetPool", `{"pool": "email"}`, 200},
				{"/api/admit.v1.PolicyService/GetPool", `{"pool": "email", "with_secret": true}`, admin},
				{"/api/admit.v1.PolicyService/Resume", acquireBody, admin},
			} {
				if got, text := send(c.route, c.body); got != c.want || (got == 401 && !strings.Contains(text, "admin.token")) {
					t.Errorf("%s with token %q: got %d %s, want %d", c.route, token, got, text, c.want)
				}
			}
			_, text := send("/api/permissions", "{}")
			if strings.Contains(text, "/UpdateTenant") != (admin == 200) || strings.Contains(text, "needs_admin_token") != (admin == 401) {
				t.Errorf("permissions with token %q: got %s", token, text)
			}
		}
	}
}

func TestWritesOverHTTPNeedTheAdminToken(t *testing.T) {
	t.Parallel()
	for _, mesh := range []bool{false, true} {
		cfg := testConfig(t)
		cfg.InsecurePlaintext, cfg.HTTPAllowedHosts = mesh, []string{"ui.example"}
		n := startNode(t, cfg)
		base := "http://" + n.HTTPAddr()
		for _, sign := range []string{"Accept: */*", "Host: localhost", "Host: ui.example", "Origin: https://ui.example"} {
			for _, c := range []struct {
				route, body, token string
				want               int
			}{
				{healthRoute, "{}", "", 200},
				{"/api/admit.v1.PolicyService/GetPool", `{"pool": "email"}`, "", 200},
				{acquireRoute, acquireBody, "", 401},
				{nextDueRoute, `{"pool": "email"}`, "", 401},
				{nextDueRoute, `{"pool": "email"}`, "wrong", 401},
				{nextDueRoute, `{"pool": "email"}`, n.AdminToken().Secret, 200},
				{"/json", `{"domain": "email", "descriptors": [{"entries": [{"key": "k"}]}]}`, "", 401},
			} {
				got, text := sendHTTP(t, http.DefaultClient, base+c.route, c.body, sign, "Authorization: Bearer "+c.token)
				if got != c.want || (got != 200 && !strings.Contains(text, "http_read_only: false")) {
					t.Errorf("%s with %s and token %q: got %d %s, want %d", c.route, sign, c.token, got, text, c.want)
				}
			}
			_, text := sendHTTP(t, http.DefaultClient, base+"/api/permissions", "{}", sign)
			if strings.Contains(text, "/NextDue") || !strings.Contains(text, "/QueueHealth") {
				t.Errorf("permissions with %s: got %s", sign, text)
			}
		}
		got, text := sendHTTP(t, http.DefaultClient, base+"/forward-auth/email/k=value:v", "", "X-Forwarded-Method: GET")
		if got != 500 || !strings.Contains(text, "http_read_only: false") {
			t.Errorf("forward auth: got %d %s", got, text)
		}
	}
}

func TestHTTPReadOnly(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.HTTPReadOnly = new(true)
	base := "http://" + startNode(t, cfg).HTTPAddr()
	for route, want := range map[string]int{healthRoute: 200, nextDueRoute: 404} {
		if got, text := sendHTTP(t, http.DefaultClient, base+route, `{"pool": "email"}`); got != want {
			t.Errorf("%s: got %d %s, want %d", route, got, text, want)
		}
	}
}

func TestHTTPPollOutlastsListenerTimeouts(t *testing.T) {
	t.Parallel()
	n := startNode(t, testConfig(t))
	srv := httptest.NewUnstartedServer(http.StripPrefix("/api", n.api.Load()))
	srv.Config.ReadTimeout, srv.Config.WriteTimeout = time.Second, time.Second
	srv.Start()
	defer srv.Close()
	if got, text := sendHTTP(t, srv.Client(), srv.URL+nextDueRoute, `{"pool": "email", "max_wait": "1.5s"}`, "Authorization: Bearer "+n.AdminToken().Secret); got != 200 {
		t.Errorf("got %d %s", got, text)
	}
}

func TestHTTPWritesOnEveryNode(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.caller(t, "")}}
	for _, n := range c.start(t) {
		base := "https://" + n.HTTPAddr()
		if got, text := sendHTTP(t, client, base+acquireRoute, acquireBody); got != 401 {
			t.Errorf("without a token: got %d %s", got, text)
		}
		key := n.store.NodeID()
		for _, step := range []struct{ route, body, want string }{
			{acquireRoute, `{"pool": "none", "tenant": "acme"}`, "POOL_NOT_FOUND"},
			{"/api/admit.v1.DueWorkService/Schedule", `{"pool": "email", "entries": [{"tenant": "acme", "due_in": "0.2s", "key": "` + key + `"}]}`, "STATUS_SCHEDULED"},
			{nextDueRoute, `{"pool": "email", "max_wait": "60s"}`, key},
		} {
			got, text := sendHTTP(t, client, base+step.route, step.body, "Authorization: Bearer "+c.token, "Host: lb.example", "Via: 1.1 lb")
			if !strings.Contains(text, step.want) {
				t.Errorf("%s: got %d %s, want %s", step.route, got, text, step.want)
			}
		}
	}
}
