package admission

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the reservation rule for what tenants share: POOL buckets and slots.
//
// The first work of each fair queue is examined in fair order. Work that is not granted has its cost set
// aside, and later work may take only what is above that amount, so small requests cannot starve a large
// one. It accumulates in the narrow buckets first, then takes a slot, and only then accumulates in the
// buckets that all work needs, so a slow limit of one category never stalls the pool. Work that a bucket
// refuses which does not accumulate sets nothing aside.
//
// Set-asides are derived from the queues, not stored. Dispatch and every read find them by the same walk.
// fair_aside_own.go has the same rule for a tenant's own buckets, and fair_aside_cap.go for its slots.

// rank is a place in a pool's fair order: the turn of a lane and class, then a position in it.
type rank struct {
	turn int
	position
}

func (r rank) before(o rank) bool { return r.turn < o.turn || r.turn == o.turn && r.Before(o.position) }

// arrivalRank returns where a new request of the flow would be.
func (f *flow) arrivalRank() rank {
	k := f.kind()
	return rank{f.lane.turn(k), position{Tag: f.laneTag(k), Seq: math.MaxUint64, Flow: f}}
}

// A head is the first work of one fair queue: a waiter or a due entry.
type head struct {
	rank
	usage limit.Usage
	// polled means that a poll of this log entry has room for it. lease is that of a poll that waits for it.
	polled bool
	lease  pollLease

	// stuck are the POOL buckets that refuse it and do not accumulate, and lacks the others that refuse it.
	stuck, lacks limit.Mask
	lacksSlot    bool
	// misfit means that it must be parked, because work behind it in the same queue may fit.
	misfit bool
	// keeps are the POOL buckets in which its cost is set aside, and slots how many slots are.
	keeps limit.Mask
	slots int64
}

func (h *head) entries() bool    { return h.Source == fromEntries }
func (h *head) class() classKind { return classKind(h.turn % int(classCount)) }

// ready reports whether nothing in the pool blocks it.
func (h *head) ready() bool { return !h.stuck.Any() && !h.lacks.Any() && !h.lacksSlot && !h.misfit }

// backlogBefore returns how many of the due entries behind the head, itself included, would be served
// before a rank.
func (h *head) backlogBefore(at rank) int64 {
	f := h.Flow
	due := f.track.dueDepth
	if f.row.lease.pins() {
		due = f.due
	} else if f.skipped { // it is out of the queue only for this dispatch
		due += f.due
	}
	if at.turn == h.turn {
		spec := grantSpec{Usage: h.usage}
		due = min(due, 1+mulDiv(max(at.Tag-h.Tag, 0), f.tenant.config.weight, f.amountOf(&spec, h.class()), MaxSlots))
	}
	return max(due, 1)
}

// hasHeads reports whether appendHeads may find any in the lane.
func (l *lane) hasHeads(polls []*poll, now Instant) bool {
	return l.positions != [classCount]int{} && (l.waiters > 0 || len(polls) > 0 || l.awaited(now))
}

// pinnedHeads is how many of a queue's flows with a lease of their own are heads. While the first awaits its poll,
// later work would pass the next ones.
const pinnedHeads = 4

// appendHeads appends the heads of a lane's class in fair order. Due entries count only if one of the polls
// has room for them, or a poll waits for them.
func (s *State) appendHeads(heads []head, l *lane, k classKind, polls []*poll, now Instant) []head {
	if l.yielding || l.positions[k] == 0 {
		return heads
	}
	from, ofTrack := len(heads), 0
	add := func(at position, polled bool) {
		own := rank{l.turn(k), at}
		for i := ofTrack; i < len(heads); i++ {
			if heads[i].rank == own {
				return
			}
		}
		heads = append(heads, head{rank: own, usage: at.Flow.headUsage(at.Source), polled: polled, lease: at.Flow.leaseFor(at.Source, now)})
	}
	for _, tr := range l.busy {
		if ofTrack = len(heads); tr.queued[k] == 0 {
			continue
		}
		for src := fromWaiters; src <= fromRateWaiters && l.waiters > 0; src++ {
			if at, ok := tr.classes[k].Front(src); ok {
				add(at, false)
			}
		}
		leased := l.lease.live(now)
		for _, q := range polls {
			if at, ok := s.offered(q, tr, k); ok {
				add(at, true)
			}
			leased = leased && (q.tenant != nil || !q.wants(l))
		}
		if leased {
			if at, ok := tr.classes[k].Front(fromEntries); ok {
				add(at, false)
			}
		}
		for i := range min(tr.classes[k].Len(fairqueue.Pinned), pinnedHeads) {
			add(tr.classes[k].PinnedAt(i), false)
		}
	}
	if len(heads)-from > 1 {
		slices.SortFunc(heads[from:], func(a, b head) int { return a.Compare(b.position) })
	}
	return heads
}

