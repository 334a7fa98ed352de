package conformance

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// goQuotaPool refills too slowly to change a count during a test.
const goQuotaPool = `name: llm, max_active: 1, buckets: [
  {name: input, scope: POOL, capacity: 1000, refill: 1, period: 1h, meter: input},
  {name: output, scope: POOL, capacity: 100, refill: 1, period: 1h, meter: output},
  {name: per-user, scope: KEY, key: user, capacity: 2, refill: 1, period: 1h, charge: PERMIT}]`

func TestGoMetersThroughASidecar(t *testing.T) {
	t.Parallel()
	d := sidecarSocket(t)
	d.applyPolicy(t, goQuotaPool)
	c, err := client.Dial(d.addr, client.WithSession())
	check(t, err)
	defer c.Close()
	// do takes the pool's only slot, so it also shows that the last permit was released.
	do := func(costs client.Amounts, want map[string]int64, settle func(*client.Permit)) error {
		work := client.Work{Pool: "llm", Tenant: "acme", Costs: &costs, ReportLimits: true}
		return c.TryDo(t.Context(), work, func(_ context.Context, p *client.Permit) error {
			got := map[string]int64{}
			for _, l := range p.Limits() {
				got[l.GetBucket()] = l.GetRemaining()
			}
			if !maps.Equal(got, want) {
				t.Errorf("after costs %v: %v is left, want %v", costs, got, want)
			}
			settle(p)
			return nil
		})
	}

	check(t, do(client.Amounts{"input": 300, "output": 50}, map[string]int64{"input": 700, "output": 50}, func(p *client.Permit) {
		p.SetActualCosts(client.Amounts{"input": 100})
		p.SetObserved(client.Amounts{"output": 40})
	}))
	// A misspelt meter does not fail finished work.
	check(t, do(client.Amounts{"input": 0}, map[string]int64{"input": 900, "output": 39}, func(p *client.Permit) {
		p.SetActualCosts(client.Amounts{"inptu": 5})
	}))
	err = do(client.Amounts{"input": 0}, map[string]int64{"input": 900, "output": 38}, func(p *client.Permit) {
		p.SetActualCosts(client.Amounts{"input": -1})
	})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("a negative cost: got %v, want InvalidArgument", err)
	}

	_, err = c.Schedule(t.Context(), &admitv1.ScheduleRequest{Pool: "llm", Entries: []*admitv1.EntrySpec{
		{Tenant: "acme", Key: "job", Cost: new(int64(8)), Costs: map[string]int64{"input": 500}},
	}})
	check(t, err)
	ctx, stop := context.WithTimeout(t.Context(), hangLimit)
	defer stop()
	w := client.Worker{Client: c, Pool: "llm", Handler: func(_ context.Context, job *client.Claim) error {
		defer stop()
		job.SetActualCosts(client.Amounts{"input": job.Costs.Map()["input"] + job.Cost})
		return nil
	}}
	check(t, w.Run(ctx))
	check(t, do(client.Amounts{"input": 0, "output": 0}, map[string]int64{"input": 392, "output": 30}, func(p *client.Permit) {
		p.SetObserved(client.Amounts{"input": -7}) // clamped
	}))
}

func TestGoRateLimitHeaders(t *testing.T) {
	t.Parallel()
	d := singleNode(t)
	d.applyPolicy(t, goQuotaPool)
	for _, tc := range []struct {
		name, user       string
		input            int64
		opts             []middleware.Option
		status           int
		limit, remaining string
		reset            time.Duration
	}{
		{"the key has the smallest fraction", "u1", 10, nil, http.StatusOK, "2", "1", time.Hour},
		{"a shared bucket has the smallest fraction", "u2", 590, nil, http.StatusOK, "2", "1", time.Hour},
		{"last token", "u1", 0, nil, http.StatusOK, "2", "0", 2 * time.Hour},
		{"the key blocks", "u1", 0, nil, http.StatusTooManyRequests, "2", "0", time.Hour},
		{"a shared bucket blocks longer", "u1", 405, nil, http.StatusTooManyRequests, "2", "0", time.Hour},
		{"granted, headers off", "u3", 0, []middleware.Option{middleware.WithoutRateLimitHeaders()}, http.StatusOK, "", "", 0},
		{"denied, headers off", "u1", 0, []middleware.Option{middleware.WithoutRateLimitHeaders()}, http.StatusTooManyRequests, "", "", 0},
		{"empty key", "", 0, nil, http.StatusBadRequest, "", "", 0},
		{"key is not UTF-8", "\xff", 0, nil, http.StatusBadRequest, "", "", 0},
	} {
		resp := getLimited(d.admin, client.Work{
			Pool: "llm", Tenant: "acme", RateOnly: true, Costs: &client.Amounts{"input": tc.input}, Keys: &client.Keys{"user": tc.user},
		}, tc.opts...)
		h := resp.Header()
		seconds, _ := strconv.Atoi(h.Get("RateLimit-Reset"))
		if resp.Code != tc.status || h.Get("RateLimit-Limit") != tc.limit || h.Get("RateLimit-Remaining") != tc.remaining ||
			(time.Duration(seconds)*time.Second).Round(time.Hour) != tc.reset {
			t.Errorf("%s: got %d with %v", tc.name, resp.Code, h)
		}
	}
}

// With the cluster down, only a share or the fallback can grant.
func TestGoMiddlewareWithoutHeadersUsesTheShare(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, harness.Folder(t))
	deployment{node: node.Addr()}.applyPolicy(t,
		"name: api, buckets: [{name: rate, scope: POOL, capacity: 1000, refill: 1000, period: 1s, share: {max: 500, on_loss: OPEN}}]")
	c, err := client.Dial(harness.StartSidecar(t, harness.Folder(t), []string{node.Addr()}).Addr())
	check(t, err)
	defer c.Close()
	work := client.Work{Pool: "api", Tenant: "acme", RateOnly: true}
	harness.WaitFor(t, hangLimit, "a share", func() bool {
		d, err := c.Acquire(t.Context(), work)
		return err == nil && d.Source == admitv1.DecisionSource_DECISION_SOURCE_SHARE
	})

	if h := getLimited(c, work).Header(); h.Get("RateLimit-Limit") != "1000" {
		t.Errorf("with headers: got %v", h)
	}
	node.Kill()
	if resp := getLimited(c, work, middleware.WithoutRateLimitHeaders()); resp.Code != http.StatusOK {
		t.Errorf("without headers: got %d", resp.Code)
	}
}

func getLimited(c *client.Client, work client.Work, opts ...middleware.Option) *httptest.ResponseRecorder {
	resp := httptest.NewRecorder()
	limit := middleware.HTTP(c, func(*http.Request) client.Work { return work }, opts...)
	limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(resp, httptest.NewRequest(http.MethodGet, "/", nil))
	return resp
}
