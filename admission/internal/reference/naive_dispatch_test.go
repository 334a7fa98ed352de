package reference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
)

// Grants and new waiters are booked in the order of their fences and positions. A refusal has neither, so it must be
// right at some point between two of those.

// naiveAsk is an Acquire of this log entry, and got the engine's answer.
type naiveAsk struct {
	op       *admission.Acquire
	res, got *admission.AcquireResult
	pool     *naivePool
	d        *naiveDemand
	over     bool
}

// dispatch books the Acquires, waiters and polls.
func (n *naive) dispatch(ops []admission.Op, results []admission.Result) {
	for n.endHopeless(ops) {
	}
	var asks []*naiveAsk
	for i, op := range ops {
		switch op := op.(type) {
		case *admission.Acquire:
			ask := n.open(op)
			if results[i], ask.got = ask.res, n.given.results[i].(*admission.AcquireResult); !ask.over {
				n.noteBacklog(asks, ask)
				asks = append(asks, ask)
			}
		case *admission.NextDue:
			call := n.openCall(op)
			results[i], call.got = call.res, n.given.results[i].(*admission.NextDueResult)
			n.addCall(call)
		}
	}
	for _, p := range n.pools {
		for rank, l := range p.lanes {
			l.yielding = n.given.yielding[inPool{p.policy.Name, l.name}] && p.policy.Lanes[rank].Yield != nil
		}
	}
	for more := true; more; more = n.endHopeless(nil) || n.queueNext(asks) || n.grantNext(asks) || n.claimNext() {
		for _, ask := range asks {
			ask.over = ask.over || n.answer(ask)
		}
	}
	for _, ask := range asks {
		if !ask.over {
			n.fault("nothing explains the answer to %+v:\n%+v, shed %+v\nlimits at the end: %+v", ask.op, ask.got,
				cmp.Or(ask.got.Decision.Shed, ask.got.Decision.WouldShed), blocking(n.askLimits(ask)))
		}
	}
	n.closeCalls()
	n.endGlances(ops, results)
}

func (n *naive) open(op *admission.Acquire) *naiveAsk {
	ask := &naiveAsk{op: op, res: &admission.AcquireResult{}, over: true}
	p := n.pool(op.Pool)
	if p == nil {
		ask.res.Err = noPool(op.Pool)
		return ask
	}
	if op.IssuedAt != 0 && n.w.Sub(op.IssuedAt) >= naiveWindow {
		ask.res.Err = &admission.Error{Reason: admission.StaleRequest, Field: "issued_at"}
		return ask
	}
	lane, err := p.laneOf(op.Tenant, op.Category)
	if err == nil {
		err = cmp.Or(p.unknownMeter(op.Costs), p.misspeltKey(op.Category, op.Keys))
	}
	if err != nil {
		ask.res.Err = err
		return ask
	}
	ask.pool, ask.d = p, p.demandFor(op.Tenant, lane, wantOf(op))
	ask.over = n.replay(p, op, ask.res) || n.attach(p, op, ask.res)
	return ask
}

// askLimits are all limits of an Acquire that is not in line.
func (n *naive) askLimits(ask *naiveAsk) []naiveLimit {
	return append(n.acquireLimits(ask.pool, ask.d, ask.op), n.memoryLimits(ask.pool, ask.op, ask.d.lane)...)
}

// acquireLimits are those that apply to a waiter too.
func (n *naive) acquireLimits(p *naivePool, d *naiveDemand, op *admission.Acquire) []naiveLimit {
	return slices.Concat(n.limits(p, op.Tenant, d.lane, wantOf(op), n.t), n.lockLimits(p, op), n.duplicates(p, op, n.t))
}

// retried answers an Acquire whose request ID is known, and reports whether it is.
func (n *naive) retried(ask *naiveAsk) bool {
	return n.replay(ask.pool, ask.op, ask.res) || n.attach(ask.pool, ask.op, ask.res)
}

