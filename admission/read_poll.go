package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file has the reads behind long polling: whether a NextDue is worth logging now, and when to retry
// it.

// Remembers reports whether the NextDue repeats an earlier request ID, so that its response need not wait.
func (s *State) Remembers(op *NextDue) bool {
	p := s.pools.byName(op.Pool)
	if p == nil || op.RequestID == "" {
		return false
	}
	return p.seen.Grants.Has("", op.RequestID)
}

// Idle returns the response for a NextDue that claims nothing. Pass it to State.Shedding to learn which
// tenants are held back from that call.
func (s *State) Idle(op *NextDue) *NextDueResult {
	_, res := s.preparePoll(op)
	return res
}

// PollDelay returns 0 if a NextDue would be served at that moment, or else how long to wait before
// retrying. ok is false if time alone cannot help. The delay may be too short, but never too long.
func (s *State) PollDelay(at Instant, w Wall, op *NextDue) (wait time.Duration, ok bool) {
	q, _ := s.preparePoll(op)
	if q == nil {
		return 0, true // the result is already final
	}
	at, soonest := max(at, s.t), logtime.Never
	if ends, found := q.nextLinger(); found {
		soonest = min(soonest, at.Add(max(ends.Sub(w), 0)))
	}
	if woken, found := q.nextTokens(); found {
		soonest = min(soonest, woken)
	}
	var reserver *position
	if first, reserved := s.fair.reservation(q.pool, at); reserved {
		reserver = &first
	}
	var gate entryGate
	stale := q.pool.yieldStale(at, w)
	for _, l := range q.pool.lanes {
		if due, found := q.nextDue(l); found && q.wants(l) {
			soonest = min(soonest, at.Add(max(due.Sub(w), 0)))
		}
		for k := range classCount {
			if q.wants(l) && (!l.yielding || stale) && l.slotFor(k) && !gate.closed {
				soonest = min(soonest, s.entryTokensAt(q, l, k, &gate, reserver, at))
			}
		}
	}
	if soonest == logtime.Never {
		return 0, false
	}
	return max(soonest.Sub(at), 0), true
}

// AwaitsRoom reports whether a NextDue has due work that only live permits may be blocking, so that the end
// of a permit could let it be served.
func (s *State) AwaitsRoom(op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	for _, tr := range q.pool.tracks {
		if q.wants(tr.lane) && !tr.lane.yielding && q.awaitsRoom(tr) {
			return true
		}
	}
	return false
}

func (q *poll) awaitsRoom(tr *track) bool {
	for k := range classCount {
		if _, ok := q.first(tr, k); ok {
			return true
		}
	}
	if q.tenant == nil {
		return tr.held[TenantCap].entries+tr.held[LaneCap].entries > 0
	}
	f := q.tenant.flowOn(tr)
	if f.row == nil {
		return false
	}
	at := f.row.sources[fromEntries].state
	return at == heldFor(TenantCap) || at == heldFor(LaneCap)
}

// HasRoom reports whether a NextDue could be served at that moment if work were due.
func (s *State) HasRoom(at Instant, op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	if _, reserved := s.fair.reservation(q.pool, max(at, s.t)); reserved {
		return false
	}
	for _, tr := range q.pool.tracks {
		if l := tr.lane; q.wants(l) && !l.yielding && l.slotFor(entitled) && l.shortage(nil, tr.oneItem(), max(at, s.t)) == 0 {
			return true
		}
	}
	return false
}

// dormantLook bounds the queues that firstDue scans for one poll.
const dormantLook = 64

// nextDue returns when the lane next has something due for the poll: a dormant queue, or another entry of a
// lingering flow. The time may be early.
func (q *poll) nextDue(l *lane) (due Wall, ok bool) {
	due, ok = firstDue(l.dormant, func(f *flow) bool { return q.mayServe(f.tenant) })
	if l.batch.Linger == 0 {
		return due, ok
	}
	more, found := firstDue(l.counting, func(f *flow) bool { return q.mayServe(f.tenant) && f.lingers() })
	if found && (!ok || more < due) {
		return more, true
	}
	return due, ok
}

