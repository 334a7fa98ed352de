package admission

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file finds the reasons that block all tenants of a track, for a shedding report.

// trackReasons are the reasons that hold every tenant in a track. all applies to any demand. slot and tokens
// are by class, for demand that needs a slot and for rate-only demand.
type trackReasons struct {
	index  int // the track's index in pool.tracks
	all    Reason
	slot   [classCount]Reason
	tokens [classCount]Reason
}

// of returns why a flow with these totals is held. A track-wide reason can take precedence over the
// tenant's own.
func (r *trackReasons) of(at *flowTotals) Reason {
	switch {
	case at.held != ReasonNone:
		return firstReason(at.held, r.all)
	case at.queued && at.slot:
		return r.slot[at.class]
	case at.queued:
		return r.tokens[at.class]
	}
	return ReasonNone
}

// reasonsOf returns the reasons that block all work in a track. They are zero for a track that has no queued or held
// work.
func (v *shedView) reasonsOf(tr *track) trackReasons {
	if i, found := v.searchTrack(tr); found {
		return v.tracks[i]
	}
	return trackReasons{}
}

func (v *shedView) searchTrack(tr *track) (i int, found bool) {
	return slices.BinarySearchFunc(v.tracks, tr.index, func(r trackReasons, index int) int { return r.index - index })
}

// sharedReason returns why the limits of the given kinds refuse even the smallest request of class k in the track, for
// any tenant. It returns ReasonNone if they do not.
func (tr *track) sharedReason(k classKind, rateOnly bool, kinds limitKinds, now Instant) Reason {
	var l limitList
	l.startTrack(tr, k, rateOnly, kinds, now)
	return l.firstReason()
}

// sharedReasons is sharedReason for each class and kind of demand. Only slots differ by class.
func (tr *track) sharedReasons(now Instant) trackReasons {
	const others = sharedLimits &^ allSlots
	p, own := tr.lane.pool, trackReasons{index: tr.index, all: tr.sharedReason(entitled, true, others, now)}
	withSlot := own.all
	if p.buckets.HasConcurrent() {
		withSlot = tr.sharedReason(entitled, false, others, now)
	}
	for k := range classCount {
		own.tokens[k], own.slot[k] = own.all, withSlot
		if p.caps.Max() > 0 {
			own.add(k, false, tr.sharedReason(k, false, sharedLimits&allSlots, now))
		}
	}
	return own
}

// awaitedBuckets are POOL buckets whose tokens are set aside for queued work that lacks them. They block, for the
// reason why, the lane and class that turn identifies (see track.turn) and all later ones.
type awaitedBuckets struct {
	turn    int
	why     Reason
	buckets limit.Mask
}

func withAwaited(all []awaitedBuckets, more awaitedBuckets) []awaitedBuckets {
	switch i := slices.IndexFunc(all, func(a awaitedBuckets) bool { return a.turn == more.turn && a.why == more.why }); {
	case i >= 0:
		all[i].buckets = all[i].buckets.Or(more.buckets)
	case more.buckets.Any():
		all = append(all, more)
	}
	return all
}

// add records a reason that holds one class and kind of demand.
func (r *trackReasons) add(k classKind, rateOnly bool, why Reason) {
	if rateOnly {
		r.tokens[k] = firstReason(r.tokens[k], why)
		r.all = r.tokens[entitled]
	} else {
		r.slot[k] = firstReason(r.slot[k], why)
	}
}

// findHeld fills v.tracks with the reasons that block each busy track. It examines the first waiter or job of
// every fair queue, whether or not a poll is waiting for it.
func (v *shedView) findHeld() {
	p := v.pool
	for _, l := range p.lanes {
		for _, tr := range l.busy {
			v.tracks = append(v.tracks, tr.sharedReasons(v.at))
		}
	}
	if !p.sharesCapacity() || p.wanting.Len() == 0 {
		return
	}
	var awaited []awaitedBuckets
	v.s.walk(p, []*poll{p.readerPoll(nil, v.at)}, &setAsides{}, v.at, func(h head) bool {
		why := h.reason(v.at)
		v.lacked, v.lacksSlot = v.lacked.Or(h.lacks).Or(h.stuck), v.lacksSlot || h.lacksSlot
		if own, _ := v.searchTrack(h.Flow.track); h.aside {
			h.keeps, h.keepsBelow = limit.Mask{}, h.keeps
		} else {
			v.tracks[own].add(h.class(), h.Source == fromRateWaiters, why)
		}
		if why == ReasonNone || (h.jobs() && h.lease.Until == 0) {
			return true
		}
		awaited = withAwaited(awaited, awaitedBuckets{h.turn, why, h.lacks.And(h.keeps)})
		awaited = withAwaited(awaited, awaitedBuckets{h.turn + 1, why, h.lacks.And(h.keepsBelow)})
		return true
	})
	for _, a := range awaited {
		v.holdBehind(a)
	}
}

// holdBehind records a.why as a reason for each track and class, from a.turn on, that takes from one of the awaited
// buckets.
func (v *shedView) holdBehind(a awaitedBuckets) {
	rates := a.buckets.AndNot(v.pool.buckets.Concurrent())
	for i := range v.tracks {
		own := &v.tracks[i]
		for k := range classCount {
			if tr := v.pool.tracks[own.index]; tr.turn(k) >= a.turn {
				own.add(k, false, onlyIf(tr.takes.Overlaps(a.buckets), a.why))
				own.add(k, true, onlyIf(tr.takes.Overlaps(rates), a.why))
			}
		}
	}
}

// reason returns why the waiter or job h is blocked by the pool's buckets or by slots that are set aside, or
// ReasonNone if it is ready.
func (h *head) reason(now Instant) (why Reason) {
	if h.ready() {
		return why
	}
	var l limitList
	l.start(h.Flow, &need{Usage: h.usage}, usableSlots|poolTokens, now)
	for l.next() {
		if b, n := l.bucket(), l.asked(); b == nil {
			why = onlyIf(h.lacksSlot && l.room() > 0, l.shortReason())
		} else if h.stuck.Or(h.lacks).Has(b) {
			why = firstReason(why, cmp.Or(l.reason(), refusal(b, n, l.lane.leaveFor(h.Flow, b, n), FairShare), l.shortReason()))
		}
	}
	return why
}

// allAsides returns what is set aside in the pool's limits. It computes that once for all rows of a report.
func (v *shedView) allAsides() *setAsides {
	if v.asides == nil {
		v.asides = new(v.s.asidesBefore(v.pool, rank{turn: math.MaxInt}, nil, v.at))
	}
	return v.asides
}

// checkHeld runs the limit check for one held flow.
func (v *shedView) checkHeld(c *limitCheck) {
	c.rank, c.sums = c.flow.rankOf(&c.need), &v.sums
	c.asides = v.allAsides().before(c.rank)
	// Ignore the set-asides of the flow's own fair queue, so that the retry time is that of the queue's next claim,
	// whichever tenant gets it.
	c.asides.ignored = c.flow.class(c.rank.class())
	c.run()
}
