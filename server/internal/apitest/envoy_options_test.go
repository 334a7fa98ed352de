package apitest

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	ratelimitcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/raftstore"
)

const gatewayPolicy = `
pools:
- name: gateway
  buckets:
  - {name: budget, scope: KEY, key: descriptor, capacity: 1000, refill: 1000, period: 24h}
  - {name: two, scope: KEY, key: descriptor, capacity: 2, refill: 2, period: 1h}
  - {name: odd, scope: KEY, key: descriptor, capacity: 5, refill: 5, period: 15m}
  envoy:
    domain: ns/gateway/http
    descriptor_limits: true
    omit_headers: true
    rules:
    - {name: user, entries: [{key: user, value: "*"}], buckets: [budget], overdraw: true}
    - {name: refund, entries: [{key: path, value: "/orders/*/refund"}], buckets: [two]}
    - {name: files, entries: [{key: path, value: "*/files/*.pdf", shared: true}], buckets: [two]}
    - {name: paths, match: {path: "*"}, unlimited: true}
    - {name: twice, entries: [{key: h, value: post}, {key: h, value: login}], buckets: [two]}
    - {name: address, match: {remote_address: "*"}, buckets: [two], overdraw: true}
    - {name: partner, match: {partner: "*"}, buckets: [odd], replaces: [address]}
- name: small
  limits: {keys: 2}
  buckets:
  - {name: a, scope: KEY, key: descriptor, capacity: 1, refill: 1, period: 1m}
  - {name: b, scope: KEY, key: descriptor, capacity: 1, refill: 1, period: 1m}
  - {name: c, scope: KEY, key: descriptor, capacity: 1, refill: 1, period: 1m}
  envoy:
    rules:
    - {name: open, match: {open: "*"}, buckets: [a]}
    - {name: fixed, match: {generic_key: checkout}, buckets: [a]}
    - {name: strict, match: {strict: "*"}, buckets: [b], deny_when_full: true}
    - {name: watch, match: {watch: "*"}, buckets: [c], deny_when_full: true, shadow: true}
`

const gateway = "ns/gateway/http"

func applyYAML(t *testing.T, store *Store, text string) {
	t.Helper()
	_, core, err := policy.Load("policy", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	store.apply(raftstore.Request{Op: admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision}})
}

func startGateway(t *testing.T) *edge {
	store := NewStore()
	applyYAML(t, store, gatewayPolicy)
	h := start(t, store)
	return &edge{t, store, ratelimitv3.NewRateLimitServiceClient(h.Conn), h}
}

// passes sends a request n times and returns how often it was allowed.
func (e *edge) passes(n int, domain string, ds ...*rlDescriptor) (ok int) {
	e.Helper()
	for range n {
		if e.ask(domain, 0, ds...).GetOverallCode() == ratelimitv3.RateLimitResponse_OK {
			ok++
		}
	}
	return ok
}

func (e *edge) wantPasses(want, n int, domain string, ds ...*rlDescriptor) {
	e.Helper()
	if got := e.passes(n, domain, ds...); got != want {
		e.Errorf("%v: %d of %d passed, want %d", ds, got, n, want)
	}
}

func (e *edge) wantMetric(line string) {
	e.Helper()
	if got := scrape(e.T, e.h.Reg); !strings.Contains(got, line+"\n") {
		e.Errorf("no %s in\n%s", line, got)
	}
}

