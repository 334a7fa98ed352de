package proxy

import (
	"errors"
	"net/http"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// conclude finishes a permit after its last attempt. It responds to the caller, unless the call can wait for
// another attempt or goes on to the next route, and then charges the permit.
func (x *exchange) conclude(p *client.Permit, a *attempt, pause time.Duration) (then step, release error) {
	switch end := rules[a.outcome].ending; {
	case x.canWait(a):
		then = askAgain
	case end == noTarget && (x.probesTargets() || x.routesLeft):
		then = x.fail(targetsDown(x.route.targets.DownFor()))
	case end == noObject && (!x.search.Exhausted() || x.skippedRoute || x.metUnusable):
		then = x.fail(holderDown())
	case end == noObject && x.routesLeft:
		then = x.fail(notOnThisRoute)
	case end != success && x.seeksFurther():
		then = x.fail(holderDown())
	case end == noService && x.pricedOut != nil: // the free target failed too, so report the spent budget
		then = x.fail(x.pricedOut)
	case a.err != nil:
		then = x.fail(a.err)
	default:
		then = x.relay(p, a)
		if a.finish() {
			pause = x.blame(p, a)
		}
	}
	if rules[a.outcome].blame&overload != 0 {
		p.SetOverloaded()
	}
	x.charge(p, a)
	return then, x.release(a, pause)
}

// canWait reports whether the call should wait for another attempt, given its outcome and its remaining wait.
func (x *exchange) canWait(a *attempt) bool {
	switch rules[a.outcome].next &^ move {
	case waitForLimit:
		return (a.resp.StatusCode == http.StatusTooManyRequests || x.api.Kind == provider.Counted) && x.search.HeldFor() < x.waitLeft() && !x.seeksFurther()
	case waitForOther:
		return x.search.FreeWithin(x.waitLeft())
	case waitForConnection:
		return x.probesTargets() && x.waitLeft() > 0 && !x.routesLeft
	case repeat:
		return true
	default:
		return false
	}
}

// relay passes a response to the caller, and returns when the caller has closed it.
func (x *exchange) relay(p *client.Permit, a *attempt) step {
	x.record.answered(x.call, a)
	x.route.metrics.forwarded(a.resp.StatusCode, x.record.waited)
	if x.callerLeft() {
		x.route.metrics.abandoned.Inc()
	}
	a.body.caller = http.NewResponseController(x.writer)
	a.body.accepted = func() { x.search.Accepted(a.to.index) }
	if a.inputKnown != nil { // lower the reservation only now: a call that fails over needs all of it
		lower := x.lowering(p, a)
		a.body.onInput = func(input provider.Usage) {
			close(a.inputKnown)
			if lower != nil {
				lower(input)
			}
		}
	}
	a.body.notify()
	a.resp.Body, a.resp.Header = a.body, a.resp.Header.Clone()
	x.describe(a.resp.Header, x.record.waited)
	describeBudget(a.resp.Header, p, x.plan.limits.meters)
	then := x.reply(reply{resp: a.resp})
	<-a.body.closed
	return then
}

var errTargetFailed = errors.New("the provider failed")

// release returns the error from which the client derives the permit's outcome, or nil for success.
func (x *exchange) release(a *attempt, pause time.Duration) error {
	switch {
	case pause > 0:
		return client.Throttled{RetryAfter: pause, Bucket: x.plan.limits.toPause(), Err: a.err}
	case rules[a.outcome].charge == notStarted:
		return client.NotStarted{Err: a.err}
	case a.err != nil:
		return a.err
	case rules[a.outcome].ending != success || a.body.usage.Failed():
		return errTargetFailed
	}
	return nil
}
