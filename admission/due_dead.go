package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/slab"
)

// A dead letter is a job that failed permanently. It stays in the due index, and in pool.deadLetters in order of
// failure, until it is replaced or unscheduled (due_schedule.go), redriven, purged, too old, dropped by
// trimOccurrences, or deleted because its pool has moved.

// deadQueue is a placeholder that the dead letters from one queue share, so that they keep no other in memory.
type deadQueue struct {
	*queue
	letters int64
}

// indexDead packs a dead letter and adds it to its pool's indexes, or removes it. A dead letter that blocks later ordered
// jobs never expires, because they would then run without it.
func (x *dueIndex) indexDead(e *dueJob, add bool) {
	p, n := e.flow().tenant.pool, int64(-1)
	if add {
		n = 1
	}
	if q := x.countDead(e.queue.name(), n); add {
		e.queue = q
		x.jobs.pack(e)
	}
	x.tally(e, 0, n)
	p.deadLetters.set(e, add)
	if !e.stopsOrder() {
		p.expiringDead.set(e, add)
	}
}

// countDead adds n to the dead letters from a queue, and returns their placeholder.
func (x *dueIndex) countDead(from queueName, n int64) *queue {
	from.keys = queueKeys{follows: from.keys.follows} // a redrive takes them from the job's terms
	q := x.deadQueues.Get(from)
	if q == nil {
		q = &deadQueue{queue: from.placeholder()}
		x.deadQueues.Set(from, q)
	}
	if q.letters += n; q.letters == 0 {
		x.deadQueues.Delete(from)
	}
	q.charge(n)
	return q.queue
}

// markDead marks a job as a dead letter and emits the event. The job must be in no queue; it need not be in
// the index yet.
func (s *State) markDead(e *dueJob) {
	s.seq++
	e.state, e.seq = jobDead, s.seq
	next := *e.extra
	next.diedAt, next.deadSince = s.w, s.t
	e.extra = &next
	last := e.lastAttempt()
	s.emitFailure(e.flow().tenant, EventEntryDead, e.key, last.WorkerID, last.FailureCode)
}

// deadLetter ends a job that failed permanently. A recurring job leaves a dead letter for this occurrence only,
// and is rescheduled as if an attempt had found nothing (Release.Miss) at the given time.
func (s *State) deadLetter(e *dueJob, at Wall) {
	if e.recur == nil {
		s.due.dieInOrder(e)
		s.markDead(e)
		e.joinOrder()
		s.due.indexDead(e, true)
		s.keepOneDeadLetter(e)
		return
	}
	dead := *e
	dead.occurrence, dead.recur, dead.ref = e.seq, nil, 0
	s.markDead(&dead)
	s.due.insertJob(&dead)
	s.keepOneDeadLetter(&dead)
	s.trimOccurrences(e)
	s.due.recur(e, false, at)
}

// keepOneDeadLetter drops the key's other dead occurrences after one has died, if its job has a cadence or CatchUpLatest.
// Any run of such a job makes up for those that failed, so a redrive should add only one.
func (s *State) keepOneDeadLetter(newest *dueJob) {
	if newest.occurrence == 0 || !s.featureLevel.has(cancelIsFinal) {
		return
	}
	all := s.due.occurrences(newest.flow().tenant, newest.key)
	if r := all[0].recur; r == nil || (r.cadence == nil && !r.latest) {
		return
	}
	for _, e := range all[1:] {
		if e.state == jobDead && e.occurrence != newest.occurrence {
			s.removeJob(e)
		}
	}
}

// keptOccurrences is the number of failed occurrences kept per key, including redriven ones.
const keptOccurrences = 64

// trimOccurrences drops the oldest dead occurrence of a recurring job if it has more than keptOccurrences, or
// if the pool or tenant is over its job limit. A job that keeps failing therefore uses only spare room.
func (s *State) trimOccurrences(e *dueJob) {
	var oldest *dueJob
	kept := 0
	for _, o := range s.due.occurrences(e.flow().tenant, e.key) {
		if o.occurrence == 0 {
			continue
		}
		kept++
		if o.state == jobDead && (oldest == nil || o.seq < oldest.seq) {
			oldest = o
		}
	}
	if kept > keptOccurrences || e.flow().overJobLimit() {
		s.sweepOne(oldest)
	}
}

// overJobLimit reports whether the pool or the tenant has more jobs than the flow's lane may use of its job
// limit or of its memory; see lane.allowance.
func (f *flow) overJobLimit() bool {
	p, l := f.tenant.pool, f.lane
	return l.fullFor(f.tenant.jobs-1, p.jobs-1, p.limits.Entries, &p.mostJobs) || f.tenant.jobs > l.allowance(p.limits.EntriesPerTenant) ||
		!p.memory.hasRoom(f.tenant.id, l, jobTable, 1)
}

// sweepLimit bounds the dead letters that one log entry drops for their age, and separately the records of
// finished jobs. The rest carries over.
const sweepLimit = 1000

// sweep drops the dead letters in pool.expiringDead that are older than dead_retention, oldest first, and returns
// the remaining budget. Age is in cluster time, so a step of the wall clock drops nothing.
func (s *State) sweep(p *pool, budget int) int {
	for ; budget > 0; budget-- {
		first := p.expiringDead.First()
		if first == 0 || s.t.Sub(s.due.jobs.deadSince(first)) < p.deadRetention {
			break
		}
		s.sweepOne(s.due.jobs.job(first))
	}
	return budget
}