func TestEnvoyChargeAfterResponseOverdraws(t *testing.T) {
	e := startGateway(t)
	user := func(name string, n uint64) *rlDescriptor { return hits(entries("user", name), n) }
	served := 0
	for range 30 {
		if e.passes(1, gateway, user("ann", 0)) == 1 {
			served++
			e.ask(gateway, 0, user("ann", 600))
		}
	}
	if served != 2 {
		t.Errorf("served %d calls of 600 from a budget of 1000, want 2", served)
	}
	e.want(e.ask(gateway, 0, user("ann", 0)), "OVER_LIMIT | OVER_LIMIT user 1000/DAY 0 4h48m0s")
	e.want(e.ask(gateway, 0, back(user("ann", 300))), "OK | OK user 1000/DAY 100 21h36m0s")

	// Zero hits pass at exactly the limit.
	e.ask(gateway, 0, user("bob", 1000))
	e.wantPasses(1, 1, gateway, user("bob", 0))
	// The debt ends at one capacity, and another descriptor's denial does not cancel a charge.
	e.ask(gateway, 0, user("bob", math.MaxUint64), user("eve", 1000))
	e.wantPasses(0, 1, gateway, user("eve", 1))
	e.store.at = e.store.at.Add(24 * time.Hour)
	e.wantPasses(1, 1, gateway, user("bob", 0))

	// Denied plain requests are free, so a busy caller still gets the refill.
	e.wantPasses(2, 10, gateway, entries("remote_address", "::1"))
	e.store.at = e.store.at.Add(30 * time.Minute)
	e.wantPasses(1, 10, gateway, entries("remote_address", "::1"))
}

func TestEnvoyEntries(t *testing.T) {
	e := startGateway(t)
	e.wantPasses(2, 5, gateway, entries("path", "/orders/7/refund"))
	e.wantPasses(2, 5, gateway, entries("path", "/orders/8/9/refund"))
	e.wantPasses(5, 5, gateway, entries("path", "/orders/refund"))
	e.wantPasses(5, 5, gateway, entries("path", "/orders/7/refunds"))
	e.wantPasses(2, 5, gateway, entries("path", "/a/files/1.pdf"))
	e.wantPasses(0, 5, gateway, entries("path", "/files/2.pdf"))
	e.wantPasses(2, 5, gateway, entries("h", "post", "h", "login"))
	e.wantPasses(5, 5, gateway, entries("h", "login", "h", "post"))
	// Descriptors with one value add up.
	e.wantPasses(0, 1, gateway, entries("path", "/orders/1/refund"), hits(entries("path", "/orders/1/refund"), 2))
}

func TestEnvoyReplaces(t *testing.T) {
	e := startGateway(t)
	address, partner := entries("remote_address", "10.0.0.1"), entries("partner", "acme")
	e.want(e.ask(gateway, 0, address, partner), "OK | OK 0 | OK partner 5/15*MINUTE 4 3m0s")
	e.wantPasses(4, 10, gateway, address, partner)
	e.wantPasses(2, 10, gateway, address)
}

func TestEnvoyDescriptorLimit(t *testing.T) {
	e := startGateway(t)
	own := func(key, value string, n uint32) *rlDescriptor {
		d := entries(key, value)
		d.Limit = &ratelimitcommonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: n, Unit: typev3.RateLimitUnit_MINUTE}
		return d
	}
	e.want(e.ask(gateway, 0, own("user", "ann", 3)), "OK | OK descriptor:limit 3/MINUTE 2 20s")
	e.wantPasses(2, 10, gateway, own("user", "ann", 3))
	e.wantPasses(7, 10, gateway, own("no", "rule", 7))
	e.wantPasses(0, 2, gateway, own("user", "bob", 0))
	e.wantPasses(0, 2, gateway, hits(own("user", "bob", 0), 0))
	e.wantPasses(1, 1, gateway, hits(own("user", "eve", math.MaxUint32), math.MaxUint32))
	e.wantPasses(0, 1, gateway, hits(own("user", "max", 5), math.MaxUint64))
	e.store.at = e.store.at.Add(20 * time.Second)
	e.wantPasses(1, 10, gateway, own("user", "ann", 3))
	e.wantMetric("admit_envoy_overrides_ignored_total 0")

	noUnit := own("user", "ann", 3)
	noUnit.Limit.Unit = typev3.RateLimitUnit_UNKNOWN
	e.want(e.ask(gateway, 0, noUnit), "OK | OK user 1000/DAY 999 1m27s")
	e.wantMetric("admit_envoy_overrides_ignored_total 1")

	multiplied := own("user", "kim", 3)
	multiplied.Limit.UnitMultiplier = wrapperspb.UInt32(5)
	e.want(e.ask(gateway, 0, multiplied), "OK | OK descriptor:limit 3/MINUTE 2 20s")
	e.wantMetric("admit_envoy_overrides_ignored_total 2")
}

