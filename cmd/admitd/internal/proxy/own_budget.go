package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/spend"
	"github.com/admitd/admit/internal/saturation"
)

// This file serves a caller its own budgets and spend.

const (
	budgetPath = "/_admit/budget"
	// maxBudgetReads limits concurrent budget requests. It is small because a node builds few reports at a time, so
	// one tenant's backlog would delay the others.
	maxBudgetReads = 32
)

type budgetResponse struct {
	Tenant string          `json:"tenant"`
	Caller string          `json:"caller,omitempty"`
	Pools  []*spend.Report `json:"pools"`
}

func asksForBudget(req *http.Request) bool {
	return req.Method == http.MethodGet && req.URL.Path == budgetPath
}

func (h *handler) serveBudget(w http.ResponseWriter, c *call) *refusal {
	routes, refused := h.identifyOnAnyRoute(c)
	if refused != nil {
		return refused
	}
	c.personal = slices.ContainsFunc(routes, (*route).tellsCallersApart)
	running, reading := c.claim(h.requests), h.budgetReads.Claim(c.caller.tenant, c.caller.id())
	defer running.Release()
	defer reading.Release()
	if !h.grow(&running, 1, saturation.Requests) || !h.grow(&reading, 1, saturation.Reports) {
		return tooManyRequests()
	}
	ctx, cancel := context.WithTimeout(c.in.Context(), h.cfg.DecisionTimeout)
	defer cancel()
	resp := budgetResponse{Tenant: c.caller.tenant, Caller: c.caller.id(), Pools: []*spend.Report{}}
	for _, r := range routes {
		if report, err := r.readSpend(ctx, &c.caller); err != nil {
			return r.budgetRefusal(err)
		} else if report != nil {
			resp.Pools = append(resp.Pools, report)
		}
	}
	c.describe(w.Header(), 0)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(callerTimeout))
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	_ = out.Encode(resp) // the caller may have left
	h.recorder.write(c, &record{status: http.StatusOK})
	return nil
}

// identifyOnAnyRoute sets the caller of a request that has no route, and returns one route of each pool that it
// may use. Routes can have different default tenants; it uses the first tenant that the caller may act for.
func (h *handler) identifyOnAnyRoute(c *call) (usable []*route, refused *refusal) {
	proven, refused := h.authenticate(c.in)
	c.caller = proven
	if refused != nil {
		return nil, refused
	}
	for _, r := range h.routing.Load().routes {
		switch tenant, wrong := h.tenantOf(c.in, &proven, r); {
		case wrong != nil:
			refused = cmp.Or(refused, wrong)
		case !proven.pools.Allows(r.Pool):
			refused = cmp.Or(refused, refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not use any route"))
		case usable == nil || (tenant == c.caller.tenant && !slices.ContainsFunc(usable, func(u *route) bool { return u.Pool == r.Pool })):
			c.caller.tenant, usable = tenant, append(usable, r)
		}
	}
	if usable == nil {
		return nil, refused
	}
	return usable, nil
}

// readSpend reads the caller's budgets and spend in the route's pool. Any route of the pool gives the same result,
// because the configuration requires them to agree on the caller's keys.
func (r *route) readSpend(ctx context.Context, c *caller) (*spend.Report, error) {
	failure, p := r.pool.err(), r.pool.last.Load() // read in this order, at least one is non-nil
	if p == nil {
		return nil, failure
	}
	q := &spend.Query{Pool: r.Pool, Tenant: c.tenant, Keys: map[string]string{}, Buckets: p.buckets, Ledger: p.ledger}
	for _, k := range r.Keys {
		if k.Caller {
			q.Keys[k.Name] = c.id()
		}
	}
	return spend.Read(ctx, r.pool.client, q)
}

func (r *route) budgetRefusal(err error) *refusal {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Canceled:
		return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "the budgets cannot be read, because the admit cluster is unavailable").retrySoon()
	case codes.InvalidArgument:
		return refusalFor(err)
	}
	r.log.Error("reading a caller's budgets failed", "pool", r.Pool, "error", err)
	return refuse(http.StatusInternalServerError, "ADMISSION_FAILED", "the budgets cannot be read; the proxy's log has the cause")
}
