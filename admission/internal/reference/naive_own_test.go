package reference

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// In a tenant's own buckets, its work goes by lane and then by arrival. Whether earlier work has its cost set
// aside there also depends on the pool, which the rules do not watch for each tenant. So a source is found
// to be behind, or no longer, only when something happens to its tenant, at its turn, or after naiveRecheck.

const naiveRecheck = time.Second

// arrival is the order of a source's first work within its tenant.
func (n *naive) arrival(d *naiveDemand, source int) uint64 {
	if queue := n.queue(d, source); source != dueSource && len(queue) > 0 {
		return queue[0].seq
	}
	return d.arrived
}

// arrive notes that another entry has become a demand's first.
func (n *naive) arrive(d *naiveDemand) {
	n.seq++
	d.arrived, d.passedOver = n.seq, false
}

// givesWay reports whether a demand's entries go behind one of its waiters. Once a waiter has been served
// before an entry, later ones no longer pass it.
func (d *naiveDemand) givesWay(w *naiveWaiter) bool { return !d.passedOver || w.seq < d.arrived }

// ownAside is what the tenant's earlier work keeps in a TENANT or KEY bucket from work of a demand.
func (n *naive) ownAside(p *naivePool, d *naiveDemand, arrived uint64, keys admission.Keys, b admission.BucketPolicy) (aside int64) {
	for _, other := range d.tenant.demands {
		for source := range sources {
			want, seq, ok := n.rival(p, other, source, keys, b)
			earlier := p.rank(other.lane) < p.rank(d.lane) || other.lane == d.lane && seq < arrived
			if ok && earlier && want.takes(b) && n.gains(p, other, want) {
				aside += want.tokens(b)
			}
		}
	}
	return aside
}

// rival is the first work of a source that competes for a bucket, and its arrival. Entries need a lease.
func (n *naive) rival(p *naivePool, d *naiveDemand, source int, keys admission.Keys, b admission.BucketPolicy) (naiveWant, uint64, bool) {
	if b.Scope == admission.ScopeKey {
		if w := n.firstOnKey(d, source, b.Key, keyValues(keys)[b.Key]); w != nil {
			return wantOf(w.op), w.seq, true
		}
	} else if head := n.headOf(p, d, source); head != nil && (source != dueSource || p.leaseOf(d, n.t).until > n.t) {
		return head.want, n.arrival(d, source), true
	}
	return naiveWant{}, 0, false
}

// firstOnKey is the first waiter of a source with that value of a key which is queued, or waits for keys to refill.
func (n *naive) firstOnKey(d *naiveDemand, source int, key, value string) *naiveWaiter {
	for _, w := range n.lined(d) {
		waits := w.parked.until != 0 && w.parked.bucket == "" || w.parked.until == 0 && !n.atLock(w)
		if w.source() == source && keyValues(w.op.Keys)[key] == value && waits {
			return w
		}
	}
	return nil
}

// gains reports whether holding later work back helps some work: no pause or cap holds it, nor a bucket
// that does not accumulate.
func (n *naive) gains(p *naivePool, d *naiveDemand, want naiveWant) bool {
	l := p.lane(d.lane)
	capped := !want.rateOnly && len(n.tenantSlots(p, d.tenant.id, d.lane)) > 0
	return !l.paused && !l.yielding && !capped && !slices.ContainsFunc(p.draws(d, want, n.t, allScopes...), func(b naiveDraw) bool {
		return b.tooSmall() || !b.accumulates() && !b.gives(b.leave)
	})
}

// whyBehind is the limit of the tenant that has room for a source's first work, but not above what is set aside.
func (n *naive) whyBehind(p *naivePool, d *naiveDemand, source int) admission.Reason {
	if n.headOf(p, d, source) == nil {
		return admission.ReasonNone
	}
	want, arrived := n.firstWant(p, d, source), n.arrival(d, source)
	if slices.ContainsFunc(p.draws(d, want, n.t, admission.ScopeTenant), func(b naiveDraw) bool {
		return b.gives(0) && b.short(n.ownAside(p, d, arrived, "", b.policy))
	}) {
		return admission.TenantRate
	}
	if source == rateSource || len(n.holdsAlone(p, d, source, n.t)) > 0 {
		return admission.ReasonNone
	}
	return first(n.ownSlots(p, d, arrived))
}