// setAsides is what the work ahead of some place in the fair order keeps from the work at that place.
type setAsides struct {
	// ahead are the heads that keep something, in fair order. buckets is the union of their keeps.
	ahead   []head
	buckets limit.Mask
	// stale means that a log entry would grant a waiter or park work ahead, or find a head behind its tenant's other work.
	stale bool
}

// add records what an examined head keeps from the work behind it.
func (a *setAsides) add(h *head) {
	a.stale = a.stale || h.misfit || !h.entries() && h.ready() // the zero head is of entries
	if h.keeps.Any() || h.slots > 0 {
		a.ahead, a.buckets = append(a.ahead, *h), a.buckets.Or(h.keeps)
	}
}

// examine finds what blocks a head behind these set-asides, and what it keeps in turn.
func (s *State) examine(h *head, a *setAsides, now Instant) {
	f, p := h.Flow, h.Flow.lane.pool
	var takes limit.Mask
	for b := range p.buckets.View(now).Buckets(limit.PoolScope, &h.usage) {
		n, own := b.Charge(), f.lane.leave(&b)
		if n == 0 {
			continue
		}
		takes.Add(&b)
		switch {
		case b.Gives(n, a.leave(h.rank, &b, n, false)):
		case b.Accumulates() || b.Gives(n, own):
			h.lacks.Add(&b)
		default:
			h.stuck.Add(&b)
			h.misfit = h.misfit || parksOn(&b, own, h.entries())
		}
	}
	if w := f.headWaiter(h.Source); w != nil && (w.Keys != "" || w.lock != nil && f.tenant.keyedEntries > 0) {
		h.misfit = s.waiters.parkingOf(w, now).until != 0
	}
	h.lacksSlot = h.Source != fromRateWaiters && !a.slotFor(h.rank)
	if h.stuck.Any() || h.misfit {
		return
	}
	if h.keeps = takes.And(p.narrow); h.lacks.Overlaps(p.narrow) {
		h.keeps = h.keeps.AndNot(a.notNeededYet(h, now))
		return
	}
	if h.slots = h.lease.slots; !h.lacksSlot {
		h.keeps = takes
	}
}

// notNeededYet returns the narrow buckets that would refill a head's tokens from empty while it waits for
// a slower one. Setting them aside already would stall the other work that takes from them.
func (a *setAsides) notNeededYet(h *head, now Instant) (early limit.Mask) {
	l := h.Flow.lane
	if h.keeps.Len() == 1 {
		return early
	}
	slowest, view := now, l.pool.buckets.View(now)
	for b := range view.Buckets(limit.PoolScope, &h.usage) {
		if h.keeps.Has(&b) {
			slowest = max(slowest, b.ReadyAt(b.Charge(), l.leaveFor(h.Flow, &b, b.Charge())))
		}
	}
	for b := range view.Buckets(limit.PoolScope, &h.usage) {
		if b.RefillsBefore(b.Charge(), l.leaveFor(h.Flow, &b, b.Charge()), slowest) {
			early.Add(&b)
		}
	}
	return early
}

// leave returns the tokens that work at a rank must leave in a POOL bucket when it takes n: its lane's and
// its tenant's reserves, or what is set aside ahead of it if that is more.
func (a *setAsides) leave(at rank, b *limit.Bucket, n int64, noWait bool) int64 {
	own := at.Flow.lane.leaveFor(at.Flow, b, n)
	if !a.buckets.Has(b) {
		return own
	}
	var first, backlog int64
	for i := range a.ahead {
		h := &a.ahead[i]
		if !h.keeps.Has(b) || noWait && h.turn == at.turn && at.Flow.lagsMore(h.Flow, b) {
			continue
		}
		if !noWait && h.guardsReserve(at, b) {
			own = max(own, at.Flow.lane.leave(b)+at.Flow.reserveWith(b, n, 0))
		}
		cost, _ := b.ChargeFor(&h.usage)
		first = min(max(first, h.Flow.lane.leaveFor(h.Flow, b, cost))+cost, maxAsked)
		if h.lease.lacked.Has(b) {
			backlog += mulDiv(cost, h.backlogBefore(at)-1, 1, b.Capacity())
		}
	}
	// A poll that lacked tokens comes back for more than one entry. What would overflow is not kept for it,
	// but a bucket that a burst has just filled does not overflow.
	most := b.Capacity()
	if !b.Bursts() {
		most -= n
	}
	return max(own, first, min(first+backlog, most))
}

