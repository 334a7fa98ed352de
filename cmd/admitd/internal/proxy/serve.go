package proxy

import (
	"context"
	"net/http"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

// This file is the proxy's main loop: wait for a permit, make an attempt, and then respond, fail over or wait again.
// The rules in outcome.go decide which.

// exchange is the state of the main loop for one call. One goroutine owns it, and sends the handler exactly one reply.
type exchange struct {
	*call
	handler *handler
	plan    *plan
	out     outbound
	search  targets.Search
	turn    budgetTurn
	// unedited is a bit set of the targets that may have rejected the added stream_options.
	unedited   uint64
	lateGrants int
	record     record
	// metUnusable means that a target's account had no money or an invalid key, so it is unknown whether it has
	// the stored object that the call names.
	metUnusable bool
	// pricedOut is the refusal from a spent budget that made the call switch to a target that costs nothing. The
	// call then waits for room at the free target before it takes a permit. If it waited with a permit, it would
	// block another tenant that could use the paid target.
	pricedOut *refusal
	// leavePlaceLine lets the tenant's next call with pricedOut set wait for room at the free target. It is
	// idempotent.
	leavePlaceLine func()
	// asked is the call's last request for a permit, or nil.
	asked *client.Work
	// estimatedAt is the target whose prices were used for the permit's cost_if_lost.
	estimatedAt int
	// passedOn means that the next route gets the call, and this one does not answer it.
	passedOn bool

	writer  http.ResponseWriter
	replies chan reply
	// done is closed when the call is over, and its permit released.
	done chan struct{}
}

// reply is the exchange's result for the handler. Exactly one field is set.
type reply struct {
	resp    *http.Response
	refused *refusal
}

// step is the result of one iteration of the loop.
type step int

const (
	answered step = iota
	askAgain
)

func (h *handler) newExchange(w http.ResponseWriter, c *call, p *plan, body []byte) *exchange {
	x := &exchange{call: c, handler: h, out: outbound{body: body}, search: c.route.targets.Search(c.caller.tenant, p.scope), writer: w, done: make(chan struct{})}
	x.search.Affinity, x.leavePlaceLine = c.affinity, func() {}
	x.follow(p)
	return x
}

func (x *exchange) follow(p *plan) {
	x.turn.end()
	x.plan, x.search.Scope, x.search.Lane = p, p.scope, p.limits.lane
	x.search.BackoffLane = p.limits.lane
	if p.category == "" { // the cluster picks the lane, so assume the highest
		x.search.BackoffLane = 0
	}
	x.search.Restart()
	x.reserveFor(x.search.Likely())
}

// reserveFor makes the next permit reserve a target's price.
func (x *exchange) reserveFor(target int) {
	x.turn = budgetTurn{call: x.call, plan: x.plan, target: target}
}

// affords reports whether the permit's reservation covers a target.
func (x *exchange) affords(target int) bool { return !x.plan.bill.Dearer(target, x.turn.target) }

// start returns the target's response, under a permit that is released only after the body is closed.
// Another goroutine holds the permit, so that the caller does not wait for its release.
func (x *exchange) start(out *http.Request) (*http.Response, error) {
	replies := make(chan reply, 1)
	x.out.req, x.replies = out, replies
	x.handler.exchanges.Go(x.run)
	r := <-replies
	if r.refused != nil {
		return nil, r.refused
	}
	return r.resp, nil
}

func (x *exchange) started() bool { return x.replies != nil }

func (x *exchange) run() {
	for first := true; x.takeTurn(first) == askAgain; {
		first = false
	}
	x.turn.end()
	if !x.passedOn {
		x.handler.recorder.write(x.call, &x.record)
	}
	close(x.done)
}

func (x *exchange) reply(r reply) step {
	x.out.body = nil // do not keep the request body in memory while the response streams
	x.replies <- r
	return answered
}

// fail replies with a refusal for err, and marks the call as passed on if the next route should try it.
func (x *exchange) fail(err error) step {
	refused := x.route.refusalOf(err)
	x.passedOn = (x.seeksFurther() && !x.callerLeft()) || (x.routesLeft && (refused == notOnThisRoute || refused.reason == "TARGET_DOWN"))
	x.record.refused(x.call, refused)
	return x.reply(reply{refused: refused})
}

// takeTurn waits for one permit, and uses it.
func (x *exchange) takeTurn(first bool) (then step) {
	ctx, cancel := context.WithCancel(x.out.req.Context())
	defer cancel()
	stillServing := context.AfterFunc(x.handler.draining, cancel)
	x.route.metrics.waiting.Inc()
	granted := false
	refused := x.admit(ctx, first, func(ctx context.Context, p *client.Permit) (release error) {
		granted = true
		x.route.metrics.waiting.Dec()
		x.turn.end()
		if !stillServing() {
			then = x.fail(shuttingDown())
			return client.NotStarted{}
		}
		then, release = x.usePermit(ctx, p)
		return release
	})
	if granted {
		return then
	}
	x.route.metrics.waiting.Dec()
	switch {
	case !stillServing():
		return x.fail(shuttingDown())
	case refused != nil:
		return x.fail(refused)
	}
	return askAgain
}

// usePermit makes the attempts under one permit, at most one to each target. The release error sets the permit's
// outcome. p is nil for a call that needs no permit, or that fails open.
func (x *exchange) usePermit(ctx context.Context, p *client.Permit) (_ step, release error) {
	if p == nil {
		p = new(client.Permit) // a placeholder whose charges are discarded
	} else if x.late(p) {
		x.lateGrants++
		return askAgain, client.NotStarted{}
	}
	x.search.BackoffLane = x.plan.policy.rankOf(p.Lane)
	if x.search.BackoffLane < 0 { // it has no permit, or the policy has just changed
		x.search.BackoffLane = x.plan.limits.lane
	}
	if x.search.HeldFor() > 0 { // a backoff began while it was queued, or covers its permit's lane
		return askAgain, client.NotStarted{}
	}
	x.search.Slots = x.plan.slotsOf(p)
	x.search.Restart()
	next := x.nextTarget(ctx, nil)
	x.leavePlaceLine()
	if next.Full && x.pricedOut != nil && x.waitLeft() > 0 {
		return askAgain, client.NotStarted{}
	} else if next.Full {
		return x.fail(targetsFull()), client.NotStarted{}
	}
	x.route.metrics.running.Inc()
	defer x.route.metrics.running.Dec()
	sent := func() {}
	if next.Taken {
		var err error
		if ctx, sent, err = x.pace(ctx); err != nil {
			x.route.targets.Done(next.Target)
			return x.fail(err), client.NotStarted{}
		}
		defer sent()
	}
	release = (client.NotStarted{})
	for next.Taken {
		x.reserveOnlyFor(ctx, p, next.Target)
		a, end := x.attempt(ctx, p, next.Target)
		if rules[a.outcome].charge != notStarted {
			sent()
		}
		pause := x.learn(p, a)
		next = x.nextTarget(ctx, a)
		if next.Target == targets.None {
			defer end()
			return x.conclude(p, a, pause)
		}
		x.route.metrics.moved.Inc()
		if !next.Taken {
			x.charge(p, a)
			release = x.release(a, 0)
		}
		end()
	}
	if next.Target != targets.None { // it costs more than the permit has reserved
		x.reserveFor(next.Target)
	}
	return askAgain, release
}

// attempt calls a target that the search has returned. The caller must call end.
func (x *exchange) attempt(permit context.Context, p *client.Permit, target int) (a *attempt, end func()) {
	to, bill, scope := x.route.upstreams[target], x.plan.bill, x.plan.scope
	a = newAttempt(x.call, to, x.api.OmitsUsage && x.unedited>>target&1 == 0 && to.streamOptions.usable(scope.Model))
	ctx, cancel := context.WithCancel(context.WithoutCancel(permit))
	stopWatching := context.AfterFunc(permit, func() {
		a.steerAfterTimeout(scope)
		a.linger(ctx, x.handler.cutOff, bill.Free(target))
		cancel()
	})
	if held, policy := x.asked, x.plan.policy; len(x.route.upstreams) > 1 && held != nil && !held.RateOnly {
		x.handler.exchanges.Go(func() { a.yieldIfLost(ctx, x.handler, cancel, held, policy) })
	}
	x.trackAttempt(ctx, p, a)
	to.rememberModel(&x.api)
	a.send(x.route.watchConnection(ctx, target), cancel, to.address(x.call, x.out, x.handler.credentials.Load()))
	if rules[a.outcome].next&move != 0 { // free one of this target's max_calls before waiting for another
		a.leaveTarget()
	}
	return a, func() {
		cancel()
		a.close()
		stopWatching()
		a.leaveTarget()
		x.record.attempted(a)
	}
}

// nextTarget chooses the target for the next attempt, and waits if all remaining targets are at max_calls, unless
// x.pricedOut is set. last is the previous attempt under this permit, or nil.
func (x *exchange) nextTarget(ctx context.Context, last *attempt) targets.Choice {
	if last != nil && (rules[last.outcome].next&move == 0 || x.out.req.Context().Err() != nil) {
		return targets.Choice{Target: targets.None}
	}
	if x.pricedOut != nil {
		return x.search.Next(ctx, 0, x.affords)
	}
	return x.search.Next(ctx, x.waitLeft(), x.affords)
}
