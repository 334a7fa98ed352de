package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/slab"
)

// dueIndex stores the jobs of all pools, in their queues and routes. It notifies the scheduler when a flow's
// due work changes.
type dueIndex struct {
	*counters
	fair *scheduler
	jobs *jobStore
	// queued holds the queued jobs by queue and position, and delayed those that wait for a retry.
	queued, delayed jobTree
	// dueQueues holds the replicated state of the ready queues: those whose first job is due.
	dueQueues collection.Tree[queueItem]
	routes    collection.Map[routeKey, *route]
	// otherQueues holds every queue except the routes' plain queues (see route.plain).
	otherQueues collection.Map[queueName, *queue]
	// deadQueues has the queues that dead letters name.
	deadQueues collection.Map[queueName, *deadQueue]
	// grouped has the named groups that have queued jobs.
	grouped      collection.Map[groupKey, *group]
	pausedGroups collection.Tree[pausedGroup]
	// groupTallies has the named groups that have jobs in any state.
	groupTallies collection.Tree[groupTally]
	// laggingGroups names the groups whose pause or resume is unfinished.
	laggingGroups collection.Tree[pausedGroup]
	// cancelledRuns counts the live cancelled claims of each key that has any.
	cancelledRuns collection.Map[runKey, int64]
	// newKeyed counts the queues with a lock key or request keys that this log entry has created. promoteAll adds
	// to its budget for each one created so far.
	newKeyed int
}

func newDueIndex(c *counters, fair *scheduler) dueIndex {
	jobs := new(jobStore)
	return dueIndex{
		counters: c, fair: fair, jobs: jobs, queued: jobs.newTree(byPosition), delayed: jobs.newTree(byRetryTime),
		dueQueues: collection.NewTree(queueLess), pausedGroups: collection.NewTree(pausedGroupLess),
		laggingGroups: collection.NewTree(pausedGroupLess), groupTallies: collection.NewTree(groupTallyLess),
	}
}

// jobState is the lifecycle state of a job.
type jobState uint8

const (
	jobQueued jobState = iota + 1
	jobClaimed
	jobDead
)

// dueJob is a scheduled job, identified by tenant and key. While its state is jobQueued, it is also in
// dueIndex.queued or dueIndex.delayed.
type dueJob struct {
	version  uint32
	state    jobState
	delayed  bool
	relative bool
	// unstarted counts its releases as NOT_STARTED; see freeReturns.
	unstarted uint8
	// occurrence distinguishes the dead letter that one failed run of a recurring job leaves from the job itself,
	// which has the same key. It is 0 for other jobs.
	occurrence uint64
	// attempts counts the attempts used up, plus the running one. A redrive or the next occurrence resets it.
	attempts    int32
	maxAttempts int32
	// dedupe means that finishing with DONE records a receipt, so that scheduling the key again with Dedupe
	// is reported as a duplicate.
	dedupe bool
	// throttles counts the consecutive 429s that doubled the job's delay. throttled counts all consecutive 429s, and
	// throttledEarlier the run's 429s before those. No decision reads throttledEarlier.
	throttles                   uint8
	throttled, throttledEarlier uint16
	// givenAttempts and given are max_attempts and the due time or delay as the caller sent them. They
	// identify a repeated Schedule.
	givenAttempts int16 // at most MaxAttempts
	given         int64
	// queue is its current queue, or its last one if it is not queued.
	queue *queue
	retry *RetryPolicy
	// recur is nil unless the job is recurring.
	recur    *recurrence
	key      string
	category string
	// due is when it can next be claimed. first and seq are its queue position: its first due time (unless a redrive
	// or losePlace has moved it), then its order of arrival. A dead letter's seq is its position in
	// pool.deadLetters.
	due, first Wall
	seq        uint64
	claim      permitKey
	// extra is nil unless the job needs one of its fields, as for a failed attempt or optional settings (see terms).
	extra *jobExtra
	// ref is its record in jobStore, or 0 until it has one. kind is the number of its jobKind.
	ref  slab.Ref
	kind uint32
	// packed means that this is a copy of the record, and not a row.
	packed bool
}

func (e *dueJob) place() place { return place{e.first, e.seq} }
func (e *dueJob) flow() *flow  { return e.queue.route.flow }

// job returns the tenant's job with that key, or nil.
func (x *dueIndex) job(t *tenant, key string) *dueJob { return x.occurrence(t, key, 0) }

// occurrence returns a failed occurrence of the key, or the job itself for occurrence 0. It returns nil if
// there is none.
func (x *dueIndex) occurrence(t *tenant, key string, occurrence uint64) *dueJob {
	if !t.registered() {
		return nil
	}
	near := x.jobs.last
	return x.jobs.job(x.jobs.seek(&near, jobName{t.num, key, occurrence}))
}

// jobToWrite is occurrence for Apply, which may write the job next. Reads must not call it, because it moves a cursor.
func (x *dueIndex) jobToWrite(t *tenant, key string, occurrence uint64) *dueJob {
	if !t.registered() {
		return nil
	}
	return x.jobs.job(x.jobs.seek(&x.jobs.last, jobName{t.num, key, occurrence}))
}

// writeJob returns the job as a row for writing, copied first if a snapshot may hold it. The job must be in no jobTree.
func (x *dueIndex) writeJob(e *dueJob) *dueJob {
	if !e.packed {
		if e.version == x.version {
			return e
		}
		e = new(*e)
	}
	e.version = x.version
	x.jobs.putRow(e)
	return e
}

