package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file is the reservation rule for a tenant's own slots: max_active and lane_max_active.
//
// Work at its tenant's cap leaves the fair queue, and loses what it had set aside in the pool. If the tenant's
// later work took each slot that is freed, it would never be served. So the first work of a source keeps one of
// the tenant's slots, but only if that helps: an idle slot is lost, and tokens that nobody else takes accumulate
// without one.

// How far away tokens may be for a slot to be kept. A job that took the slot meanwhile could hold it far longer.
const (
	shortWait = 5 * time.Second
	// contestedWait applies once others have taken some of the tokens.
	contestedWait = time.Minute
)

// capAside returns how many slots the tenant's earlier work, in the lanes from a rank down, keeps from a need.
func (f *flow) capAside(n *need, rank int, now Instant) (aside int64) {
	f.scanOwnSlots(n, rank, now, func(h ownHead) { aside += h.amount })
	return aside
}

// scanOwnSlots calls visit for the work that capAside counts.
func (f *flow) scanOwnSlots(n *need, rank int, now Instant, visit func(ownHead)) {
	t := f.tenant
	if t.entries+t.waiting == 0 || !t.pool.featureLevel.has(setAside) {
		return
	}
	var sums ownSums
	for _, other := range t.flows {
		for src := fromEntries; src <= fromWaiters && rank <= other.lane.rank && other.lane.rank <= f.lane.rank; src++ {
			if other.hasHead(src) && other.precedes(src, other.arrival(src), f, n) && other.keepsSlot(src, other.lane != f.lane, &sums, now) {
				visit(ownHead{other, other.headUsage(src), 1})
			}
		}
	}
}

// capAsideReason returns the cap whose free slots are all set aside for the tenant's earlier work, or ReasonNone.
func (f *flow) capAsideReason(n *need, sums *ownSums, now Instant) Reason {
	t := f.tenant
	for _, own := range f.tenantCaps() {
		// Each flow keeps at most two.
		if room := own.Room(&t.active); room <= 2*int64(len(t.flows)) && room <= sums.slots(f, n, own.Rank, now) {
			return tenantCapReason(own)
		}
	}
	return ReasonNone
}

// keepsSlot reports whether a source's first work keeps one of its tenant's slots from later work in its lane or below. Once
// the tenant has taken a slot, it does if its tokens are near or overdue. Entries that have their tokens keep one
// for the next poll. A busy worker may not come for long, so only lower lanes wait for one.
func (f *flow) keepsSlot(src source, fromBelow bool, sums *ownSums, now Instant) bool {
	due, lease := f.row.sources[src].tokensDue, f.leaseFor(src, now)
	awaited := lease.live(now) || fromBelow && f.hasWorker(now)
	if src == fromEntries && !awaited || src != fromEntries && due == 0 {
		return false
	}
	n := f.headNeed(src)
	if !f.accumulates(src, &n.Usage, now) || !f.hasOwnTokens(&n, sums, now) {
		return false
	}
	at, _ := f.narrowTokensAt(&n.Usage, now)
	if src == fromEntries && at == now {
		return fromBelow || lease.spare
	}
	near := shortWait
	if at > due {
		near = contestedWait
	}
	return due != 0 && (at <= now.Add(near) || due <= now)
}

// narrowTokensAt returns when the refilling POOL buckets with a category or a meter will have a usage's tokens,
// and which of them it takes from. Later work cannot pass it in the others.
func (f *flow) narrowTokensAt(u *limit.Usage, now Instant) (at Instant, takes limit.Mask) {
	p := f.lane.pool
	at = now
	for b := range p.buckets.View(now).Buckets(limit.PoolScope, u) {
		if p.narrow.Has(&b) && b.Charge() > 0 && b.Accumulates() {
			at, takes = max(at, b.ReadyAt(b.Charge(), f.lane.leave(&b))), takes.Or(b.Mask())
		}
	}
	return at, takes
}

// noteTokensDue follows a grant of a slot to a flow. It records when the tokens are due for the tenant's work in
// that lane and above. Work whose tokens go to a higher lane is left out, since a slot would not help it.
func (s *scheduler) noteTokensDue(granted *flow) {
	t := granted.tenant
	if !t.pool.narrow.Any() || t.entries+t.waiting == 0 || !t.hasCaps() || !s.featureLevel.has(setAside) {
		return
	}
	for _, f := range t.flows {
		for src := fromEntries; src <= fromWaiters && f.lane.rank <= granted.lane.rank; src++ {
			if f.row.sources[src].tokensDue != 0 || !f.hasHead(src) {
				continue
			}
			if at, takes := f.narrowTokensAt(new(f.headUsage(src)), s.t); takes.Any() && !takes.Overlaps(s.keptAbove(f.lane)) {
				s.setTokensDue(f, src, max(at, 1))
			}
		}
	}
}

// keptAbove returns the POOL buckets in which the current dispatch has set tokens aside for a higher lane.
func (s *scheduler) keptAbove(l *lane) (kept limit.Mask) {
	for i := range s.passed {
		if h := &s.passed[i]; h.Flow.lane.rank < l.rank {
			kept = kept.Or(h.keeps)
		}
	}
	return kept
}

func (s *scheduler) setTokensDue(f *flow, src source, at Instant) {
	if f.row.sources[src].tokensDue != at {
		s.writeFlow(f).sources[src].tokensDue = at
	}
}

// forgetTokensDue is for a new policy, under which tokens can be late although nobody took them.
func (s *scheduler) forgetTokensDue(p *pool) {
	collection.Scan(p.wanting, func(key wantKey) bool {
		for _, f := range key.tenant.flows {
			s.setTokensDue(f, fromEntries, 0)
			s.setTokensDue(f, fromWaiters, 0)
		}
		return true
	})
}
