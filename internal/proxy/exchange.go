package proxy

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// exchange is one request on its way through the proxy. It is the transport of its own
// httputil.ReverseProxy, which takes care of HTTP.
type exchange struct {
	handler *handler
	group   routeGroup
	// route is the first of the group until the body has been read.
	route  *route
	writer http.ResponseWriter
	in     *http.Request
	// url is the request's, without the route's path.
	url     *url.URL
	arrived time.Time

	caller            caller
	call              provider.Call
	body              []byte
	policy            *pool
	work              client.Work
	bill              *bill
	scope             scope
	waiting, buffered claim
	// byModel means that its category stands for its model.
	byModel bool
	// impatient means that it does not wait for a permit.
	listsModels, impatient bool

	// These belong to the goroutine that holds the permit. It sends one result.
	out        *http.Request
	result     chan result
	answered   bool
	lateGrants int
	waited     time.Duration
	// visits are by target. It was sent to target at sentAt, and moves on to next unless that is nil.
	visits       []visit
	target, next *target
	sentAt       time.Time
	// ownsBucket means that a refusal of its last attempt may pause its model's bucket.
	ownsBucket bool
	// leaveLine is set while it asks for all that is left of a budget.
	leaveLine func()
	// askedForUsage is about the last attempt.
	askedForUsage bool
}

type result struct {
	resp *http.Response
	err  error
}

func (x *exchange) forward() {
	reverse := httputil.ReverseProxy{
		Rewrite: func(pr *httputil.ProxyRequest) { x.rewrite(pr.Out) }, Transport: x, BufferPool: copyBuffers, ErrorLog: discardLog,
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { x.refuse(x.refusalOf(err)) },
	}
	if x.listsModels {
		reverse.ModifyResponse = x.filterModels
	}
	reverse.ServeHTTP(x.writer, x.in)
}

// rewrite removes what no target may see.
func (x *exchange) rewrite(out *http.Request) {
	r, h := x.route, out.Header
	out.Host = ""
	for _, name := range []string{x.handler.cfg.TenantHeader, r.CategoryHeader, "Expect", "Upgrade", "Connection"} {
		h.Del(name)
	}
	if !r.PassCredentials {
		for _, name := range append([]string{"Cookie", r.ProviderKeyHeader}, keyHeaders...) {
			h.Del(name)
		}
	}
	if x.call.Kind != provider.Plain { // usage and errors are read from the response
		h.Set("Accept-Encoding", "identity")
	}
}

// RoundTrip returns the target's response, under a permit that lasts until the body is closed.
// Another goroutine holds the permit, so that the caller does not wait for its release.
func (x *exchange) RoundTrip(out *http.Request) (*http.Response, error) {
	x.out, x.result = out, make(chan result, 1)
	x.handler.exchanges.Go(x.run)
	r := <-x.result
	x.stopWaiting()
	return r.resp, r.err
}

func (x *exchange) stopWaiting() {
	x.waiting.release()
	x.buffered.release()
}

func (x *exchange) answer(resp *http.Response, err error) {
	x.answered, x.body = true, nil
	x.result <- result{resp, err}
}

// run asks for permits until an attempt has answered.
func (x *exchange) run() {
	defer x.endTurn()
	for first := true; !x.answered; first = false {
		ctx, cancel := context.WithCancel(x.out.Context())
		stillServing := context.AfterFunc(x.handler.draining, cancel)
		x.route.metrics.waiting.Inc()
		granted := false
		refused := x.admit(ctx, first, func(ctx context.Context, p *client.Permit) error {
			granted = true
			x.route.metrics.waiting.Dec()
			if x.endTurn(); !stillServing() {
				x.answer(nil, shuttingDown())
				return client.NotStarted{}
			}
			return x.attempt(ctx, p)
		})
		if cancel(); granted {
			continue
		}
		x.route.metrics.waiting.Dec()
		if !stillServing() {
			x.answer(nil, shuttingDown())
		} else if refused != nil {
			x.answer(nil, refused)
		}
	}
}

