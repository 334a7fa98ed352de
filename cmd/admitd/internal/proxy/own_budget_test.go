package proxy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/cmd/admitd/internal/oidc/oidctest"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/spend"
	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	budgetPath    = "/_admit/budget"
	callerBudgets = `usage: {by: [model, user]}, buckets: [
  {name: account, scope: POOL, money: 100, window: MONTH, meter: money},
  {name: team, scope: TENANT, money: 50, window: MONTH, meter: money, time_zone: Asia/Tokyo},
  {name: own, scope: KEY, key: user, money: 3, window: MONTH, meter: money, time_zone: Asia/Tokyo}]`
	// With these, a call of dearCall costs 1.50.
	callerSettings = "provider: openai\nmax_wait: 0s\nprices: {m: {input: 0, output: 150000}}\nkeys: [{name: user, caller: true}]\n"
	dearCall       = `{"model": "m", "max_tokens": 10, "user": "key:b"}`
)

func tenTokens(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, `{"usage": {"prompt_tokens": 1, "completion_tokens": 10}}`)
}

func (r *rig) complete(key string) response {
	return r.do(http.MethodPost, "/v1/chat/completions", dearCall, "Authorization: Bearer "+key, "X-User: key:b")
}

// wantBudgets waits for a report such as "own 3-1.5-0=1.5; spend 3/1.5": limit, spent, reserved and left, then the tenant's and the caller's money.
func (r *rig) wantBudgets(key, want string) (last []*spend.Report) {
	r.t.Helper()
	var got string
	for deadline := time.Now().Add(time.Minute); got != want; time.Sleep(5 * time.Millisecond) { // a release follows its response
		resp := r.do(http.MethodGet, budgetPath, "", "Api-Key: "+key)
		var body struct{ Pools []*spend.Report }
		if json.Unmarshal([]byte(resp.body), &body) != nil || resp.status != http.StatusOK || time.Now().After(deadline) {
			r.t.Fatalf("got %q, want %q, from %+v", got, want, resp)
		}
		got, last = "", body.Pools
		for _, p := range body.Pools {
			for _, b := range p.Budgets {
				got += fmt.Sprintf("%s %s-%s-%s=%s; ", b.Name, b.Limit, b.Spent, b.Reserved, b.Left)
			}
			if p.Spend != nil {
				got += fmt.Sprintf("spend %s/%s", p.Spend.Tenant.Money, p.Spend.Caller.Money)
			}
		}
	}
	return last
}

func TestEachCallerHasAndReadsItsOwnBudget(t *testing.T) {
	t.Parallel()
	issuer := oidctest.New(t, signingKey)
	r := newRig(t, callerBudgets, tenTokens)
	keys := namedKey("a", "a1", "tenant=acme") + namedKey("a", "a2", "tenant=acme") + namedKey("b", "b1", "tenant=acme") + namedKey("a", "other", "tenant=globex")
	r.start(callerSettings + oidcSettings(issuer) + "  tenant_claim: org\nkeys_file: " + r.file("keys", keys))
	r.wantBudgets("a1", "team 50-0-0=50; own 3-0-0=3; spend 0/0")

	r.want(r.complete("a1"), http.StatusOK, "")
	r.want(r.complete("a2"), http.StatusOK, "") // the rotated key
	budgets := r.wantBudgets("a1", "team 50-3-0=47; own 3-3-0=0; spend 3/3")[0].Budgets
	if team, own := budgets[0].ResetsAt, budgets[1].ResetsAt; team.IsZero() || !own.Equal(team) {
		t.Errorf("the KEY budget resets at %v, and the cluster's window ends at %v", own, team)
	}
	r.want(r.complete("a2"), http.StatusTooManyRequests, "insufficient_quota")
	r.wantBudgets("b1", "team 50-3-0=47; own 3-0-0=3; spend 3/0")
	r.wantBudgets("other", "team 50-0-0=50; own 3-0-0=3; spend 0/0")

	for i, user := range []string{"a", "key:a"} {
		token := issuer.Token(signingKey, oidctest.Claims{"org": "acme", "sub": user})
		r.want(r.complete(token), http.StatusOK, "")
		spent := 4.5 + 1.5*float64(i)
		r.wantBudgets(token, fmt.Sprintf("team 50-%v-0=%v; own 3-1.5-0=1.5; spend %[1]v/1.5", spent, 50-spent))
	}
	r.want(r.do(http.MethodGet, budgetPath, "", "X-Tenant: acme"), http.StatusUnauthorized, "")
	r.want(r.do(http.MethodGet, budgetPath, "", "Api-Key: other", "X-Tenant: acme"), http.StatusForbidden, "")
	if strings.Contains(r.log.String(), "this KEY bucket") {
		t.Errorf("the log has a false warning:\n%s", &r.log)
	}
}

func TestOneCallersBudgetCanBeRaised(t *testing.T) {
	t.Parallel()
	r := newRig(t, callerBudgets, tenTokens)
	r.start(callerSettings + "keys_file: " + r.file("keys", namedKey("a", "a1", "tenant=acme")+namedKey("b", "b1", "tenant=acme")))
	raised := &admitv1.Tenant{Id: "acme", Buckets: map[string]*admitv1.BucketOverride{"own/key:a": {Money: "6.00"}}}
	_, err := r.admit.Policy().UpdateTenant(t.Context(), &admitv1.UpdateTenantRequest{Pool: "p", Tenant: raised})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r.want(r.complete("a1"), http.StatusOK, "")
	}
	r.wantBudgets("a1", "team 50-4.5-0=45.5; own 6-4.5-0=1.5; spend 4.5/4.5")
	r.wantBudgets("b1", "team 50-4.5-0=45.5; own 3-0-0=3; spend 4.5/0")
}

