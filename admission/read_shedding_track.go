package admission

import (
	"cmp"
	"math"
	"slices"
)

// This file finds what holds every tenant of a track, for a shedding report.

// trackReasons are the reasons that hold every tenant in a track. all applies to any demand. slot and tokens
// are by class, for demand that needs a slot and for rate-only demand.
type trackReasons struct {
	index  int // the track's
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

// reasonsOf returns what holds a track's work. A track that is not busy has none to hold.
func (v *shedView) reasonsOf(tr *track) trackReasons {
	if i, found := slices.BinarySearchFunc(v.tracks, tr.index, func(r trackReasons, index int) int { return r.index - index }); found {
		return v.tracks[i]
	}
	return trackReasons{}
}

// sharedReason returns why limits of these kinds refuse even the smallest work of a track's class, whatever the tenant.
func (tr *track) sharedReason(k classKind, rateOnly bool, kinds limitKinds, now Instant) Reason {
	var l limitList
	l.startTrack(tr, k, rateOnly, kinds, now)
	return l.firstReason()
}

// addTracks adds the busy tracks to the report, with the reason for each class and kind of demand.
func (v *shedView) addTracks(reason func(tr *track, k classKind, rateOnly bool) Reason) {
	for _, l := range v.pool.lanes {
		for _, tr := range l.busy {
			own := trackReasons{index: tr.index}
			for k := range classCount {
				own.slot[k], own.tokens[k] = reason(tr, k, false), reason(tr, k, true)
			}
			own.all = own.tokens[entitled]
			v.tracks = append(v.tracks, own)
		}
	}
}

// blockedHeads has the reasons of the heads that the pool's tokens or slots hold.
type blockedHeads struct {
	byQueue map[blockedQueue]Reason
	// byBucket has those of the heads that wait for a POOL bucket and keep it, by its index. Each takes precedence over
	// the one before.
	byBucket map[int][]turnReason
}

type blockedQueue struct {
	track    *track
	class    classKind
	rateOnly bool
}

type turnReason struct {
	turn int
	why  Reason
}

func (all *blockedHeads) add(h *head, why Reason) {
	if all.byQueue == nil {
		all.byQueue, all.byBucket = map[blockedQueue]Reason{}, map[int][]turnReason{}
	}
	queue := blockedQueue{h.Flow.track, h.class(), h.Source == fromRateWaiters}
	if all.byQueue[queue] = firstReason(all.byQueue[queue], why); h.entries() && h.lease.Until == 0 {
		return
	}
	for i := range h.lacks.And(h.keeps).Indexes() {
		if was := all.inBucket(i, h.turn); firstReason(was, why) != was {
			all.byBucket[i] = append(all.byBucket[i], turnReason{h.turn, why})
		}
	}
}

// inBucket returns the first reason of the heads up to a turn that wait for a bucket.
func (all *blockedHeads) inBucket(index, turn int) (why Reason) {
	for _, r := range all.byBucket[index] {
		if r.turn <= turn {
			why = r.why
		}
	}
	return why
}

// findHeld examines the first work of every fair queue, whether or not it is polled.
func (setAsideRule) findHeld(v *shedView) {
	var blocked blockedHeads
	if p := v.pool; p.sharesCapacity() && p.wanting.Len() > 0 {
		all := p.anyPoll()
		all.observes = true
		v.walk(p, []*poll{all}, &setAsides{}, v.at, func(h head) bool {
			if why := h.reason(v.at); why != ReasonNone {
				blocked.add(&h, why)
			}
			return true
		})
	}
	v.addTracks(func(tr *track, k classKind, rateOnly bool) Reason {
		why := firstReason(tr.sharedReason(k, rateOnly, sharedLimits, v.at), blocked.byQueue[blockedQueue{tr, k, rateOnly}])
		takes := tr.takes
		if rateOnly {
			takes = takes.AndNot(v.pool.buckets.Concurrent())
		}
		for i := range takes.Indexes() {
			why = firstReason(why, blocked.inBucket(i, tr.lane.turn(k)))
		}
		return why
	})
}

// reason returns why the pool's tokens, or the slots that are set aside, hold an examined head.
func (h *head) reason(now Instant) (why Reason) {
	if h.ready() {
		return why
	}
	var l limitList
	for l.start(h.Flow, &need{Usage: h.usage}, usableSlots|poolTokens, now); l.next(); {
		if b, n := l.bucket(), l.asked(); b == nil {
			why = onlyIf(h.lacksSlot && l.room() > 0, l.shortReason())
		} else if h.stuck.Or(h.lacks).Has(b) {
			why = firstReason(why, cmp.Or(l.reason(), refusal(b, n, l.lane.leaveFor(h.Flow, b, n), FairShare), l.shortReason()))
		}
	}
	return why
}

// checkHeld walks the pool once for all rows.
func (setAsideRule) checkHeld(v *shedView, c limitCheck) limitCheck {
	if v.asides == nil {
		v.asides = new(v.asidesBefore(v.pool, rank{turn: math.MaxInt}, nil, v.at))
	}
	c.rank, c.sums = c.flow.rankOf(&c.need), &v.sums
	c.asides = v.asides.before(c.rank)
	// The time is that of the queue's next claim, whichever tenant gets it.
	c.asides.ignored = c.flow.class(c.rank.class())
	c.run()
	return c
}
