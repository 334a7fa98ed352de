package proxy_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
)

const (
	withImage = `{"model": "big", "max_tokens": 1, "messages": [{"role": "user", "content": [{"type": "image_url", "image_url": {"url": "a.png"}}]}]}`
	// budgetBesideRate lacks only the budget's meter.
	budgetBesideRate = `buckets: [{name: r, scope: POOL, capacity: 30000, refill: 1, period: 59m, meter: input},
		{name: b, scope: TENANT, capacity: 9000000, window: MONTH, meter: `
)

func TestABudgetOnTheMeterOfACommonRateDoesNotStart(t *testing.T) {
	t.Parallel()
	const llm = "provider: openai"
	for _, c := range []struct{ budget, rate, settings, want string }{
		{"meter: input", "scope: POOL, meter: input", llm, `the budget "b" and the rate limit "r" share a meter`},
		{"meter: money", "scope: POOL, meter: money", llm, "meter to money.budget, and make callers that bypass the proxy send that meter too"},
		{"", "scope: POOL", llm, "meter to total.budget"},
		{"", "scope: KEY, key: host, all_tenants: true", llm + "\nkeys: [{name: host, header: X-Host}]", "meter to total.budget"},
		{"", "scope: POOL, categories: [big]", llm, "meter to total.budget"},
		{"", "scope: POOL, categories: [big]", llm + "\ncategories: [{category: small}]", ""},
		{"categories: [small]", "scope: POOL, categories: [big]", llm, ""},
		{"meter: input.budget", "scope: POOL, meter: input", llm, ""},
		{"meter: money", "scope: TENANT, meter: money", llm, ""},
		{"", "scope: POOL, charge: PERMIT", llm, ""},
		{"charge: PERMIT", "scope: POOL", llm, ""},
		{"", "scope: POOL", "", ""},
	} {
		r := newRig(t, `categories: {big: default, small: default}, buckets: [{name: b, scope: TENANT, capacity: 9, window: DAY, `+c.budget+`},
			{name: r, capacity: 9, refill: 9, period: 1m, `+c.rate+`}, {name: closed, scope: POOL, blocked: true, categories: [small]}]`, ok)
		ctx, stop := context.WithCancel(t.Context())
		err := proxy.Run(ctx, r.config("pool: p\ntenant: a\ntarget: "+r.target.URL+"\n"+c.settings), slog.New(slog.DiscardHandler), func(*proxy.Proxy) { stop() })
		stop()
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestOneTenantsImageDoesNotHoldUpAnother(t *testing.T) {
	t.Parallel()
	for meter, want := range map[string]int{"input": http.StatusBadRequest, "input.budget": http.StatusOK} {
		finish := make(chan struct{})
		r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
			if req.URL.RawQuery == "slow" {
				<-finish
			}
			generating(1)(w, req)
		}).start("max_wait: 0s\n" + readsUpTo200k)
		r.file("policy.yaml", "pools: [{name: p, "+budgetBesideRate+meter+"}]}]")
		if err := r.node.ApplyPolicyFile(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.eventually("the proxy has the new policy", func() bool {
			return strings.Contains(r.do(http.MethodGet, "/_admit/budget", "", "X-Tenant: a").body, `"b"`)
		})
		image := make(chan response, 1)
		go func() { image <- r.post("a", completions+"?slow", withImage) }()
		r.eventually("the image runs or is refused", func() bool { return r.calls.Load() > 0 || len(image) > 0 })
		text := map[int]string{http.StatusBadRequest: "meter to input.budget"}[want]
		r.want(r.post("b", completions, asking(1)), want, text)
		close(finish)
		r.want(<-image, want, text)
	}
}

// Without a listed limit, the image reserves 1,050,000 tokens.
func TestAnUnknownInputLimitDoesNotTakeTheRestOfACommonBudget(t *testing.T) {
	t.Parallel()
	const unlisted, listed = "provider: openai", "provider: openai\nprices: {big: {input: 0, output: 0, max_input_tokens: 128000}}"
	for _, c := range []struct {
		budget, settings string
		spent, want      int
	}{
		{"scope: POOL, capacity: 1000000", unlisted, 1, http.StatusBadRequest},
		{"scope: POOL, capacity: 2000000", unlisted, 1_000_000, http.StatusBadRequest},
		{"scope: POOL, capacity: 2000000", unlisted, 1, http.StatusOK},
		{"scope: POOL, capacity: 1000000", listed, 1, http.StatusOK},
		{"scope: TENANT, capacity: 1000000", unlisted, 1, http.StatusOK},
	} {
		finish := make(chan struct{})
		r := newRig(t, "buckets: [{name: b, window: MONTH, meter: total, "+c.budget+"}]", func(w http.ResponseWriter, req *http.Request) {
			tokens := 1
			switch req.URL.RawQuery {
			case "spend":
				tokens = c.spent
			case "slow":
				<-finish
			}
			generating(tokens)(w, req)
		}).start("max_wait: 0s\n" + c.settings)
		r.want(r.post("a", completions+"?spend", asking(1)), http.StatusOK, "")
		r.await(0, 0)
		image := make(chan response, 1)
		go func() { image <- r.post("a", completions+"?slow", withImage) }()
		r.eventually("the image runs or is refused", func() bool { return r.calls.Load() > 1 || len(image) > 0 })
		other := r.post("b", completions, asking(1))
		close(finish)
		r.want(other, http.StatusOK, "")
		r.want(<-image, c.want, map[int]string{http.StatusBadRequest: "max_input_tokens"}[c.want])
	}
}