// slotFor reports whether work at a rank can take a slot, beyond those that are set aside ahead of it.
func (a *setAsides) slotFor(at rank) bool {
	l, k := at.Flow.lane, classKind(at.turn%int(classCount))
	for _, shared := range l.pool.caps.For(l.rank) {
		if room := l.roomUnder(shared, k); room <= 0 || room <= a.slotsFrom(shared.Rank, at) {
			return false
		}
	}
	return true
}

// slotsFrom counts the slots that the lanes from a rank down keep from the work at a place.
func (a *setAsides) slotsFrom(lane int, at rank) (n int64) {
	for i := range a.ahead {
		if h := &a.ahead[i]; h.slots > 0 && h.Flow.lane.rank >= lane {
			n += min(h.slots, h.backlogBefore(at))
		}
	}
	return n
}

// readyAt returns when the POOL buckets will have a head's tokens above these set-asides.
func (a *setAsides) readyAt(h *head, now Instant) Instant {
	at := now
	for b := range h.Flow.lane.pool.buckets.View(now).Buckets(limit.PoolScope, &h.usage) {
		if n := b.Charge(); n > 0 {
			at = max(at, b.ReadyAt(n, a.leave(h.rank, &b, n, false)))
		}
	}
	return at
}

// walk examines the pool's heads in fair order until visit returns false. visit is given the set-asides
// ahead of its head.
func (s *State) walk(p *pool, polls []*poll, now Instant, visit func(head, setAsides) bool) {
	var a setAsides
	var sums ownSums
	var room [4]head
	var last head // added only when it is needed, since most walks meet one head
	for _, l := range p.lanes {
		if !l.hasHeads(polls, now) {
			continue
		}
		for k := range classCount {
			for _, h := range s.appendHeads(room[:0], l, k, polls, now) {
				if h.Flow.dirty && !s.fair.queueable(h.Flow, h.Source, &sums) { // this log entry has just ended or held it
					continue
				}
				a.add(&last)
				if s.examine(&h, &a, now); !visit(h, a) {
					return
				}
				if last = h; h.polled && polls[0].observes && h.lease.until == 0 {
					last = head{}
				}
			}
		}
	}
}

// asidesBefore returns what is set aside ahead of a rank.
func (s *State) asidesBefore(at rank, polls []*poll, now Instant) (a setAsides) {
	var sums ownSums
	s.walk(at.Flow.lane.pool, polls, now, func(h head, _ setAsides) bool {
		if h.before(at) {
			a.add(&h)
			a.stale = a.stale || (h.keeps.Any() || h.slots > 0) && h.Flow.behindOwnWork(h.Source, &sums, now)
		}
		return h.before(at)
	})
	return a
}

// rankOf returns the place of a request or due entry of the flow. Work that is not in a fair queue ranks as
// an arrival.
func (f *flow) rankOf(n *need) rank {
	if n.turnless {
		return rank{f.lane.turn(f.kind()), position{Tag: math.MaxInt64, Flow: f}}
	}
	src := n.source()
	if n.single && n.seq == notWaiting || f.row == nil || !f.row.sources[src].state.queued() {
		return f.arrivalRank()
	}
	at := rank{f.lane.turn(f.row.sources[src].state.class()), f.front(src)}
	if n.seq != f.arrival(src) {
		at.Seq++ // just behind its source's head
	}
	return at
}

// waitersChangeAt returns when time alone lets a log entry grant or park one of the pool's first waiters.
func (s *State) waitersChangeAt(p *pool) Instant {
	at := logtime.Never
	if p.waiting == 0 {
		return at
	}
	if !s.featureLevel.has(setAside) {
		return p.legacyWaitersChangeAt(s.t)
	}
	var sums ownSums
	s.walk(p, nil, s.t, func(h head, ahead setAsides) bool {
		switch {
		case h.Flow.behindOwnWork(h.Source, &sums, s.t):
			at = s.t
		case h.entries():
			at = min(at, h.lease.until)
		case h.misfit:
			at = s.t
		case !h.lacksSlot:
			at = min(at, ahead.readyAt(&h, s.t))
		}
		return at > s.t
	})
	return at
}