// admit waits for the call's turn, and then runs attempt. It returns nil without that if the call is to ask again.
func (x *exchange) admit(ctx context.Context, first bool, attempt func(context.Context, *client.Permit) error) *refusal {
	if refused := x.awaitBackoff(ctx); refused != nil {
		return refused
	}
	if x.call.Kind == provider.Free {
		refused := x.checkTenant(ctx)
		if refused == nil {
			_ = attempt(ctx, nil) // there is no permit to take its outcome
		}
		return refused
	}
	x.awaitLines(ctx, first)
	x.bill.fill(&x.work)
	x.work.MaxWait, x.work.RateOnly = max(x.waitLeft(), 0), x.work.Keys == nil && x.route.usesShares(x.bill)
	if x.work.WorkerID = ""; x.handler.cfg.Embedded && !x.work.RateOnly {
		x.work.WorkerID = embeddedWorker
	}
	err := x.route.limiter.Do(ctx, x.work, attempt)
	if shed, ok := errors.AsType[*client.ShedError](err); ok && ctx.Err() == nil {
		return x.overBudget(ctx, shed)
	} else if err != nil {
		return x.replan(err)
	}
	return nil
}

// awaitBackoff waits without a permit while a refusal holds the call back.
func (x *exchange) awaitBackoff(ctx context.Context) *refusal {
	for wait := time.Until(x.heldUntil()); wait > 0; wait = time.Until(x.heldUntil()) {
		if wait >= x.waitLeft() {
			return heldBack(wait)
		}
		x.endTurn()
		select {
		case <-ctx.Done():
			return heldBack(wait)
		case <-time.After(wait):
		}
	}
	return nil
}

// checkTenant refuses a call without a permit if the pool does not know its tenant, or an operator has stopped it.
// An outage does not stop it.
func (x *exchange) checkTenant(ctx context.Context) *refusal {
	if x.route.pool.err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, x.handler.cfg.DecisionTimeout)
	defer cancel()
	d, err := x.route.pool.client.DryRun(ctx, client.Work{Pool: x.work.Pool, Tenant: x.work.Tenant, Category: x.work.Category})
	if why := d.Shed.GetReason(); why == admitv1.Reason_REASON_PAUSED || why == admitv1.Reason_REASON_BLOCKED {
		return shedRefusal(&client.ShedError{Shed: d.Shed})
	}
	if refused := refusalFor(err); err != nil && refused.status < http.StatusInternalServerError {
		return refused
	}
	return nil
}

// replan returns the refusal for an error, or nil if it came from a policy that has just changed.
func (x *exchange) replan(err error) *refusal {
	if v := violation(err); v.GetField() == "category" || v.GetField() == "costs" {
		if x.route.pool.last.Load() == x.policy {
			x.route.pool.refresh(x.out.Context())
		}
		if p := x.route.pool.last.Load(); p != nil && p != x.policy {
			x.endTurn()
			return x.plan(p)
		}
	}
	return refusalFor(err)
}

func (x *exchange) waitLeft() time.Duration {
	if x.impatient {
		return 0
	}
	return x.route.MaxWait - time.Since(x.arrived)
}

// refusalOf explains an error of RoundTrip, without the target's address.
func (x *exchange) refusalOf(err error) *refusal {
	if refused, ok := errors.AsType[*refusal](err); ok {
		if wait := x.route.targets.downFor(); wait > 0 && refused.reason == "PROVIDER_PAUSED" {
			return targetsDown(wait)
		}
		return refused
	}
	if timedOut(err) {
		return refuse(http.StatusGatewayTimeout, "TARGET_TIMEOUT", "the target did not respond in time")
	}
	return refuse(http.StatusBadGateway, "TARGET_FAILED", "the call to the target failed, and was not repeated")
}

func timedOut(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}