func (n *naive) isBehind(p *naivePool, d *naiveDemand, source int) bool {
	return n.whyBehind(p, d, source) != admission.ReasonNone
}

// firstIsBehind reports whether the first work of an order will be held or parked, at its turn at an instant.
func (n *naive) firstIsBehind(p *naivePool, at admission.Instant) bool {
	defer func(now admission.Instant) { n.t = now }(n.t)
	n.t = max(n.t, at)
	return slices.ContainsFunc(n.firsts(p, nil, nil), func(f naiveFirst) bool {
		n.examine(p, &f, nil)
		return n.isBehind(p, f.d, f.source) || f.source == dueSource && f.misfit
	})
}

// look finds which of a tenant's sources are behind, and when each is looked at again.
func (n *naive) look(p *naivePool, t *naiveTenant) {
	for _, d := range t.demands {
		for source := range sources {
			if n.headOf(p, d, source) == nil {
				d.tokensDue[source] = 0
			}
		}
	}
	for _, d := range t.demands {
		d.recheck = [sources + 1]admission.Instant{}
		for source := range sources {
			d.behind[source] = n.whyBehind(p, d, source)
			if why := d.behind[source]; why == admission.TenantCap || why == admission.LaneCap {
				d.recheck[source] = n.t.Add(naiveRecheck)
			} else if head := n.headOf(p, d, source); head != nil && (source != dueSource || len(n.tooCostly(p, t.id, d.lane, head.want)) == 0) {
				d.recheck[source] = n.tokensAt(p, d, head.want, n.arrival(d, source))
			}
		}
		if d.report.backlog > 0 { // nothing is set aside against a report
			d.recheck[sources] = n.tokensAt(p, d, d.oneItem(), 0)
		}
	}
}

// tokensAt is when to look again at work that only TENANT buckets hold, or 0: when those with the first
// reason have its tokens.
func (n *naive) tokensAt(p *naivePool, d *naiveDemand, want naiveWant, arrived uint64) admission.Instant {
	if slices.ContainsFunc(n.ownLimits(p, d.tenant.id, d.lane, want, n.t), func(l naiveLimit) bool { return !l.bucket }) {
		return 0
	}
	at, why := map[admission.Reason]admission.Instant{}, admission.ReasonNone
	for _, b := range p.draws(d, want, n.t, admission.ScopeTenant) {
		reason, ready := b.refusal(), b.readyAt(0)
		if aside := n.ownAside(p, d, arrived, "", b.policy); arrived != 0 && b.gives(0) && b.short(aside) {
			reason, ready = admission.TenantRate, min(b.readyAt(aside), n.t.Add(naiveRecheck))
		}
		if reason != admission.ReasonNone {
			at[reason], why = max(at[reason], ready), min(orElse(why, reason), reason)
		}
	}
	return at[why]
}

// recheck marks the tenants as changed whose time to be looked at has come.
func (n *naive) recheck(p *naivePool) {
	for _, d := range p.demands() {
		if slices.ContainsFunc(d.recheck[:], func(at admission.Instant) bool { return at != 0 && at <= n.t }) {
			d.tenant.changed = true
		}
	}
}

// changeAll marks all tenants as changed.
func (p *naivePool) changeAll() {
	for _, t := range p.tenants {
		t.changed = true
	}
}

// behindLimit holds a source that was found to be behind its tenant's earlier work.
func (d *naiveDemand) behindLimit(source int) []naiveLimit {
	if d.behind[source] == admission.ReasonNone {
		return nil
	}
	return []naiveLimit{{reason: d.behind[source], own: true}}
}