func (s *State) sweepOne(e *dueJob) {
	e.flow().tenant.pool.swept++
	s.removeJob(e)
}

const (
	// MaxRedrive is the maximum number of jobs that one Redrive or PurgeDead affects.
	MaxRedrive = 1000
	// deadScanLimit bounds the dead letters that one Redrive or PurgeDead scans.
	deadScanLimit = 5000
)

// redrive queues dead letters again. Each keeps its settings except the deadline, gets all its attempts back, and is
// positioned like a newly scheduled job, unless it has kept its position among ordered jobs. A redriven occurrence
// is an extra run of the recurring job that has the same key.
func (s *State) redrive(op *Redrive) *DeadResult {
	v := s.scanDead(op.Pool, op.Filter, op.Limit, op.From)
	start, until := max(s.w, op.From.Due), cmp.Or(op.From.Until, s.seq)
	after := func(n int) Wall {
		if op.PerSecond <= 0 {
			return start
		}
		return start.Add(time.Duration(n) * time.Second / time.Duration(op.PerSecond))
	}
	for n, e := range v.found {
		err := s.noRoomToRevive(e)
		if err != nil && n == 0 {
			return &DeadResult{Err: err}
		}
		if err != nil { // an error has no count, so the next page gets it
			v.Count, v.Next = n, DeadCursor{After: e.seq - 1, Until: until}
			break
		}
		s.due.revive(e, after(n))
	}
	if v.Next != (DeadCursor{}) && op.PerSecond > 0 {
		v.Next.Due = after(v.Count)
	}
	return &v.DeadResult
}

// revive queues a dead letter with a new due time.
func (x *dueIndex) revive(e *dueJob, due Wall) {
	x.indexDead(e, false)
	next := *e.extra
	next.redriven, next.sentBack, next.firstDue = true, false, e.firstDue()
	next.diedAt, next.deadSince, next.orderSeq, next.named, next.delay = 0, 0, 0, 0, 0
	e = x.writeJob(e)
	x.seq++
	e.seq, e.first, e.extra = cmp.Or(e.extra.orderSeq, x.seq), due, &next
	e.state, e.attempts, e.unstarted = jobQueued, 0, 0
	e.endThrottleStreak()
	e.joinOrder()
	x.queueAgain(e, due)
}

// purge deletes dead letters.
func (s *State) purge(op *PurgeDead) *DeadResult {
	v := s.scanDead(op.Pool, op.Filter, op.Limit, op.From)
	for _, e := range v.found {
		s.removeJob(e)
	}
	return &v.DeadResult
}

// deadScan is the result of one scan of pool.deadLetters.
type deadScan struct {
	DeadResult
	found []*dueJob
}

// scanDead returns up to limit dead letters after the cursor that match the filter, and the next cursor.
func (s *State) scanDead(pool string, f DeadFilter, limit int, from DeadCursor) deadScan {
	p := s.pools.byName(pool)
	if p == nil {
		return deadScan{DeadResult: DeadResult{Err: s.moves.notServed(pool)}}
	}
	if f.Lane != "" && p.lane(f.Lane) == nil {
		return deadScan{DeadResult: DeadResult{Err: unknownLane(pool, "filter.lane", f.Lane)}}
	}
	if from.Until == 0 {
		from.Until = s.seq // exclude later failures, including those of redriven jobs
	}
	v, scanned := deadScan{}, 0
	limit = min(max(limit, 1), MaxRedrive)
	var letter jobView
	for next := range p.deadLetters.from(slab.Cursor{}, treeKey{at: place{seq: from.After + 1}}) {
		if next.at.seq > from.Until {
			break
		}
		if len(v.found) == limit || scanned == deadScanLimit {
			v.Next = from
			break
		}
		scanned++
		from.After = next.at.seq
		s.due.jobs.view(next.ref, &letter)
		if f.selects(&letter) {
			v.found = append(v.found, letter.job())
		}
	}
	v.Count = len(v.found)
	return v
}

// selects reports whether the job is a dead letter that matches the filter.
func (f *DeadFilter) selects(v *jobView) bool {
	if v.state != jobDead || (f.Tenant != "" && f.Tenant != v.tenant.id) || (f.Lane != "" && f.Lane != v.lane().name) || !v.keyMatches(f.KeyPrefix, f.ExactKey) {
		return false
	}
	if f.Group != "" && f.Group != v.queue.group {
		return false
	}
	if f.Outcome == 0 && f.FailureCode == "" {
		return true
	}
	last := v.job().lastAttempt()
	return (f.Outcome == 0 || f.Outcome == last.Outcome) && (f.FailureCode == "" || f.FailureCode == last.FailureCode)
}

// lastAttempt returns the last failed attempt of a job that has one, as every dead letter does.
func (e *dueJob) lastAttempt() *Attempt {
	h := e.history()
	return &h[len(h)-1]
}

// diedQueued reports whether the job was dead-lettered while queued, rather than after a failed attempt.
func (e *dueJob) diedQueued() bool {
	outcome := e.lastAttempt().Outcome
	return outcome == OutcomeDeadlineExceeded || outcome == OutcomeNeverGrantable
}
