package reference

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveParking is why a waiter or a queue of entries has stepped aside, or zero.
type naiveParking struct {
	// bucket is the window or one_shot bucket, and need the level at which the work returns. A waiter without
	// a bucket waits for its keys to refill.
	bucket string
	scope  admission.Scope
	need   int64
	reason admission.Reason
	// until is when a waiter is looked at again, and seq the order in which queues were parked.
	until admission.Instant
	seq   uint64
}

// parks reports whether the bucket has too little left for a source's first work, and does not refill.
// Entries stay in line if nothing is left, since none behind them would fit either.
func (b naiveDraw) parks(source int) bool {
	return !b.terms.refills() && !b.terms.blocked && b.short(b.leave) && (source != dueSource || b.level() > b.leave)
}

// parkingOf is why a waiter must step aside now: for the window that ends last, or else for its keys.
func (n *naive) parkingOf(w *naiveWaiter) (to naiveParking) {
	keys := naiveParking{reason: admission.KeyRate}
	for _, b := range w.pool.draws(w.d, wantOf(w.op), n.t, allScopes...) {
		switch {
		case b.parks(w.source()):
			if at := b.readyAt(b.leave); at > to.until {
				to = naiveParking{bucket: b.policy.Name, need: b.asked + b.leave, reason: b.rate(), until: at}
			}
		case b.policy.Scope == admission.ScopeKey:
			if aside := n.ownAside(w.pool, w.d, w.seq, w.op.Keys, b.policy); !b.gives(aside) {
				keys.until = max(keys.until, b.readyAt(0), min(b.readyAt(aside), n.t.Add(naiveRecheck)))
			}
		}
	}
	if to.until == 0 && keys.until != 0 {
		return keys
	}
	return to
}

func (w *naiveWaiter) park(to naiveParking) { w.parked, w.d.tenant.changed = to, true }

// parkOrShed parks a waiter as it must be, or sheds it if a window outlasts its wait.
func (n *naive) parkOrShed(w *naiveWaiter) {
	if to := n.parkingOf(w); to.bucket == "" || to.until <= w.until.Add(n.offset) {
		w.park(to)
	} else {
		n.endShed(w)
	}
}

// park parks the first work of a source.
func (n *naive) park(p *naivePool, d *naiveDemand, source int) {
	if source == dueSource {
		n.parkEntry(p, d)
	} else {
		n.parkOrShed(n.queue(d, source)[0])
	}
	n.reseat(p, d.tenant)
}

// parkEntry parks a demand's first entry with all that are known to be as large. An entry whose size is
// not known well enough moves to another queue of its route first.
func (n *naive) parkEntry(p *naivePool, d *naiveDemand) {
	e := p.front(d)
	if e.first > n.w { // the wall clock has stepped back
		d.unready(p, queueOf(e))
		return
	}
	draws := p.draws(d, wantOfEntry(e.spec), n.t, admission.ScopePool, admission.ScopeTenant)
	b := draws[slices.IndexFunc(draws, func(b naiveDraw) bool { return b.parks(dueSource) })]
	if left := b.level() - b.leave; e.size.meter != b.policy.Meter || e.size.least <= left {
		powerOfTwo := int64(1) << (bits.Len64(uint64(b.asked)) - 1)
		n.move(p, e, d, naiveSize{b.policy.Meter, max(left+1, powerOfTwo)})
		n.makeReady(p, d, queueOf(e))
		d.learn(p, n.w)
	}
	if q := &d.ready[d.readyAt(queueOf(e))]; q.parked.bucket == "" {
		n.seq++
		q.parked = naiveParking{bucket: b.policy.Name, scope: b.policy.Scope, need: e.size.least + b.leave, reason: b.rate(), seq: n.seq}
		if b.terms.oneShot {
			q.parked.reason = admission.Exhausted
		}
	}
	d.tenant.changed = true
	d.prune(p)
}

// parkHeld parks the work that its tenant's own buckets have too little left for: waiters, then entries.
func (n *naive) parkHeld(p *naivePool) {
	for _, group := range [][]int{{slotSource, rateSource}, {dueSource}} {
		for n.parkOneHeld(p, group) {
		}
	}
}

