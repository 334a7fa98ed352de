package simulate

import (
	linked "container/list"
	"math/rand/v2"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
)

// source is the work of one tenant in one stream, with its statistics.
type source struct {
	stream *Stream
	lane   *lane
	want   *tenantLane
	load   *load
	queue  *queue
	fleet  *fleet // the workers that call Acquire for it; nil for due work
	work   *rand.Rand
	// queued has its jobs that are due or waiting in the engine, oldest first.
	queued linked.List

	jobs, grants, done, lost int64
	// settled is the total actual cost of its grants.
	settled float64
	// started counts the jobs that were granted at least once.
	started int64
	// active counts its live permits. slotSeconds is its total slot time up to countedAt.
	active      int64
	slotSeconds float64
	countedAt   admission.Instant
	// remaining is the lowest level that any of its grants reported, by bucket.
	remaining map[string]int64
	// dead counts the jobs that were given up, such as after too many attempts, a missed deadline or a shed
	// that is not retried.
	dead  int64
	waits durations
	sheds map[admission.Reason]int64
	// finishTimes has the time from firstDue to the end of each job that succeeded. It is empty in a replay.
	finishTimes durations
}

// job is one piece of work.
type job struct {
	source *source
	key    string
	keys   admission.Keys
	// recorded is the original request in a replay, or nil for a generated job.
	recorded *recording.Request
	// take is the job's operation if gateway rules decide it, and otherwise nil.
	take    *admission.Take
	refused bool
	// turn is the number that selects the job's key values, lock key and route.
	turn int64
	// lock is nil without a lock key. inLock is the job's element in lock.jobs.
	lock   *lock
	inLock *linked.Element
	// late is the first instant after its deadline, 0 without one.
	late           admission.Instant
	started, ended bool
	// firstDue is when it arrived, or 0 for a recorded request. Retries do not change it.
	firstDue admission.Instant
	// since is when the current attempt became due or first called Acquire. Its wait is measured from then.
	since  admission.Instant
	asked  bool
	away   bool // shed by the pool's limits and waiting to retry; counted in load.away
	worker *worker
	hold   *hold
	// shared is the shared call that the job runs in, or nil.
	shared *sharedCall
	// queued is the job's element in source.queued, or nil. queuedAt is when it was added.
	queued   *linked.Element
	queuedAt admission.Instant
	// lostAt is when its worker crashed, or 0. The job's next grant resets it.
	lostAt admission.Instant
}

// hold is a live permit, with its job and the worker that holds it.
type hold struct {
	job     *job
	worker  *worker
	task    *task
	token   admission.Token
	expires admission.Instant
	ttl     time.Duration
	granted admission.Instant
	// ends is when its work stops. expiring means that it is in ledger.lost.
	ends     admission.Instant
	expiring bool
	// shadow is a copy of grant.shadow.
	shadow bool
}

// task is what a worker runs at one time: a job, or the jobs of a shared call. As in the SDKs, its permits are renewed
// together and released together.
type task struct {
	holds []*hold
	// held counts those that the worker still holds.
	held int
}

// start gives the permit to its worker, and schedules the job's end and, if needed, the first renewal.
func (r *run) start(g *grant, reply reply) {
	j, takes := g.job, reply.takes
	r.granted(j)
	if j.lostAt != 0 {
		r.counts.recovered = append(r.counts.recovered, r.now.Sub(j.lostAt))
		j.lostAt = 0
	}
	w := g.worker
	if w == nil {
		w = j.worker
	}
	h := &hold{job: j, worker: w, token: g.permit.Token, ttl: g.permit.ExpiresIn, expires: r.now.Add(g.permit.ExpiresIn)}
	h.granted, h.ends, h.shadow = r.now, r.now.Add(takes), g.shadow
	if g.permit.AtMaxHold {
		h.reachedMaxHold()
	}
	j.hold = h
	var t *task
	if g.shared != nil {
		t = &g.shared.task
	} else {
		t = &task{}
	}
	h.task, t.holds, t.held = t, append(t.holds, h), t.held+1
	if j.rides() {
		return
	}
	w.tasks = append(w.tasks, t)
	r.events.Add(r.now.Add(takes), func() { r.finish(t, reply) })
	if takes > h.ttl/2 {
		r.events.Add(r.now.Add(h.ttl/2), func() { r.renew(t) })
	}
}

// granted counts a grant to the job.
func (r *run) granted(j *job) {
	s := j.source
	s.grants++
	s.settled += float64(j.usage().settledCost())
	s.lane.ledger.impact.granted(j)
	s.waits = append(s.waits, r.now.Sub(j.since))
	if !j.started {
		j.started = true
		s.started++
	}
	r.noteLimits(j)
}

// countShed counts a refusal of the job.
func (j *job) countShed(why admission.Reason, blocking []admission.Limit) {
	s := j.source
	if s.sheds == nil {
		s.sheds = map[admission.Reason]int64{}
	}
	s.sheds[why]++
	s.lane.ledger.impact.shed(j, why, blocking)
}

// held reports whether a worker still holds the permit. It is false after a release or a crash.
func (h *hold) held() bool { return h.worker != nil }

// running reports whether the permit is held, and will not run out at max_hold.
func (h *hold) running() bool { return h.held() && !h.expiring }