// answer gives an Acquire the engine's answer, if that books nothing and is right now.
func (n *naive) answer(ask *naiveAsk) bool {
	got, w := ask.got.Decision, n.waiterFor(ask.pool, ask.op)
	_, known := n.request(ask.pool, ask.op.Tenant, ask.op.RequestID)
	switch {
	case got.Replayed:
		return n.replay(ask.pool, ask.op, ask.res)
	case ask.got.Err != nil, w != nil && (w.key == got.Waiter || ask.op.MaxWait == 0 && got.Shed != nil):
		return n.retried(ask)
	case known, w != nil, got.Permit.Fence != 0, got.Shed == nil && got.WouldShed == nil:
		return false
	}
	shed := n.refuse(ask)
	switch {
	case !alike(shed, cmp.Or(got.Shed, got.WouldShed)):
		return false
	case !ask.pool.policy.Shadow:
		ask.res.Decision.Shed = shed
	default:
		ask.res.Decision = n.pass(ask.pool, ask.d, ask.op, shed)
	}
	return true
}

// refuse is the refusal that an Acquire would get now, or nil if it would wait.
func (n *naive) refuse(ask *naiveAsk) *admission.Shed {
	p, op, d := ask.pool, ask.op, ask.d
	all, got := n.askLimits(ask), cmp.Or(ask.got.Decision.Shed, ask.got.Decision.WouldShed)
	takeOwed(all, got)
	if op.MaxWait > 0 && !hopeless(all, op.MaxWait) {
		switch full := slices.ContainsFunc(got.Blocking, func(l admission.Limit) bool { return strings.HasPrefix(l.Name, "limits.waiting") }); {
		case full && n.mayHold(p, all):
			all = append(all, n.queueLimits(p, op.Tenant, d.lane)...)
		case !p.policy.Shadow && !n.pacedWindow(p, all):
			return nil
		}
	}
	plain := n.shed(d.lane, all, n.t)
	plain.RetryAfter = millis(n.back(p, d.tenant, d.lane, retryAfter(all)))
	if op.MaxWait > 0 {
		tellWindow(plain, all, op.MaxWait)
	}
	return n.reconcile(p, nil, all, plain, got)
}

// mayHold reports whether there can be a reason not to grant new work with these limits.
func (n *naive) mayHold(p *naivePool, all []naiveLimit) bool {
	return len(blocking(all)) > 0 || n.contested(p, nil) || n.withholds(p, all) || keptIfOwed(all)
}

// queueNext queues the Acquire that got the next position, if any did.
func (n *naive) queueNext(asks []*naiveAsk) bool {
	for _, ask := range asks {
		if ask.over || ask.got.Decision.Waiter != (admission.WaiterKey{Index: n.index, Position: n.granted + 1}) {
			continue
		}
		p, op := ask.pool, ask.op
		if all := n.askLimits(ask); op.MaxWait == 0 || p.policy.Shadow || hopeless(all, op.MaxWait) || !n.mayHold(p, all) {
			n.fault("%+v must not wait: %+v", op, blocking(all))
		}
		n.mustFit(op, n.queueLimits(p, op.Tenant, ask.d.lane))
		if ask.over = true; !n.retried(ask) {
			n.wait(p, ask)
		}
		return true
	}
	return false
}

// grantNext grants the Acquire or waiter that got the next fence, if any did.
func (n *naive) grantNext(asks []*naiveAsk) bool {
	for _, w := range n.waiters {
		if n.given.endOf(w).Permit.Fence == n.grants+1 {
			n.serve(w)
			return true
		}
	}
	for _, ask := range asks {
		got := ask.got.Decision
		if ask.over || got.Replayed || got.Permit.Fence != n.grants+1 {
			continue
		}
		switch ask.over = true; {
		case n.retried(ask):
		case got.WouldShed != nil && ask.pool.policy.Shadow:
			ask.res.Decision = n.pass(ask.pool, ask.d, ask.op, n.refuse(ask))
		default:
			n.mustFit(ask.op, n.askLimits(ask))
			ask.res.Decision = n.permit(ask.pool, ask.d, ask.op)
		}
		return true
	}
	return false
}

func (n *naive) mustFit(work any, all []naiveLimit) {
	if exceeded := blocking(all); len(exceeded) > 0 {
		n.fault("%+v exceeds %+v", work, exceeded)
	}
}
