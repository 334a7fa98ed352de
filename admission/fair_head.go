package admission

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file finds the heads: the first jobs and waiters of each fair queue. Dispatch examines only those, so its
// cost does not depend on the backlog.

// rank is a position in a pool's fair order. turn identifies the lane and class (see track.turn), and position
// orders work within them.
type rank struct {
	turn int
	position
}

func (r rank) before(o rank) bool {
	return r.turn < o.turn || (r.turn == o.turn && r.Before(o.position))
}

// arrivalRank returns where a new request of the flow would be.
func (f *flow) arrivalRank() rank {
	k := f.kind()
	return rank{f.track.turn(k), position{Tag: f.laneTag(k), Seq: math.MaxUint64, Flow: f}}
}

// headAt is the position of a head. polled means that it is the job that a poll would claim next from its fair
// queue; see State.offered. aside means that it has left its fair queue because of a long permit (see
// fair_step_aside.go), so it can set capacity aside but cannot be granted from this position.
type headAt struct {
	rank
	polled, aside bool
}

func (at headAt) head(now Instant) head {
	return head{headAt: at, usage: at.Flow.headUsage(at.Source), lease: at.Flow.leaseFor(at.Source, now), keepsLessAt: logtime.Never}
}

// A head is the first work of one fair queue: a waiter or a job.
type head struct {
	headAt
	usage limit.Usage
	// lease is the poll lease that covers the head, if it is a job.
	lease reserve.Lease
	// unqueued counts its flow's jobs while a level3Dispatch has taken them out of the queue.
	unqueued int64
	// deferred counts the work, starting with this head, that is not granted only because of visitLimit. It
	// is usually 0.
	deferred int64

	// stuck and lacks are the POOL buckets that refuse the head. In stuck, holding other work back would not
	// help (see Bucket.Accumulates); in lacks, it would.
	stuck, lacks limit.Mask
	lacksSlot    bool
	// misfit means that the head must be parked (see fair_park.go), because work behind it in the same queue may
	// fit.
	misfit bool
	// keeps are the POOL buckets in which the head's cost is set aside, and slots is the number of slots set
	// aside for it.
	keeps limit.Mask
	slots int64
	// keepsBelow are the buckets in which its cost is set aside only from later lanes and classes.
	keepsBelow limit.Mask
	// keepsLessAt is when the passing of time alone shrinks the head's set-aside or makes it leave its fair queue,
	// or Never. stepsAside means that it must leave now; see fair_step_aside.go.
	keepsLessAt Instant
	stepsAside  bool
}

func (h *head) jobs() bool      { return h.Source == fromJobs }
func (r rank) class() classKind { return classKind(r.turn % int(classCount)) }

// in reports whether the head belongs to a lane's class.
func (h *head) in(l *lane, k classKind) bool { return h.Flow.lane == l && h.class() == k }

// ready reports whether no pool limit blocks the head, and it need not be parked.
func (h *head) ready() bool { return !h.stuck.Any() && !h.lacks.Any() && !h.lacksSlot && !h.misfit }

func (h *head) keepsAny() bool { return h.keeps.Any() || h.keepsBelow.Any() || h.slots > 0 }

// leaves reports whether a dispatch would take the head out of its fair queue without a grant.
func (h *head) leaves() bool { return h.misfit || h.stepsAside }

// backlogBefore estimates how many due jobs, counting the head and those behind it, would be served before the
// given rank.
func (h *head) backlogBefore(at rank) int64 {
	f := h.Flow
	if at.Flow != nil && at.Flow.lane.rank < f.lane.rank { // an owed lane goes before a higher one for one grant at a time
		return 1
	}
	due := f.track.dueDepth + h.unqueued
	if h.deferred > 0 {
		due = h.deferred
	} else if f.row.lease.Pins() {
		due = f.due
	}
	if at.turn == h.turn {
		due = min(due, 1+mulDiv(max(at.Tag-h.Tag, 0), f.tenant.config.weight, f.amountOf(&h.usage, h.class()), MaxSlots))
	}
	return max(due, 1)
}

// takersBefore is backlogBefore for a limit of the pool. If perCall is set, a shared call takes from it once for all its jobs.
func (h *head) takersBefore(at rank, perCall bool) int64 {
	if perCall && h.usage.Role != limit.Alone {
		return h.Flow.lane.callsFor(h.backlogBefore(at))
	}
	return h.backlogBefore(at)
}