func (r *run) renew(t *task) {
	var calls []call
	for _, h := range t.holds {
		if h.running() {
			calls = append(calls, call{op: &admission.Renew{Tokens: []admission.Token{h.token}}, job: h.job})
		}
	}
	if len(calls) > 0 {
		r.apply(calls...)
		r.events.Add(r.now.Add(t.holds[0].ttl/2), func() { r.renew(t) })
	}
}

func (r *run) renewed(j *job, res *admission.RenewResult) {
	if res.Renewals[0].Result == admission.LeaseRenewed {
		j.hold.expires = r.now.Add(res.Renewals[0].ExpiresIn)
	}
	if res.Renewals[0].AtMaxHold {
		j.hold.reachedMaxHold()
	}
}

// finish ends an attempt: the worker either crashes, or releases the task's permits with an outcome. It skips
// a permit that is already lost, or runs out at max_hold.
func (r *run) finish(t *task, reply reply) {
	calls := make([]call, 0, t.held)
	for _, h := range t.holds {
		if !h.running() {
			continue
		}
		fate, crash := h.job.drawEnd()
		if crash < h.worker.fleet.workers.CrashRate {
			h.worker.vanish()
			return
		}
		calls = append(calls, call{op: h.release(reply, fate), job: h.job})
		h.worker.give(h)
	}
	if len(calls) > 0 {
		r.apply(calls...)
	}
}

// release returns the permit's Release. fate is the random number that decides its outcome.
func (h *hold) release(reply reply, fate float64) *admission.Release {
	s, u := h.job.source, h.job.usage()
	op := &admission.Release{
		Token: h.token, Outcome: admission.OutcomeDone, RetryAfter: admission.Absent,
		ActualCost: u.actualCost, ActualCosts: u.actualCosts, Observed: s.stream.Observed, Overloaded: reply.late,
	}
	if s.stream.Backend != "" { // attempt has already drawn for throttling, so skip that range
		fate = s.stream.ThrottleRate + fate*(1-s.stream.ThrottleRate)
	}
	switch {
	case reply.down:
		op.Outcome, op.Overloaded = admission.OutcomeFailed, true
	case reply.refused || fate < s.stream.ThrottleRate:
		op.Outcome, op.RetryAfter, op.Bucket = admission.OutcomeThrottled, s.stream.RetryAfter, s.stream.Bucket
	case fate < s.stream.ThrottleRate+s.stream.FailureRate:
		op.Outcome = admission.OutcomeFailed
	}
	return op
}

// returned records a release. Due work that did not succeed is retried or given up; see requeued. A job that
// uses Acquire is retried only if it was throttled.
func (r *run) returned(j *job, op *admission.Release, res *admission.ReleaseResult) {
	if res.Err != nil {
		r.reject(j, res.Err)
		return
	}
	j.source.lane.ledger.correct(j.hold, op)
	j.hold.end()
	switch {
	case j.source.fleet != nil:
		j.source.fleet.freed(j)
		if op.Outcome == admission.OutcomeThrottled {
			j.asked = false
			j.source.fleet.queue(j)
		} else {
			j.end(op.Outcome)
		}
	case op.Outcome == admission.OutcomeDone:
		j.end(op.Outcome)
	default:
		r.requeued(j)
	}
}

// end removes an ended permit from the ledger's counts.
func (h *hold) end() {
	s := h.job.source
	h.job.holdLock(-1)
	h.job.takeSlot(-1, h.shadow)
	s.lane.ledger.returnHeld(h)
	s.queue.settled = s.queue.settled || !h.shadow
	h.job.hold, h.job.shared = nil, nil
	s.want.tenant.settle()
}

// end ends a job that ran and will not be retried.
func (j *job) end(outcome admission.Outcome) {
	s := j.source
	s.done++
	if r := s.lane.ledger.run; outcome == admission.OutcomeDone && r.playback == nil {
		s.finishTimes = append(s.finishTimes, r.now.Sub(j.firstDue))
	}
	j.over()
}

// giveUp ends a job that will never be done.
func (j *job) giveUp() {
	j.source.dead++
	j.over()
}

func (j *job) over() {
	l := j.source.lane.ledger
	j.ended = true
	j.leaveLock()
	l.run.counts.over++
	l.impact.ended(j)
	if j.recorded != nil {
		l.run.playback.unfinished--
	}
	delete(l.jobs, j.key)
}

// expired retries a job whose worker crashed, now that its permit has expired.
func (j *job) expired() {
	if f := j.source.fleet; f != nil {
		j.asked = false
		f.queue(j)
		return
	}
	j.source.lane.ledger.run.requeued(j)
}

// requeued handles a due job after a failed attempt. It counts the job as due again at the engine's retry
// time, or gives it up if it is dead or past its deadline.
func (r *run) requeued(j *job) {
	s := j.source
	e, err := r.state.GetJob(s.lane.ledger.name, s.want.tenant.id, j.key)
	if err != nil || e.DiedAt != 0 || (j.late != 0 && r.now >= j.late) {
		j.giveUp()
		return
	}
	at := max(admission.Instant(e.DueAt.Sub(r.w.Start)), r.now)
	j.since = at
	if at == r.now {
		j.enqueue()
		return
	}
	r.events.Add(at, func() {
		if !j.ended && j.hold == nil && j.queued == nil && j.since == at { // a poll at this same instant may have claimed it already
			j.enqueue()
		}
	})
}
