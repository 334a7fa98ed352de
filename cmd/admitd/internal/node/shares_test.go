package node

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The bucket does not refill within a test, so its level shows what was spent.
const leasable = `pools:
- name: api
  buckets:
  - {name: rate, scope: POOL, capacity: 10000, refill: 1, period: 24h, share: {max: 2000, on_loss: SAFE, safe: 3}}
`

var check = client.Work{Pool: "api", Tenant: "acme", RateOnly: true}

func dialShares(t *testing.T, n *Node, opts ...client.Option) *client.Client {
	c, err := client.Dial(n.GRPCAddr(), opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheMiddlewareGrantsInProcess(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, leasable))
	leasing, plain := dialShares(t, n, client.WithShares()), dialShares(t, n)
	defer plain.Close()
	state := func() (left int64, index uint64) {
		w := check
		w.ReportLimits = true
		d, err := plain.Acquire(soon(t), w)
		if err != nil {
			t.Fatal(err)
		}
		return d.Permit.Limits()[0].GetRemaining(), d.Shedding.GetLogIndex()
	}
	_, before := state()
	serve := middleware.HTTP(leasing, func(*http.Request) client.Work { return check })(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	const requests = 3000
	for i := range requests {
		w := httptest.NewRecorder()
		serve.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		left, _ := strconv.Atoi(w.Header().Get("RateLimit-Remaining"))
		if most := 10000 - 1 - (i + 1); w.Code != http.StatusOK || left > most || left < most-2000 {
			t.Fatalf("request %d: status %d, %d left of at most %d", i, w.Code, left, most)
		}
	}
	if err := leasing.Close(); err != nil {
		t.Fatal(err)
	}
	// A lease that is in flight at Close counts as spent.
	if left, after := state(); left > 10000-2-requests || left < 10000-2-requests-2000 || after-before > requests/20 {
		t.Errorf("%d requests left %d tokens, and took %d log entries", requests, left, after-before)
	}
}

func TestAClientWithSharesFollowsOnLoss(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, leasable))
	c := dialShares(t, n, client.WithShares(), client.WithRetryFor(time.Second))
	defer c.Close()
	source := func() admitv1.DecisionSource {
		d, _ := c.Acquire(soon(t), check)
		return d.Source
	}
	for i := 0; source() != admitv1.DecisionSource_DECISION_SOURCE_SHARE; i++ {
		if i == 1000 {
			t.Fatal("no grant came from a share")
		}
	}
	n.Stop()
	fallbacks := 0
	for s := source(); s != admitv1.DecisionSource_DECISION_SOURCE_UNSPECIFIED && fallbacks < 10; s = source() {
		if s == admitv1.DecisionSource_DECISION_SOURCE_FALLBACK {
			fallbacks++
		}
	}
	if fallbacks != 3 {
		t.Errorf("%d requests passed in the outage, want 3", fallbacks)
	}
}

func TestTakeSpendsLeasedTokensOnce(t *testing.T) {
	t.Parallel()
	n := startNode(t, withPolicy(t, leasable))
	c := dialShares(t, n, client.WithShares())
	defer c.Close()
	w, taken := check, 0
	w.Cost = 2
	for ; taken <= 10000 && c.Take(soon(t), w) == nil; taken += 2 {
	}
	if taken < 10000-2000 || taken > 10000 {
		t.Errorf("took %d of 10000 tokens", taken)
	}
	d, err := c.DryRun(soon(t), check)
	if entries := d.Shedding.GetLogIndex(); err != nil || entries > 500 {
		t.Errorf("%d log entries, %v", entries, err)
	}
}

// Only the cluster can recognize a repeated ID. Permit.Limits shows that a sidecar would have forwarded the request too.
func TestWorkWithItsOwnIDTakesNoLeasedTokens(t *testing.T) {
	t.Parallel()
	c := dialShares(t, startNode(t, withPolicy(t, leasable)), client.WithShares())
	defer c.Close()
	w := check
	w.Settle, w.ReleaseOptional = true, true
	for i := range 100 {
		w.RequestID = strconv.Itoa(i)
		d, err := c.Acquire(soon(t), w)
		if err != nil || d.Permit.Token == "" || d.Permit.Limits() == nil {
			t.Fatalf("request %d: got %+v and %v, want the cluster's grant", i, d, err)
		}
	}
}