// hasHeads reports whether appendHeads may find any in the lane.
func (l *lane) hasHeads(polls []*poll, now Instant) bool {
	return (l.hasHeadsIn(entitled) || l.hasHeadsIn(borrowing)) && (l.waiters > 0 || len(polls) > 0 || l.awaited(now))
}

func (l *lane) hasHeadsIn(k classKind) bool { return l.positions[k]+l.aside[k] > 0 }

// appendHeads appends the heads of a lane's class at an index of pool.order, for nextHead. Jobs count only if one of the polls
// has room for them, or a poll lease (see due_lease.go) shows that a worker waits for them.
func (s *State) appendHeads(heads []headAt, l *lane, place int, k classKind, polls []*poll, now Instant) []headAt {
	if l.yielding || l.stopping() || !l.hasHeadsIn(k) {
		return heads
	}
	heads = slices.Grow(heads, len(l.busy))
	ofTrack, pinnedHeads := 0, l.pool.reservation().pinnedHeads()
	add := func(at position, polled bool) {
		own := rank{turnAt(place, k), at}
		for i := ofTrack; i < len(heads); i++ {
			if heads[i].rank == own {
				return
			}
		}
		heads = append(heads, headAt{rank: own, polled: polled})
	}
	for _, tr := range l.busy {
		if tr.placeInOrder() != place {
			continue
		}
		if l.aside[k] > 0 {
			heads = tr.appendAsideHeads(heads, k, polls, now)
		}
		ofTrack = len(heads)
		if tr.queued[k] == 0 {
			continue
		}
		for src := fromWaiters; src <= fromRateWaiters && l.waiters > 0; src++ {
			if at, ok := tr.classes[k].Front(src); ok {
				add(at, false)
			}
		}
		lingers := tr.lingersUntil(s.w) > s.w
		leased := tr.awaited(now) && !lingers
		for _, q := range polls {
			if at, ok := s.offered(q, tr, k); ok && (!lingers || q.callFor(at.Flow) != nil) {
				add(at, true)
			}
			leased = leased && (q.tenant != nil || !q.wants(l) || !q.op.selects(tr))
		}
		if leased {
			if at, ok := tr.classes[k].Front(fromJobs); ok {
				add(at, false)
			}
		}
		for i, left := 0, pinnedHeads; i < tr.classes[k].Len(fairqueue.Pinned) && left > 0 && !lingers; i++ {
			if at := tr.classes[k].PinnedAt(i); !s.atNodeCap(at.Flow, polls) {
				add(at, false)
				left--
			}
		}
	}
	return heads
}

// atNodeCap reports whether a poll would claim from the flow if its node were not at its cap. A dispatch
// skips such a flow, so the flow's poll lease must not set anything aside from that poll.
func (s *State) atNodeCap(f *flow, polls []*poll) bool {
	return s.featureLevel.has(boundedSetAsides) &&
		slices.ContainsFunc(polls, func(q *poll) bool { return q.takes(f) && s.permits.nodeFull(q.op.Node, f) })
}

// nextHead returns the head that is i-th in fair order, reordering heads in place. Call it with i = 0, 1, 2
// and so on, without gaps. Most callers stop at the first, so the rest are sorted only when the second is
// needed.
func nextHead(heads []headAt, i int) *headAt {
	switch i {
	case 0:
		first := 0
		for j := 1; j < len(heads); j++ {
			if heads[j].Before(heads[first].position) {
				first = j
			}
		}
		heads[0], heads[first] = heads[first], heads[0]
	case 1:
		slices.SortFunc(heads[1:], func(a, b headAt) int { return a.Compare(b.position) })
	}
	return &heads[i]
}

func (setAsideRule) pinnedHeads() int { return 1 }

// rankOf returns the place of a request or job of the flow. Work that is not in a fair queue normally ranks like a
// new request; see arrivalRank.
func (f *flow) rankOf(n *need) rank {
	if n.turnless {
		return rank{f.track.turn(f.kind()), position{Tag: math.MaxInt64, Flow: f}}
	}
	src := n.source()
	isNew := n.single && n.seq == notWaiting
	if !isNew && f.row != nil && f.row.sources[src].state == steppedAside && n.seq != f.arrival(src) { // behind its source's head
		return rank{f.track.turn(f.kind()), position{Tag: math.MaxInt64, Seq: math.MaxUint64, Flow: f}}
	}
	if isNew || f.row == nil || !f.row.sources[src].state.queued() {
		return f.arrivalRank()
	}
	at := rank{f.track.turn(f.row.sources[src].state.class()), f.front(src)}
	if n.seq != f.arrival(src) {
		at.Seq++ // just behind its source's head
	}
	return at
}
