package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file has the reads behind long polling: whether a NextDue is worth logging now, and when to retry
// it.

// Remembers reports whether the NextDue repeats an earlier request ID. Such a call gets the earlier claims that are
// still live (see replayPoll), so a long poll need not wait.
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

// PollDelay returns 0 if a NextDue should be logged at that moment, for example because it would be served, or to
// have tokens or slots set aside for it (NextDueResult.Leased). Otherwise it returns how long to wait before
// retrying, if no log entry changes the state meanwhile. ok is false if time alone cannot help. The delay may be too
// short, but never too long.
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
	if first, found := q.pool.keyTimers.Min(); found {
		soonest = min(soonest, first.at)
	}
	soonest = min(soonest, q.pool.values.nextTimer())
	for _, l := range q.pool.lanes {
		if ends := q.callLingersUntil(l, s.w); ends > s.w && q.wants(l) {
			soonest = min(soonest, at.Add(max(ends.Sub(w), 0)))
		}
		if due, found := q.nextDue(l, s.w); found && q.wants(l) {
			soonest = min(soonest, at.Add(max(due.Sub(w), 0)))
		}
	}
	if soonest > at {
		soonest = min(soonest, s.jobsAt(q, at, w))
	}
	if soonest == logtime.Never {
		return 0, false
	}
	return max(soonest.Sub(at), 0), true
}

// jobsAt returns when a poll should be logged for the jobs that are due already.
func (s *State) jobsAt(q *poll, now Instant, w Wall) Instant {
	var ahead setAsides
	p, soonest, checked := q.pool, logtime.Never, 0
	var sums ownSums
	found := make([]reserve.Lease, len(p.lanes)) // an array for every lane would make each poll's goroutine grow its stack
	s.findBlockages(q, &ahead, now, found, func(h head) bool {
		soonest = min(soonest, h.keepsLessAt)
		if h.leaves() || h.Flow.behindOwnWork(h.Source, &sums, now) {
			soonest = now
		} else if !h.lacksSlot {
			soonest = ahead.readyAt(&h, now, soonest)
		}
		for _, other := range ahead.ahead[checked:] { // the walk only appends, so the earlier heads are already checked
			checked++
			soonest = min(soonest, other.keepsLessAt, sums.nextOwnAside(other.Flow.tenant, now))
			if other.Flow.behindOwnWork(other.Source, &sums, now) { // only a dispatch can remove this head, so log the poll now
				soonest = now
			} else if other.jobs() && !other.polled {
				soonest = min(soonest, other.lease.Until)
			}
		}
		return soonest > now
	})
	for _, l := range p.lanes {
		if !q.requests(l) {
			continue
		}
		soonest = min(soonest, q.leaseDue(l, found[l.rank]))
		if l.yielding && l.depth > 0 && p.yieldStale(now, w) {
			return now
		}
	}
	if p.parkedByNeed.Len() > 0 && p.jobs > 0 {
		for c := range p.buckets.Windows() {
			soonest = min(soonest, now.Add(max(c.End.Sub(w), 0)))
		}
	}
	return soonest
}

// AwaitsRoom reports whether a NextDue has due work that live permits may be blocking, so that the end of a
// permit could let it be served. It ignores jobs that wait for a lock.
func (s *State) AwaitsRoom(op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	for _, l := range q.pool.lanes {
		if q.wants(l) && !l.yielding && slices.ContainsFunc(l.busy, q.awaitsRoom) {
			return true
		}
	}
	return false
}

func (q *poll) awaitsRoom(tr *track) bool {
	if !q.op.selects(tr) {
		return false
	}
	for k := range classCount {
		if _, ok := q.first(tr, k); ok {
			return true
		}
	}
	if q.hasAside(tr) {
		return true
	}
	if q.tenant == nil {
		return tr.held[TenantCap].jobs+tr.held[LaneCap].jobs+tr.held[KeyCap].jobs+tr.held[KeyPaused].jobs > 0
	}
	f := q.tenant.flowOn(tr)
	if f.row == nil {
		return false
	}
	at := f.row.sources[fromJobs].state
	return at == heldFor(TenantCap) || at == heldFor(LaneCap) || at == heldFor(KeyCap) || at == heldFor(KeyPaused)
}

// HasRoom reports whether the limits that tenants share would let a NextDue be served at that moment if work were
// due.
func (s *State) HasRoom(at Instant, op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	at = max(at, s.t)
	for _, tr := range q.pool.tracks {
		if q.wants(tr.lane) && q.op.selects(tr) && tr.sharedReason(entitled, false, sharedLimits, at) == ReasonNone {
			return true
		}
	}
	return false
}

// dormantLook bounds the queues that one call of firstDue scans.
const dormantLook = 64

// nextDue returns when the lane next has a job come due for the poll: the first job of a queue that has no due job
// yet, or another job of a flow that waits for a full batch. The result may be earlier than the true time; see
// firstDue.
func (q *poll) nextDue(l *lane, now Wall) (due Wall, ok bool) {
	fills := q.callLingersUntil(l, now) > now // any tenant's job may fill a shared call
	due, ok = firstDue(l.dormant.Firsts, func(f *flow) bool { return fills || q.mayServe(f) })
	if l.batch.Linger == 0 {
		return due, ok
	}
	more, found := firstDue(l.counting, func(f *flow) bool { return fills || (q.mayServe(f) && f.lingers()) })
	if found && (!ok || more < due) {
		return more, true
	}
	return due, ok
}

// firstDue returns the first due time among the queues whose flow satisfies matters. It stops after dormantLook
// queues, and then returns that queue's time, which may be too early.
func firstDue(queues queuesDue, matters func(*flow) bool) (due Wall, ok bool) {
	scanned := 0
	collection.Scan(queues, func(next queueDue) bool {
		scanned++
		due, ok = next.at.first, scanned == dormantLook || matters(next.queue.route.flow)
		return !ok
	})
	return due, ok
}

// nextTokens returns the earliest time at which a held flow that the poll may serve is checked again, usually because
// its tenant has tokens again.
func (q *poll) nextTokens() (at Instant, ok bool) {
	if q.tenant == nil {
		next, ok := q.pool.wakeups.Min()
		return next.at, ok
	}
	for _, f := range q.tenant.flows {
		if wake := f.row.sources[fromJobs].wakeAt; wake != 0 && (!ok || wake < at) {
			at, ok = wake, true
		}
	}
	return at, ok
}

// nextLinger returns the earliest time at which a flow that the poll may serve stops waiting for a full batch.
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

// NextDueIn returns the time until the pool's next job comes due, or Absent.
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
