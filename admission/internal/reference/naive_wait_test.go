package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// How long a waiter that nobody listens for keeps its place.
const naiveAbsence = 5 * time.Second

// naiveWaiter is an Acquire in line. Its times are on the lease clock.
type naiveWaiter struct {
	key     admission.WaiterKey
	op      *admission.Acquire
	pool    *naivePool
	d       *naiveDemand
	seq     uint64
	askedAt admission.Wall
	until   admission.Instant
	// detached is when it ends unless somebody asks again, 0 while somebody
	// listens.
	detached admission.Instant
}

// waitersOf are the waiters of a pool that f selects, in the order in which they
// asked.
func (n *naive) waitersOf(p *naivePool, f func(*naiveWaiter) bool) []*naiveWaiter {
	chosen := deleteIf(n.waiters, func(w *naiveWaiter) bool { return w.pool != p || !f(w) })
	slices.SortFunc(chosen, func(a, b *naiveWaiter) int { return cmp.Compare(a.seq, b.seq) })
	return chosen
}

// wait puts an Acquire in line.
func (n *naive) wait(p *naivePool, ask *naiveAsk) {
	n.granted++
	n.seq++
	w := &naiveWaiter{
		key: admission.WaiterKey{Index: n.index, Position: n.granted}, op: ask.op, pool: p, d: ask.d,
		seq: n.seq, askedAt: n.w, until: n.leaseNow().Add(ask.op.MaxWait),
	}
	n.waiters = append(n.waiters, w)
	n.meet(p, ask.d.tenant)
	ask.res.Decision = admission.Decision{Waiter: w.key}
}

// attach answers an Acquire whose request id waits already.
func (n *naive) attach(p *naivePool, op *admission.Acquire, res *admission.AcquireResult) bool {
	w := n.waiterFor(p, op)
	if w == nil {
		return false
	}
	if bodyOf(w.op) != bodyOf(op) {
		res.Err = mismatch()
		return true
	}
	if op.MaxWait == 0 && w.detached != 0 {
		n.glances = append(n.glances, naiveGlance{w, w.detached})
	}
	w.detached, w.until = 0, max(w.until, n.leaseNow().Add(op.MaxWait))
	res.Decision.Waiter = w.key
	return true
}

// naiveGlance is a place in line that somebody looked in at who does not wait.
type naiveGlance struct {
	w        *naiveWaiter
	detached admission.Instant
}

// endGlances tells who would not wait what came of his place.
func (n *naive) endGlances(ops []admission.Op, results []admission.Result) {
	for i, op := range ops {
		a, ok := op.(*admission.Acquire)
		if !ok || a.MaxWait > 0 {
			continue
		}
		d := &results[i].(*admission.AcquireResult).Decision
		for _, w := range n.waiters {
			if w.key == d.Waiter {
				*d = n.refusal(w, n.given.results[i].(*admission.AcquireResult).Decision.Shed).Decision
			}
		}
		for _, end := range n.ends {
			if end.Waiter == d.Waiter {
				*d = end.Result.Decision
				d.Replayed = d.Shed == nil
			}
		}
	}
	for _, g := range n.glances {
		g.w.detached = g.detached
	}
	n.glances = nil
}

// detachAll is for a new term: whoever listened asked another leader.
func (n *naive) detachAll() {
	for _, w := range n.waiters {
		n.detach(w.key, time.Minute)
	}
}

func (n *naive) detach(key admission.WaiterKey, absence time.Duration) {
	for _, w := range n.waiters {
		switch {
		case w.key != key || w.detached != 0:
		case w.op.RequestID == "":
			n.endShed(w)
		default:
			w.detached = n.leaseNow().Add(absence)
		}
	}
}

// endWaits ends the waits whose time is over.
func (n *naive) endWaits() {
	now := n.leaseNow()
	ends := func(w *naiveWaiter) admission.Instant {
		if w.detached != 0 {
			return min(w.until, w.detached)
		}
		return w.until
	}
	over := deleteIf(n.waiters, func(w *naiveWaiter) bool { return ends(w) > now })
	n.endTogether(over)
	n.endAllHopeless()
}

// review ends the waits of those whose policy has changed and that are refused by it
// however long they wait.
func (n *naive) review(p *naivePool, whose func(*naiveWaiter) bool) {
	n.endExhausted(p)
	lost := n.waitersOf(p, func(w *naiveWaiter) bool { return whose(w) && answered(n.acquireLimits(p, w.d, w.op)) })
	n.endTogether(lost)
}

// endTogether ends waits, all told what held them before any ends.
func (n *naive) endTogether(all []*naiveWaiter) {
	told := make([]*admission.AcquireResult, len(all))
	for i, w := range all {
		told[i] = n.refusal(w, n.given.endOf(w).Shed)
	}
	for i, w := range all {
		n.end(w, told[i])
	}
}

// answered says whether a refusal is told at once: waiting helps against none of
// these limits.
func answered(limits []naiveLimit) bool {
	return slices.ContainsFunc(limits, func(l naiveLimit) bool {
		return l.blocks() && !l.awaitsRefund && l.reason != admission.Paused && l.reason <= admission.BatchOnly
	})
}

// windowEnd is the time until the last window ends that has too little left, or Absent.
func windowEnd(limits []naiveLimit) time.Duration {
	return retryAfter(deleteIf(limits, func(l naiveLimit) bool { return !l.window }))
}

// outlasts says whether such a window ends only after a wait.
func outlasts(limits []naiveLimit, wait time.Duration) bool {
	end := windowEnd(limits)
	return end == admission.Absent || end > max(wait, 0)
}