func (n *naive) parkOneHeld(p *naivePool, of []int) bool {
	for _, d := range p.demands() {
		for _, source := range of {
			head := n.headOf(p, d, source)
			if head == nil || source == dueSource && d.skipped {
				continue
			}
			why := first(n.sourceHolds(p, d, source, n.t))
			byTokens := why == admission.Blocked || why == admission.Exhausted || why == admission.TenantRate ||
				why == admission.NeverGrantable && source != dueSource
			if byTokens && slices.ContainsFunc(p.draws(d, head.want, n.t, admission.ScopeTenant), func(b naiveDraw) bool { return b.parks(source) }) {
				n.park(p, d, source)
				return true
			}
		}
	}
	return false
}

// parkedWaiters are those that somebody listens for, in the order in which they asked.
func (n *naive) parkedWaiters(p *naivePool) []*naiveWaiter {
	return n.waitersOf(p, func(w *naiveWaiter) bool { return w.detached == 0 && w.parked.until != 0 })
}

// unparkDue looks again at the waiters whose time has come, the earliest first.
func (n *naive) unparkDue(p *naivePool) {
	for {
		due := deleteIf(n.parkedWaiters(p), func(w *naiveWaiter) bool { return w.parked.until > n.t })
		if len(due) == 0 {
			return
		}
		n.parkOrShed(slices.MinFunc(due, func(a, b *naiveWaiter) int { return cmp.Compare(a.parked.until, b.parked.until) }))
	}
}

// repark looks again at the parked waiters that share a key with a permit that was settled.
func (n *naive) repark(p *naivePermit) {
	for _, w := range n.parkedWaiters(p.pool) {
		shares := false
		for name, value := range keyValues(p.want.keys) {
			shares = shares || keyValues(w.op.Keys)[name] == value
		}
		if shares && w.op.Tenant == p.tenant {
			w.park(n.parkingOf(w))
		}
	}
}

// reparkNext looks again at the parked waiters that are next for the keys of one that has left.
func (n *naive) reparkNext(left *naiveWaiter) {
	values := keyValues(left.op.Keys)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		for _, d := range left.pool.demands() {
			for source := range sources {
				if w := n.firstOnKey(d, source, key, values[key]); d.tenant == left.d.tenant && w != nil && w.parked.until != 0 {
					w.park(n.parkingOf(w))
				}
			}
		}
	}
}

// unparkAll returns all parked work, when what was foretold may no longer hold.
func (n *naive) unparkAll(p *naivePool) {
	n.unpark(p, func(*naiveDemand, naiveParking) bool { return true }, cmp.Compare[string])
}

// unparkFitting returns the work that its POOL or TENANT bucket now has enough for.
func (n *naive) unparkFitting(p *naivePool) {
	fits := func(d *naiveDemand, on naiveParking) bool {
		i := p.bucketNamed(on.bucket)
		if i < 0 || p.policy.Buckets[i].Scope == admission.ScopeKey || p.draw(i, d, "", 0, n.t).level() < on.need {
			return false
		}
		n.moves = append(n.moves, "parked work woken by a refund")
		return true
	}
	n.unpark(p, fits, func(a, b string) int { return p.bucketNamed(a) - p.bucketNamed(b) })
}

// unpark returns some parked work to its old place. Routes get their turns by bucket, the pool's first, and
// then the smallest entries first.
func (n *naive) unpark(p *naivePool, returns func(*naiveDemand, naiveParking) bool, byBucket func(a, b string) int) {
	for _, w := range n.parkedWaiters(p) {
		if returns(w.d, w.parked) {
			w.park(naiveParking{})
		}
	}
	for _, d := range p.demands() {
		queues := deleteIf(d.ready, func(q naiveReady) bool { return q.parked.bucket == "" || !returns(d, q.parked) })
		slices.SortFunc(queues, func(x, y naiveReady) int {
			a, b := x.parked, y.parked
			return cmp.Or(cmp.Compare(a.scope, b.scope), byBucket(a.bucket, b.bucket), cmp.Compare(a.need, b.need), cmp.Compare(a.seq, b.seq))
		})
		for _, q := range queues {
			d.ready[d.readyAt(q.naiveQueue)].parked, d.tenant.changed = naiveParking{}, true
			d.offer(p, q.naiveQueue)
		}
	}
}