// insertJob adds a new job. The caller must link a queued one next, which stores it.
func (x *dueIndex) insertJob(e *dueJob) {
	f := e.flow()
	p := f.tenant.pool
	var first bool
	if e.kind, first = x.jobs.kinds.Hold(jobKind{f.tenant, e.category}); first {
		f.tenant.chargeKind(e.category, 1)
	}
	if e.state == jobClaimed {
		x.jobs.putRow(e)
	}
	p.jobs++
	p.mostJobs.move(f.tenant.jobs, f.tenant.jobs+1)
	f.tenant.jobs++
	f.lane.jobs++
	e.charge(1)
	if e.dedupe {
		p.seen.DedupeKeys.Add(f.tenant.id, 1)
	}
	if e.terms().costly() {
		p.costlyJobs++
	}
	e.countKeyed(1)
	e.countOccurrence(1)
	x.tally(e, 1, 0)
	e.joinOrder()
	p.categoryUse[e.category]++
	if e.state == jobDead {
		x.indexDead(e, true)
	}
}

// removeJob deletes a job, which must be in no queue.
func (s *State) removeJob(e *dueJob) {
	s.due.leaveOrder(e)
	s.dropJob(e)
}

// dropJob is removeJob without leaveOrder. Use it if the job has already left its sequence of ordered
// jobs, or if a replacement takes over its position there.
func (s *State) dropJob(e *dueJob) {
	e.countKeyed(-1)
	e.countOccurrence(-1)
	s.due.tally(e, -1, 0)
	f := e.flow()
	p := f.tenant.pool
	p.jobs--
	p.mostJobs.move(f.tenant.jobs, f.tenant.jobs-1)
	f.tenant.jobs--
	f.lane.jobs--
	e.charge(-1)
	if e.dedupe {
		p.seen.DedupeKeys.Add(f.tenant.id, -1)
	}
	if e.terms().costly() {
		p.costlyJobs--
	}
	p.categoryUse[e.category]--
	if p.categoryUse[e.category] == 0 {
		delete(p.categoryUse, e.category)
	}
	if e.state == jobDead {
		s.due.indexDead(e, false)
	}
	s.due.jobs.remove(e)
	if s.due.jobs.kinds.Release(e.kind) {
		f.tenant.chargeKind(e.category, -1)
	}
	s.noteIdle(f.tenant)
}

func (e *dueJob) countKeyed(n int64) {
	if t := e.flow().tenant; e.terms().keyed() {
		t.keyedJobs += n
		t.pool.keyedJobs += n
	}
}

func (e *dueJob) countOccurrence(n int64) {
	if e.occurrence != 0 {
		e.flow().tenant.otherRuns += n
	}
}

// occurrences returns the tenant's job with that key and all its failed occurrences.
func (x *dueIndex) occurrences(t *tenant, key string) (all []*dueJob) {
	if !t.registered() {
		return nil
	}
	for v := range x.jobs.from(jobName{tenant: t.num, key: key}) {
		if v.tenant != t || !v.keyIs(key) {
			break
		}
		all = append(all, v.job())
	}
	return all
}

// firstOf returns the first job of a tenant that has any.
func (x *dueIndex) firstOf(t *tenant) *dueJob {
	x.jobs.seek(&x.jobs.last, jobName{tenant: t.num})
	return x.jobs.job(x.jobs.byKey.At(x.jobs.last))
}

// claimed returns the job that ref claims. The claim must not be cancelled.
func (x *dueIndex) claimed(ref permitRef) *dueJob {
	return x.occurrence(ref.permit.flow.tenant, ref.job(), ref.occurrence())
}

// jobExtra holds the fields that most jobs do not need, so that dueJob stays small. It is immutable, so
// rows can share it.
type jobExtra struct {
	// attempts are the latest failures, oldest first. A redrive keeps them; the next occurrence does not.
	attempts []Attempt
	// diedAt and deadSince are when it was dead-lettered, in wall and cluster time. A redrive clears them.
	diedAt    Wall
	deadSince Instant
	// redriven means that a redrive set the job's queue position, and sentBack that losePlace did. In both
	// cases, and after a snooze, firstDue holds its original due time. After a DONE it holds the named time, if that was past.
	redriven, sentBack bool
	// hurried means that a RunNow arrived during the current claim.
	hurried bool
	// named and delay describe a position that a release set; see due_next_run.go and nextRun.seconds.
	named    namedBy
	delay    int32
	firstDue Wall
	rerun    *rerun
	terms    terms
	// orderSeq is the original seq of a dead letter that keeps its position among ordered jobs, or 0.
	orderSeq uint64
}

// copyExtra returns the job's extra fields, for the caller to change and store.
func (e *dueJob) copyExtra() jobExtra {
	if e.extra == nil {
		return jobExtra{}
	}
	return *e.extra
}

// orPlain returns the extra fields to store, which are nil if the job needs none.
func (x jobExtra) orPlain() *jobExtra {
	if len(x.attempts) == 0 && !x.sentBack && !x.hurried && x.named == 0 && x.rerun == nil {
		return extraOf(x.terms)
	}
	return new(x)
}

// firstDue returns when the job, or this occurrence of it, first came due.
func (e *dueJob) firstDue() Wall {
	if e.extra != nil && (e.extra.redriven || e.extra.sentBack || e.extra.named == namedBySnooze || e.namedInThePast()) {
		return e.extra.firstDue
	}
	return e.first
}
