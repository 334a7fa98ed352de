package admission

import (
	"hash/fnv"
	"time"

	"github.com/admitd/admit/admission/internal/idempotency"
)

// finishClaim ends a claim on an entry as its worker, or its absence, says. at is
// when the attempt ended.
func (s *State) finishClaim(ref permitRef, outcome Outcome, hit bool, at Wall) {
	e := s.due.claimed(ref)
	if outcome == OutcomeDone && e.dedupe {
		t := e.flow().tenant
		s.issueReceipt(t.pool, &idempotency.Receipt{Tenant: t.id, Key: e.key})
	}
	if r := e.pendingRerun(); r != nil {
		s.startRerun(e, r)
		return
	}
	if outcome == OutcomeDone && e.recur == nil {
		s.removeEntry(e)
		return
	}
	e = s.due.writeEntry(e)
	e.claim = permitKey{}
	if outcome != OutcomeThrottled {
		e.throttles = 0
	}
	if outcome == OutcomeNotStarted {
		if e.unstarted < freeReturns {
			e.unstarted++
			e.attempts--
			s.due.queueAgain(e, e.due)
			return
		}
		outcome = OutcomeFailed
	}
	switch {
	case outcome == OutcomeDone:
		s.due.recur(e, hit, at)
	case outcome == OutcomeThrottled:
		e.attempts--
		s.due.queueAgain(e, e.due)
	default:
		e.noteFailure(Attempt{Number: e.attempts, Outcome: outcome, EndedAt: at, WorkerID: ref.permit.worker})
		s.retry(e, outcome, at)
	}
}

// retry queues an entry whose attempt failed at that time, or buries it.
func (s *State) retry(e *dueEntry, outcome Outcome, at Wall) {
	if outcome == OutcomeDead || e.attempts >= e.maxAttempts {
		s.deadLetter(e, at)
		return
	}
	s.due.queueAgain(e, at.Add(backoff(e.retry, e.key, e.attempts)))
}

// freeReturns is how often an entry may be given back unstarted.
const freeReturns = 3

func (x *dueIndex) queueAgain(e *dueEntry, due Wall) {
	e.state, e.due = entryQueued, due
	x.enqueue(e)
}

// backoff is how long an entry waits after its n-th attempt failed: base·2^(n-1),
// at most max, half of it fixed and half by a hash ("equal jitter"), so that
// what failed together does not return together.
func backoff(r *RetryPolicy, key string, n int32) time.Duration {
	d := r.Max
	if shift := n - 1; shift < 40 && r.Base<<shift>>shift == r.Base {
		d = min(r.Base<<shift, r.Max)
	}
	h := fnv.New64a()
	h.Write([]byte(key))
	h.Write([]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)})
	spread := uint64(d - d/2)
	return d/2 + time.Duration(h.Sum64()%(spread+1))
}

// recur queues the next occurrence of a recurring entry whose claim ended at that
// time.
func (x *dueIndex) recur(e *dueEntry, hit bool, at Wall) {
	next, due := e.recur.following(e.first, hit, at)
	e.recur = &next
	x.seq++
	e.seq = x.seq
	e.attempts, e.unstarted, e.extra = 0, 0, extraOf(e.terms())
	e.first = due
	x.queueAgain(e, due)
}

// recurrence is how an entry comes back: on a fixed grid (every), or a fixed
// delay after each report (cadence). A value in a row is never changed, only
// replaced.
type recurrence struct {
	every   time.Duration
	cadence *CadencePolicy

	// behind counts the boundaries of the grid that are still to be caught up,
	// the present one included; the grid goes on at resume then. It is 0 while
	// nothing is caught up.
	behind int32
	resume Wall
	// misses counts the reports without a hit since the last one.
	misses int32
}

// catchUp is how many missed boundaries are delivered; older ones go first, the
// rest is skipped and counted.
const catchUp = 64

// measure looks at how far a grid is behind as its boundary is claimed, and
// returns how many boundaries are skipped for good. Only a claim with no
// catch-up in progress measures.
func (r recurrence) measure(boundary, now Wall) (next recurrence, skipped int64) {
	if r.every == 0 || r.behind > 0 {
		return r, 0
	}
	missed := int64(max(now.Sub(boundary), 0)/r.every) + 1
	if missed == 1 {
		return r, 0 // a retry of this boundary looks again
	}
	r.resume = boundary + Wall(missed)*Wall(r.every)
	r.behind = int32(min(missed, catchUp))
	return r, missed - int64(r.behind)
}

// following returns the recurrence after the occurrence at boundary has ended, and
// when the next one is due. hit and at say how the report was and when.
func (r recurrence) following(boundary Wall, hit bool, at Wall) (next recurrence, due Wall) {
	if r.cadence != nil {
		r.misses++
		if hit {
			r.misses = 0
		}
		return r, at.Add(cadenceDelay(r.cadence, r.misses))
	}
	if r.behind == 1 {
		return recurrence{every: r.every}, r.resume
	}
	r.behind = max(r.behind-1, 0)
	return r, boundary.Add(r.every)
}

// cadenceDelay is base after a hit, and base·factor^n after the n-th miss in a row, at
// most max.
func cadenceDelay(c *CadencePolicy, misses int32) time.Duration {
	d := c.Base
	for range misses {
		if d >= c.Max/time.Duration(c.Factor) {
			return c.Max
		}
		d *= time.Duration(c.Factor)
	}
	return min(d, c.Max)
}

// rerun is a Schedule that takes effect when the entry's current claim ends.
type rerun struct {
	spec EntrySpec
	due  Wall
}

// pendingRerun returns the entry's rerun, or nil. Only a claimed entry has one.
func (e *dueEntry) pendingRerun() *rerun {
	if e.extra == nil {
		return nil
	}
	return e.extra.rerun
}

// setRerun replaces the entry's rerun. The row must be writable.
func (e *dueEntry) setRerun(spec EntrySpec, due Wall) {
	var next entryExtra
	if e.extra != nil {
		next = *e.extra
	}
	next.rerun = &rerun{spec, due}
	e.extra = &next
}

// startRerun replaces an entry whose claim has ended with its rerun. The rerun was already
// accepted, so it stays in the old lane if the policy would now reject it.
func (s *State) startRerun(old *dueEntry, r *rerun) {
	f := old.flow()
	if lane, err := f.tenant.laneFor(r.spec.Category); err == nil {
		f = f.tenant.flowOn(lane.trackOf(r.spec.Category))
	}
	due := r.due
	if old.due > s.w { // THROTTLED delayed the entry
		due = max(due, old.due)
	}
	s.removeEntry(old)
	s.queueEntry(f, &r.spec, due, nil)
}