func TestEnvoyDomain(t *testing.T) {
	e := startGateway(t)
	user := entries("user", "ann")
	if got := headers(e.ask(gateway, 0, user)); got != "" {
		t.Errorf("got headers %s despite omit_headers", got)
	}
	e.wantMetric(`admit_envoy_descriptors_total{decision="ok",pool="gateway",rule="user"} 1`)
	for _, domain := range []string{"gateway", "typo"} { // a pool with envoy.domain does not serve its name
		_, err := e.ShouldRateLimit(Soon(t), &ratelimitv3.RateLimitRequest{Domain: domain, Descriptors: []*rlDescriptor{user}})
		if status.Code(err) != codes.NotFound || !strings.Contains(err.Error(), domain) {
			t.Errorf("%s: got %v, want NotFound", domain, err)
		}
	}
	e.wantMetric(`admit_envoy_unmatched_total{unknown="domain"} 2`)
	if log := strings.Join(e.h.Log.Lines(), "\n"); strings.Count(log, "no pool serves this Envoy domain") != 1 {
		t.Errorf("want one warning, got\n%s", log)
	}
}

func TestEnvoyDomainIsScopedByItsPool(t *testing.T) {
	g := startGuarded(t)
	applyYAML(t, g.store, `pools: [{name: email, envoy: {domain: a/email}}, {name: sms, envoy: {domain: a/sms}}]`)
	// The follower does not have this policy yet.
	for _, h := range []*harness{g.leader, g.follower} {
		for domain, want := range map[string]codes.Code{"a/sms": codes.OK, "a/email": codes.PermissionDenied, "a/b": codes.PermissionDenied} {
			req := &ratelimitv3.RateLimitRequest{Domain: domain, Descriptors: []*rlDescriptor{entries("k", "v")}}
			if _, err := ratelimitv3.NewRateLimitServiceClient(h.Conn).ShouldRateLimit(g.as("sms-only"), req); status.Code(err) != want {
				t.Errorf("%s: got %v, want %v", domain, err, want)
			}
		}
	}
}

func TestEnvoyAddressesAreNotTenants(t *testing.T) {
	const addresses = 110_000 // above limits.tenants, and all at one instant
	e := startGateway(t)
	ds := make([]*rlDescriptor, 100)
	for n := 0; n < addresses; {
		for i := range ds {
			ds[i] = entries("remote_address", fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255))
			n++
		}
		if e.passes(1, gateway, ds...) != 1 {
			t.Fatalf("denied after %d addresses", n)
		}
	}
	e.wantPasses(1, 5, gateway, ds[99])
}

func TestEnvoyFullTable(t *testing.T) {
	e := startGateway(t)
	for _, value := range []string{"1", "2", "3"} {
		e.wantPasses(3, 3, "small", entries("watch", value))
	}
	e.wantPasses(1, 3, "small", entries("open", "1"), entries("open", "2"))
	e.wantPasses(3, 3, "small", entries("open", "3"))
	e.wantPasses(1, 3, "small", entries("generic_key", "checkout"))
	e.wantMetric(`admit_envoy_table_full_total{pool="small",rule="open"} 3`)

	e.wantPasses(0, 1, "small", entries("strict", "1"), entries("strict", "2"), entries("strict", "3"))
	e.wantPasses(1, 3, "small", entries("strict", "1"), entries("strict", "2"))
	e.wantPasses(0, 3, "small", entries("strict", "3"))
	e.wantMetric(`admit_envoy_table_full_total{pool="small",rule="strict"} 3`)
	e.store.at = e.store.at.Add(time.Minute)
	e.wantPasses(1, 3, "small", entries("strict", "3"))
}