// tellWindow gives a refusal the end of such a window: today's slots and set-asides do not last that long.
func tellWindow(shed *admission.Shed, limits []naiveLimit, wait time.Duration) {
	if shed.RetryAfter == admission.Absent && !answered(limits) && outlasts(limits, wait) {
		shed.RetryAfter = millis(windowEnd(limits))
	}
}

func (n *naive) endShed(w *naiveWaiter) { n.end(w, n.refusal(w, n.given.endOf(w).Shed)) }

// refusal says what holds a waiter.
func (n *naive) refusal(w *naiveWaiter, got *admission.Shed) *admission.AcquireResult {
	all := n.acquireLimits(w.pool, w.d, w.op)
	if got != nil {
		// What is kept for reports is up to date only in a dispatch.
		all = deleteIf(all, func(l naiveLimit) bool { return l.Name == "preferred_active" })
		for _, l := range got.Blocking {
			switch {
			case l.Name == "preferred_active":
				all = append(all, naiveLimit{Limit: l, reason: admission.ReclaimWait, frees: func(o *naivePermit) bool { return o.pool == w.pool && o.hasSlot() }})
			case got.Reason == admission.Duplicate: // it is told before its twin's grant counts as refundable
				if i := slices.IndexFunc(all, func(own naiveLimit) bool { return own.Name == l.Name }); i >= 0 {
					all[i].Refundable = min(all[i].Refundable, l.Refundable)
				}
			case l.Name == "waiting" && len(blocking(all)) == 0: // its turn has not come, or nobody listened
				all = append(all, naiveLimit{Limit: l, reason: got.Reason})
			}
		}
	}
	plain := n.shed(w.d.lane, all, n.t)
	tellWindow(plain, all, w.until.Sub(n.leaseNow()))
	return &admission.AcquireResult{Decision: admission.Decision{Shed: n.reconcile(w.pool, w, all, plain, got)}}
}

// end tells a waiter its result.
func (n *naive) end(w *naiveWaiter, res *admission.AcquireResult) {
	n.waiters = deleteIf(n.waiters, func(other *naiveWaiter) bool { return other == w })
	n.ends = append(n.ends, admission.WaitEnd{
		Waiter: w.key, Pool: w.pool.policy.Name, Tenant: w.op.Tenant, Result: res,
	})
	n.touch(w.pool, w.d.tenant)
}

// queueLimits are those of how many may wait.
func (n *naive) queueLimits(p *naivePool, tenant, lane string) []naiveLimit {
	var all []naiveLimit
	add := func(name string, scope admission.Scope, most int64, f func(*naiveWaiter) bool) {
		part := p.part(lane, most)
		owners := ownersOf(n.waitersOf(p, f), func(w *naiveWaiter) string { return w.op.Tenant })
		used := int64(len(owners))
		all = append(all, naiveLimit{reason: onlyIf(p.crowdedFor(lane, owners, tenant, most), admission.QueueFull), short: admission.QueueFull, Limit: admission.Limit{
			Name: name, Scope: scope, Capacity: most, Used: used, Asked: 1, Reserve: most - part,
			RetryAfter: admission.Absent,
		}})
	}
	add("limits.waiting", admission.ScopePool, p.policy.Limits.Waiting, func(*naiveWaiter) bool { return true })
	add("limits.waiting_per_tenant", admission.ScopeTenant, p.policy.Limits.WaitingPerTenant,
		func(w *naiveWaiter) bool { return w.op.Tenant == tenant })
	return all
}

// waiterFor is the waiter with the request ID of an Acquire, or nil.
func (n *naive) waiterFor(p *naivePool, op *admission.Acquire) *naiveWaiter {
	for _, w := range n.waiters {
		if w.pool == p && w.op.Tenant == op.Tenant && op.RequestID != "" && w.op.RequestID == op.RequestID {
			return w
		}
	}
	return nil
}

// hopeless reports whether a wait of some length cannot get past these limits.
func hopeless(all []naiveLimit, wait time.Duration) bool { return answered(all) || outlasts(all, wait) }

// endExhausted ends the waits for more than a one_shot bucket has unspent.
func (n *naive) endExhausted(p *naivePool) {
	n.endTogether(n.waitersOf(p, func(w *naiveWaiter) bool {
		return slices.ContainsFunc(p.draws(w.d, wantOf(w.op), n.t, admission.ScopePool, admission.ScopeTenant), func(b naiveDraw) bool {
			return b.terms.oneShot && b.level()+n.refundable(b) < b.asked+b.leave
		})
	}))
}

// endHopeless ends one hopeless wait that the engine ended as it would now, and reports whether there was one. When
// the engine finds that out depends on the order. Waiters that one of the ops still found are left for later.
func (n *naive) endHopeless(ops []admission.Op) bool {
	for _, w := range n.waiters {
		got := n.given.endOf(w).Shed
		if got == nil || n.found(w, ops) {
			continue
		}
		all, res := n.acquireLimits(w.pool, w.d, w.op), n.refusal(w, got)
		if (hopeless(all, w.until.Sub(n.leaseNow())) || n.pacedWindow(w.pool, all)) && alike(res.Decision.Shed, got) {
			n.end(w, res)
			n.thinned = true
			return true
		}
	}
	return false
}

func (n *naive) endAllHopeless() {
	for n.endHopeless(nil) {
	}
}

// found reports whether the engine answered one of the ops as a retry of a waiter.
func (n *naive) found(w *naiveWaiter, ops []admission.Op) bool {
	for i, op := range ops {
		if op, ok := op.(*admission.Acquire); ok && n.waiterFor(n.pool(op.Pool), op) == w {
			got := n.given.results[i].(*admission.AcquireResult)
			if got.Err != nil && got.Err.Reason == admission.RequestMismatch || got.Decision.Waiter == w.key || got.Decision.Shed == n.given.endOf(w).Shed {
				return true
			}
		}
	}
	return false
}