func TestTheBudgetPathShowsOnlyWhatIsTheCallers(t *testing.T) {
	t.Parallel()
	r := newRig(t, `categories: {big: default}, buckets: [
  {name: trial, scope: TENANT, capacity: 9, one_shot: true},
  {name: own-big, scope: KEY, key: caller, capacity: 5, window: DAY, categories: [big]},
  {name: rate, scope: KEY, key: caller, capacity: 5, refill: 5, period: 1m},
  {name: named, scope: KEY, key: user, capacity: 5, window: DAY}]},
 {name: q, buckets: [{name: in-q, scope: TENANT, capacity: 7, window: DAY}]`, ok)
	keys := namedKey("a", "all", "tenant=acme") + namedKey("a", "only-q", "tenant=acme pool=q") + namedKey("a", "none", "tenant=acme pool=z")
	r.startWith(fmt.Sprintf(`keys_file: %s
routes:
- {path: /, target: '%[2]s', pool: p, keys: [{name: caller, caller: true}, {name: user, header: X-User}]}
- {path: /again, target: '%[2]s', pool: p, keys: [{name: caller, caller: true}, {name: user, header: X-User}]}
- {path: /z, target: '%[2]s', pool: q}`, r.file("keys", keys), r.target.URL))
	if got := r.do(http.MethodGet, budgetPath, "", "Api-Key: all", "X-User: u2"); strings.Contains(got.body, "named") {
		t.Errorf("a header chose whose budget to show: %s", got.body)
	}
	r.wantBudgets("only-q", "in-q 7-0-0=7; ")
	r.wantBudgets("all", "trial 9-0-0=9; own-big 5-0-0=5; in-q 7-0-0=7; ")
	r.want(r.do(http.MethodGet, budgetPath, "", "Api-Key: none"), http.StatusForbidden, "may not use any route")
	r.want(r.do(http.MethodPost, budgetPath, "", "Api-Key: all", "X-User: u"), http.StatusOK, "done")
	r.want(r.do(http.MethodGet, budgetPath+"/x", "", "Api-Key: all", "X-User: u"), http.StatusOK, "done")
}

func TestReadingABudgetCountsAsARequest(t *testing.T) {
	t.Parallel()
	target, gate, _ := gated()
	r := newRig(t, "max_active: 9", target).start("max_requests: 2")
	slow := r.later("a", "/slow")
	r.awaitCall()
	r.want(r.do(http.MethodGet, budgetPath, "", "X-Tenant: a"), http.StatusTooManyRequests, "QUEUE_FULL")
	close(gate)
	r.want(<-slow, http.StatusOK, "")
	r.eventually("there is room", func() bool { return r.do(http.MethodGet, budgetPath, "", "X-Tenant: a").status == http.StatusOK })
}

func TestBudgetsFromASecuredCluster(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	r := newRig(t, callerBudgets, func(w http.ResponseWriter, req *http.Request) {
		select {
		case <-gate:
		case <-t.Context().Done():
		}
		tenTokens(w, req)
	})
	if _, err := certs.Init(r.dir, []certs.Subject{{Name: "node-1"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	path, token, cfg := func(name string) string { return filepath.Join(r.dir, name) }, tokens.New(), config.DefaultConfig()
	cfg.Data, cfg.GRPCAddr, cfg.HTTPAddr, cfg.PolicyFile = path("secured"), "127.0.0.1:0", "127.0.0.1:0", path("policy.yaml")
	cfg.TLSCert, cfg.TLSKey, cfg.TokensFile = path("node-1.crt"), path("node-1.key"), r.file("tokens", keyLine(token, "role=dispatcher pool=p"))
	secured, err := node.Start(t.Context(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(secured.Stop)
	r.cluster = secured.GRPCAddr()
	r.start(callerSettings + "fail_open: true\nca_cert: " + path("ca.crt") + "\ntoken_file: " + r.file("token", token) +
		"\nkeys_file: " + r.file("keys", namedKey("a", "a1", "tenant=acme")))

	done := make(chan response, 1)
	go func() { done <- r.complete("a1") }()
	r.wantBudgets("a1", "team 50-0-1.5=48.5; own 3-0-1.5=1.5; spend 0/0")
	close(gate)
	r.want(<-done, http.StatusOK, "")
	r.wantBudgets("a1", "team 50-1.5-0=48.5; own 3-1.5-0=1.5; spend 1.5/1.5")

	secured.Stop()
	r.want(r.do(http.MethodGet, budgetPath, "", "Api-Key: a1"), http.StatusServiceUnavailable, "the admit cluster is unavailable")
}

func TestSpendingBeyondTwiceTheLimitIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, callerBudgets, generating(800))
	r.start(callerSettings + "keys_file: " + r.file("keys", namedKey("a", "a1", "tenant=acme")))
	r.want(r.complete("a1"), http.StatusOK, "")
	r.wantBudgets("a1", "team 50-120-0=0; own 3-120-0=0; spend 120/120")
	r.want(r.complete("a1"), http.StatusTooManyRequests, "; 120 of ")
}