func TestAFullPoolIsNotTheCustomersFault(t *testing.T) {
	e := startGateway(t)
	applyYAML(t, e.store, `pools:
- name: edge
  limits: {tenants: 1}
  buckets:
  - {name: month, scope: TENANT, capacity: 5, refill: 5, period: 24h}
  - {name: address, scope: KEY, key: descriptor, capacity: 1, refill: 1, period: 24h}
  envoy:
    rules:
    - {name: customer, match: {customer: "*"}, tenant: "{customer}", buckets: [month]}
    - {name: strict, match: {strict: "*"}, tenant: "{strict}", buckets: [month, address], deny_when_full: true}
    - {name: address, match: {address: "*"}, buckets: [address]}`)
	e.wantPasses(1, 1, "edge", entries("customer", "old"), entries("address", "a"))

	api := e.h.server.HTTPAPI(nil, 1)
	w := Post(api, "/json", `{"domain": "edge", "descriptors": [{"entries": [{"key": "customer", "value": "new"}]}]}`)
	WantHTTP(t, w, http.StatusInternalServerError, "raise the pool's limits.tenants")
	// Not a 503, on which a gateway may fail open.
	WantHTTP(t, Post(api, "/forward-auth/edge/customer=value:new", "", "X-Forwarded-Method", "GET"), http.StatusInternalServerError, "is full")
	e.wantMetric(`admit_envoy_table_full_total{pool="edge",rule="customer"} 2`)

	e.wantPasses(1, 1, "edge", entries("customer", "old"))
	e.wantPasses(0, 1, "edge", entries("strict", "new"))
	e.wantPasses(0, 1, "edge", entries("customer", "new"), entries("address", "a"))
}

func TestEnvoyJSON(t *testing.T) {
	e := startGateway(t)
	const body = `{"domain": "small", "descriptors": [{"entries": [{"key": "open", "value": "1"}]}]}`
	curl := func(h http.Handler, body, origin string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/json", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Origin", origin)
		h.ServeHTTP(w, r)
		return w
	}
	api := e.h.server.HTTPAPI(nil, 1)
	WantHTTP(t, curl(api, body, ""), http.StatusOK, `"overallCode"`)
	WantHTTP(t, curl(api, body, ""), http.StatusTooManyRequests, `"OVER_LIMIT"`)
	WantHTTP(t, curl(api, "{", ""), http.StatusBadRequest, "not valid JSON")
	WantHTTP(t, curl(api, strings.Repeat(" ", MaxReceiveBytes+1), ""), http.StatusBadRequest, "at most")
	WantHTTP(t, curl(api, body, "http://example.com"), http.StatusUnsupportedMediaType, "")
	WantHTTP(t, curl(e.h.server.HTTPAPI(onlyToken("secret"), 1), body, ""), http.StatusUnauthorized, "UNAUTHENTICATED")
	WantHTTP(t, curl(e.h.server.HTTP(nil), body, ""), http.StatusNotFound, "read-only")
}

func TestEnvoyJSONOnAFollower(t *testing.T) {
	g := startGuarded(t)
	w := Post(g.follower.server.HTTPAPI(nil, 1), "/json", `{"domain": "sms", "descriptors": [{"entries": [{"key": "k"}]}]}`)
	WantHTTP(t, w, http.StatusOK, `"overallCode"`)
}

func TestEnvoyHealthName(t *testing.T) {
	e := startGateway(t)
	watch, err := grpc_health_v1.NewHealthClient(e.h.Conn).Watch(Soon(t), &grpc_health_v1.HealthCheckRequest{Service: "ratelimit"})
	for got := new(grpc_health_v1.HealthCheckResponse); got.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING; {
		if err != nil {
			t.Fatal(err)
		}
		got, err = watch.Recv()
	}
}

func TestEnvoyWarnsOfUnknownKeysOnceForEachPool(t *testing.T) {
	e := startEdge(t)
	e.ask("edge", 0, entries("remote_address", "a", "path", "/other")) // only the value is unknown
	for range 2 {
		e.ask("edge", 0, login("a"), entries("custmer", "private"))
		e.ask("watched", 0, entries("custmer", "private"))
	}
	log := strings.Join(e.h.Log.Lines(), "\n")
	if strings.Count(log, "no rule has the keys") != 2 || strings.Count(log, "custmer") != 2 || strings.Contains(log, "private") {
		t.Errorf("want two warnings with the key and without its value, got\n%s", log)
	}
}
