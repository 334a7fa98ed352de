package proxy

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// This file chooses a call's target, and moves the call to another if it was certainly not processed.

// visit is what a call has learned of one target.
type visit struct {
	notBefore time.Time
	backoff   time.Duration
	// tried means that it has been there under its current permit.
	tried bool
	// unedited means that the target may have rejected the request for usage.
	unedited bool
}

func (x *exchange) visit() *visit { return &x.visits[x.target.index] }

// heldUntil returns the time before which the call must not be sent.
func (x *exchange) heldUntil() time.Time { return x.route.targets.freeAt(x.heldAt) }

func (x *exchange) heldAt(t *target) time.Time {
	return latest(x.visits[t.index].notBefore, t.refusals.until(x.scope, x.work.Tenant))
}

// chooseNext reports whether there is a target left to try under this permit.
func (x *exchange) chooseNext() bool {
	now := time.Now()
	x.next = x.route.targets.pick(now, func(t *target) standing {
		switch {
		case x.visits[t.index].tried || now.Before(x.heldAt(t)):
			return unusable
		case now.Before(t.failures.until(x.scope, x.work.Tenant)):
			return lastResort
		}
		return usable
	})
	return x.next != nil
}

// turnedAway reports whether a status shows that the target did nothing, and that another may. After a 503 that is safe
// to assume only of a call that changes nothing.
func (x *exchange) turnedAway(status int) bool {
	switch status {
	case http.StatusTooManyRequests, http.StatusUnauthorized, http.StatusPaymentRequired:
		return true
	case http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed: // it lacks the model
		return x.call.Kind == provider.Counted
	}
	return provider.IsBusy(status) && (x.call.Kind == provider.Counted || x.call.Kind == provider.Free)
}

// ruleOutTarget is for a target that lacks the call's model or key. It reports whether another, which is only busy, will
// be free in time.
func (x *exchange) ruleOutTarget() (worthWaiting bool) {
	x.visit().notBefore = time.Now().Add(x.route.MaxWait + longestBackoff)
	return slices.ContainsFunc(x.route.targets.all, func(t *target) bool {
		_, up := x.route.targets.status(t)
		return up && max(time.Until(x.heldAt(t)), 0) < x.waitLeft()
	})
}

// avoidTarget is for a failure. A target that fails fast has the fewest calls in flight, and would attract them all.
// The call may be at fault, so other tenants follow only once a second one has failed.
func (x *exchange) avoidTarget() {
	if len(x.visits) > 1 {
		x.target.failures.refused(refusedCall{scope: x.scope, tenant: x.work.Tenant, maxPause: longestBackoff}, time.Now())
	}
}

// watchConnection ends a probe as soon as it has a connection, since its response can take minutes.
func (x *exchange) watchConnection(ctx context.Context) context.Context {
	r, t := x.route, x.target
	if _, up := r.targets.status(t); up {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		if r.targets.setDown(t, false) {
			r.log.Info("the target is reachable again", "target", t.index)
		}
	}})
}

// unreachable handles a call that got no connection, and returns its outcome.
func (x *exchange) unreachable(p *client.Permit, err error) error {
	waits := len(x.visits) > 1 || x.bill.limits.adaptive
	if waits {
		if x.route.targets.setDown(x.target, true); x.chooseNext() {
			return nil
		}
	}
	p.SetOverloaded()
	allDown := x.route.targets.downFor()
	if !waits {
		x.answer(nil, err)
	} else if x.waitLeft() <= 0 {
		x.answer(nil, targetsDown(allDown))
	}
	if l := x.bill.limits; allDown > 0 && l.pausable && len(x.route.pool.routes) == 1 {
		return client.Throttled{RetryAfter: allDown, Bucket: l.toPause(), Err: err}
	}
	return client.NotStarted{Err: err}
}

// request returns the call as its current target gets it.
func (x *exchange) request() (_ *http.Request, body []byte) {
	t, out, rest, body := x.target, *x.out, x.url, x.body
	if t.Model != "" {
		req := provider.Request{Method: out.Method, Path: rest.Path, ContentType: out.Header.Get("Content-Type"), Body: body}
		if req.Rename(t.Model); req.Path != rest.Path {
			rest = &url.URL{Path: req.Path}
		}
		body = req.Body
	}
	if x.askedForUsage = x.call.OmitsUsage && !x.visit().unedited && t.streamOptions.usable(x.scope.model); x.askedForUsage {
		body = provider.AskForUsage(body)
	}
	out.URL, out.Header = t.resolve(x.in.URL, rest), out.Header.Clone() // the next target must not get this one's key
	out.Close = x.call.Streams && t.url.Scheme == "http"                // llama.cpp hangs up after a stream without saying so
	switch key := x.handler.credentials.Load().providerKeys[t.ProviderKeyFile]; {
	case key == "":
	case t.ProviderKeyHeader != "":
		out.Header.Set(t.ProviderKeyHeader, key)
	default:
		x.route.provider.Authorize(out.Header, key)
	}
	return &out, body
}