// firstDue returns the first due time among the queues of the flows that matter. The time may be early.
func firstDue(queues queuesDue, matters func(*flow) bool) (due Wall, ok bool) {
	scanned := 0
	collection.Scan(queues, func(next queueDue) bool {
		scanned++
		due, ok = next.at.first, scanned == dormantLook || matters(next.queue.route.flow)
		return !ok
	})
	return due, ok
}

// nextTokens returns the next token wakeup of a flow that the poll may serve.
func (q *poll) nextTokens() (at Instant, ok bool) {
	if q.tenant == nil {
		next, ok := q.pool.wakeups.Min()
		return next.at, ok
	}
	for _, f := range q.tenant.flows {
		if wake := f.row.sources[fromEntries].wakeAt; wake != 0 && (!ok || wake < at) {
			at, ok = wake, true
		}
	}
	return at, ok
}

// nextLinger returns when the next flow that the poll may serve stops lingering.
func (q *poll) nextLinger() (ends Wall, ok bool) {
	if q.tenant == nil {
		next, ok := q.pool.lingering.Min()
		return next.at, ok
	}
	for _, f := range q.tenant.flows {
		if f.lingers() && (!ok || f.row.lingersUntil < ends) {
			ends, ok = f.row.lingersUntil, true
		}
	}
	return ends, ok
}

// servable returns the poll's first position in the class, and whether the poll could be served from the
// class. It cannot be if reserver, which reserves the pool's tokens, is ahead, or if the node is at its caps.
func (s *State) servable(q *poll, tr *track, k classKind, reserver *position) (position, bool) {
	first, ok := q.first(tr, k)
	if !ok || reserver != nil && positionAfter(first, *reserver) {
		return first, false
	}
	if q.tenant != nil {
		return first, !s.permits.nodeFull(q.op.Node, q.tenant)
	}
	n := tr.classes[k].Len(fromEntries)
	s.permits.fullOn(q.op.Node, q.pool, func(t *tenant) {
		if f := t.flowOn(tr); f.row != nil && f.row.sources[fromEntries].state == queuedAs(k) {
			n--
		}
	})
	return first, n > 0
}

// entryTokensAt returns when the pool will have tokens for the first entry of the class that the poll could
// claim. It mirrors dispatch, so an entry behind one that lacks tokens does not wake the poll.
func (s *State) entryTokensAt(q *poll, l *lane, k classKind, gate *entryGate, reserver *position, now Instant) Instant {
	var room [4]position
	firsts := room[:0]
	for _, tr := range l.tracks {
		if first, ok := s.servable(q, tr, k, reserver); ok {
			firsts = append(firsts, first)
		}
	}
	slices.SortFunc(firsts, position.Compare)
	soonest := logtime.Never
	for _, first := range firsts {
		first = first.Flow.waiterOr(first, k)
		u := s.fair.headUsage(first.Flow, first.Source)
		if !gate.reserved(first, &u, now) {
			soonest = min(soonest, l.tokensAt(first.Flow, &u, now))
		}
		short := l.shortage(first.Flow, &u, now)
		soonest = min(soonest, l.firstTokensAt(first.Flow, &u, short&l.pool.buckets.Selective(), now)) // unblocks the entries behind it
		if !gate.passesOver(first, &u, short, now) {
			if short != 0 {
				gate.lacksCommon(&u)
				gate.closed = gate.closed || first.Source != fromEntries // a waiter reserves the pool
			}
			break
		}
	}
	return soonest
}

// NextDueIn returns the time until the pool's next entry comes due, or Absent.
func (s *State) NextDueIn(pool string, w Wall) time.Duration {
	p := s.pools.byName(pool)
	if p == nil {
		return Absent
	}
	if first, ok := p.nextDueAt(); ok {
		return ceilMillis(max(first.Sub(w), 0))
	}
	return Absent
}
