package simulate

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// idleTime sums the slot-seconds for which slots were free although some work could have used them. Slots
// that are reserved, or free because a lane yields, do not count.
type idleTime struct {
	// slots is the idle time for which the engine is responsible: an Acquire was queued, or a job was due and a
	// long poll was waiting for it. It should be zero.
	slots float64
	// unasked is the idle time during which nobody was requesting a permit for the work: it was due while all
	// workers were busy or between polls, or it was shed and waiting to retry.
	unasked float64

	now, unaskedNow int64
	// graceUntil is one tickInterval after a queued job was last shed or missed its deadline. The engine may need
	// until then, its next tick, to hand out what was set aside for that job, so that idle time is not added
	// to slots.
	graceUntil admission.Instant
}

// pass adds an interval during which the numbers of idle slots did not change.
func (i *idleTime) pass(from, to admission.Instant) {
	i.slots += float64(i.now) * max(to.Sub(max(from, i.graceUntil)), 0).Seconds()
	i.unasked += float64(i.unaskedNow) * to.Sub(from).Seconds()
}

// measure counts the slots that are idle from now on. Going lane by lane, it assigns the free slots to the
// work that could use them.
func (l *ledger) measure() {
	if !l.run.audited() {
		return
	}
	l.idle.now, l.idle.unaskedNow = 0, 0
	for _, ln := range l.lanes {
		ln.planned = ln.mayKeepFromHigher()
	}
	for _, ln := range l.lanes {
		ln.planned = 0
		for _, g := range l.run.groups {
			g.unplanned = 0
			if g.takesFrom(ln) {
				for _, w := range g.parked {
					g.unplanned += w.room()
				}
			}
		}
		for _, tr := range ln.tracks { // due jobs come first: slots are set aside for them between polls
			tr.planning = (planning{spare: min(ln.freeSlots(), tr.tokens())})
			if tr.spare > 0 {
				tr.count()
				claimed := tr.planClaims()
				l.idle.now += claimed
				l.idle.unaskedNow += tr.plan(tr.due - claimed)
			}
		}
		for _, tr := range ln.tracks {
			ln.planned += tr.mayKeep()
		}
		for _, tr := range ln.tracks {
			l.idle.now += tr.plan(tr.waiting)
			l.idle.unaskedNow += tr.plan(tr.away)
		}
	}
}

// planning is a track's scratch state during ledger.measure.
type planning struct {
	// spare is how many more of its jobs the pool could serve, and planned how many have a slot.
	spare, planned int64
	// due and waiting count the track's eligible due jobs and queued Acquires that fit under their tenants'
	// caps. away counts its jobs that the pool shed and that will retry.
	due, waiting, away int64
}

// plan assigns free slots to at most n of the track's jobs, and returns how many got one.
func (tr *track) plan(n int64) int64 {
	n = max(min(n, tr.spare, tr.lane.freeSlots()), 0)
	tr.spare, tr.planned = tr.spare-n, tr.planned+n
	tr.lane.planned += n
	return n
}

// planClaims assigns free slots to the track's due jobs that waiting long polls could claim, and returns how many got one.
func (tr *track) planClaims() (claimed int64) {
	for _, g := range tr.lane.ledger.run.groups {
		if g.takes(tr) {
			n := tr.plan(min(tr.due-claimed, g.unplanned))
			claimed, g.unplanned = claimed+n, g.unplanned-n
		}
	}
	return claimed
}

// mayKeep returns how many more slots the engine may be setting aside for the track's due jobs, which lack
// tokens or may be held by their tenant's limits. That is at most one poll's max_items for each class.
func (tr *track) mayKeep() int64 {
	var due, room int64
	for _, d := range tr.loads {
		if d.stream.by == nil {
			due += d.queued // includes stuck jobs, which leave the engine's queue only once they are first in it
		}
	}
	if !slices.ContainsFunc(tr.loads, func(d *load) bool { return d.stream.by == nil && d.queued > 0 && !d.stuck }) {
		return 0
	}
	for _, f := range tr.lane.ledger.run.fleets {
		if f.workers.kind.due() && f.polls.takes(tr) {
			room = max(room, classes*f.workers.MaxItems)
		}
	}
	return max(min(due, room)-tr.planned, 0)
}

// mayKeepFromHigher returns how many slots the engine may be setting aside for the lane's jobs ahead of higher lanes: one
// if the lane may be owed its min_share.
func (ln *lane) mayKeepFromHigher() int64 {
	if ln.policy.MinShare == 0 {
		return 0
	}
	for _, tr := range ln.tracks {
		tr.planning = planning{}
		if tr.mayKeep() > 0 {
			return 1
		}
	}
	return 0
}

// count fills in the track's due, waiting and away.
func (tr *track) count() {
	for i := range tr.lane.contests {
		for _, q := range tr.lane.contests[i].queues {
			if q.track == tr {
				tr.waiting += min(q.waiting, q.room(false))
				tr.due += min(q.due, max(q.room(true)-q.waiting, 0))
			}
		}
	}
	for _, d := range tr.loads {
		if !d.stuck {
			tr.away += d.away
		}
	}
}

// freeSlots returns how many more permits the pool has slots for in this lane, after leave_slots and the
// slots that measure has already assigned.
func (ln *lane) freeSlots() int64 {
	l, free := ln.ledger, int64(1<<53)
	if l.policy.MaxActive == 0 {
		return free
	}
	for _, above := range l.lanes[:ln.rank+1] {
		held := int64(0)
		for _, below := range l.lanes[above.rank:] {
			held += below.active + below.planned
		}
		free = min(free, l.policy.MaxActive-above.policy.LeaveSlots-held)
	}
	return free
}

// tokens is how many of the track's jobs the POOL buckets have tokens for, above the reserves and what may
// be set aside for other work.
func (tr *track) tokens() int64 {
	ln, n := tr.lane, int64(1<<53)
	for i := range ln.ledger.buckets {
		if !tr.takes.has(i) {
			continue
		}
		cost := int64(1)
		for _, d := range tr.loads {
			if d.queued+d.away > 0 && !d.stuck {
				cost = max(cost, d.charges[i])
			}
		}
		n = min(n, (ln.available(i)-ln.reserve(i)-tr.setAside(i))/cost)
	}
	return n
}

// setAside returns the most tokens of the i-th bucket that the engine may have set aside for work that goes before
// the track's. That covers the first entitled and the first borrowing job of each load, and all due jobs once the
// bucket may be delaying work (see ledger.scarce). A lower lane with a min_share may go first with its first jobs.
func (tr *track) setAside(i int) (n int64) {
	l := tr.lane.ledger
	for _, d := range l.loads {
		jobs, below := min(d.queued, classes), d.track.lane.rank > tr.lane.rank
		switch {
		case d.stuck || (below && d.track.lane.policy.MinShare == 0) || (d.track == tr && !tr.mixed()):
			continue
		case !below && d.stream.by == nil && l.scarce.has(i):
			jobs = d.queued
		}
		n += jobs * d.charges[i]
	}
	return n
}

// mixed reports whether the track has both due jobs and Acquires.
func (tr *track) mixed() bool {
	due := func(d *load) bool { return d.stream.by == nil && d.queued > 0 }
	direct := func(d *load) bool { return d.stream.by != nil && d.queued+d.away > 0 }
	return slices.ContainsFunc(tr.loads, due) && slices.ContainsFunc(tr.loads, direct)
}
