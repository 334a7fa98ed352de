package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const gatewayPolicy = `pools:
- name: edge
  buckets:
  - {name: site, scope: POOL, capacity: 10000, refill: 1000, period: 24h, share: {max: 2000}}
  - {name: rate, scope: TENANT, capacity: 1000, refill: 500, period: 24h, share: {max: 500}}
  - {name: trial, scope: TENANT, capacity: 1, one_shot: true}
  envoy:
    rules:
    - {name: site, match: {route: site}, buckets: [site]}
    - {name: rate, match: {route: rate}, tenant: acme, buckets: [site, rate]}
    - {name: trial, match: {trial: "*"}, buckets: [site, trial]}
    - {name: watch, match: {route: watch}, buckets: [trial], shadow: true}
    - {name: login, match: {path: /Login, user: "*"}, tenant: "{user}", buckets: [trial]}
`

func askAsGateway(n *Node, descriptors string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost/forward-auth/edge/"+descriptors, nil)
	r.Header.Set("X-Forwarded-Method", "GET")
	n.serveForwardAuth(w, r)
	return w
}

func TestForwardAuthResponses(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, gatewayPolicy))
	for _, c := range []struct {
		descriptors string
		status      int
		policy      string
	}{
		{"route=value:site", 200, `"site";q=10000;w=864000`},
		{"trial=value:a/trial=header:X-Missing", 400, ""},
		{"trial=value:a/trial=value:b", 200, `"trial";q=1`},
		{"trial=value:a", 429, `"trial";q=1`},
		{"route=value:watch", 200, ""},
		{"route=value:watch", 200, ""},
		{"route=value:other", 200, ""},
		{"route=typo", 500, ""},
	} {
		w := askAsGateway(n, c.descriptors)
		if h := w.Header(); w.Code != c.status || h.Get("RateLimit-Policy") != c.policy || h.Get("Retry-After") != "" {
			t.Errorf("%s: got %d %v %s, want %d with policy %s", c.descriptors, w.Code, h, w.Body, c.status, c.policy)
		}
	}
	_, metrics := sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+"/metrics", "")
	for _, want := range []string{
		`admit_http_calls_total{call="ForwardAuth",grpc_code="OK"} 6`, `admit_envoy_descriptors_total{decision="over_limit",pool="edge",rule="trial"} 1`,
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestForwardAuthNamesKeysThatNoRuleHas(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, gatewayPolicy))
	w := askAsGateway(n, "trial=value:a/ruote=value:site")
	if body := w.Body.String(); w.Code != 500 || !strings.Contains(body, `"ruote"`) || !strings.Contains(body, "path,user / route / trial") {
		t.Errorf("a misspelt key: got %d %s", w.Code, body)
	}
	if w := askAsGateway(n, "trial=value:a"); w.Code != 200 {
		t.Errorf("the failed request was charged: got %d", w.Code)
	}
	code, body := sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+"/forward-auth/egde/trial=value:a", "", "X-Forwarded-Method: GET")
	if code != 500 || !strings.Contains(body, `"egde"`) {
		t.Errorf("a misspelt domain: got %d %s", code, body)
	}
}

func TestForwardAuthFoldsOnlyPaths(t *testing.T) {
	t.Parallel()
	url := "http://" + startNode(t, withPolicy(t, gatewayPolicy)).HTTPAddr() + "/forward-auth/edge/user=value:ann,path="
	for _, c := range []struct {
		source, path string
		want         int
	}{{"path", "/login", 200}, {"path", "/LOGIN/", 429}, {"path", "/login;a", 429}, {"header", "/login", 200}, {"header", "/Login", 429}} {
		if got, body := sendHTTP(t, http.DefaultClient, url+c.source+":X-Uri", "", "X-Forwarded-Method: GET", "X-Uri: "+c.path); got != c.want {
			t.Errorf("%+v: got %d %s", c, got, body)
		}
	}
}

func TestForwardAuthPolicyIsTheSameFromLeasedTokens(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, gatewayPolicy))
	for i := range 200 {
		w := askAsGateway(n, "route=value:rate")
		if got := w.Header().Get("RateLimit-Policy"); got != `"rate";q=1000;w=172800` {
			t.Fatalf("request %d: got %d with policy %s", i, w.Code, got)
		}
	}
	_, metrics := sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+"/metrics", "")
	if strings.Contains(metrics, "admit_envoy_share_grants_total 0") {
		t.Error("no request was granted from leased tokens")
	}
}

func TestForwardAuthWithoutAuthenticationRefusesBrowsers(t *testing.T) {
	t.Parallel()
	url := "http://" + startNode(t, withPolicy(t, gatewayPolicy)).HTTPAddr() + "/forward-auth/edge/route=value:site"
	for headers, want := range map[string]int{
		"X-Forwarded-Method: GET":              200,
		"Accept: image/png":                    500,
		"X-Forwarded-Method: GET|Host: a.test": 403,
	} {
		got, text := sendHTTP(t, http.DefaultClient, url, "", strings.Split(headers, "|")...)
		if got != want {
			t.Errorf("%s: got %d %s, want %d", headers, got, text, want)
		}
	}
}
