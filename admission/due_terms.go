package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slab"
)

// terms are a job's costs, deadline, keys and max_hold, as scheduled. Most jobs have none. If deadlineIn is set,
// deadlineAt is 0 until a rerun extends the deadline, or a release names the next run.
type terms struct {
	cost       int64
	costs      Amounts
	deadlineAt Wall
	deadlineIn time.Duration
	maxHold    time.Duration
	lock       string
	keys       Keys
	ordered    bool
}

func (spec *JobSpec) terms() terms {
	return terms{spec.Cost, spec.Costs, spec.DeadlineAt, spec.DeadlineIn, spec.MaxHold, spec.LockKey, spec.Keys, spec.Ordered}
}

// asScheduled returns the terms without an extension of the deadline.
func (t terms) asScheduled() terms {
	if t.deadlineIn > 0 {
		t.deadlineAt = 0
	}
	return t
}

// startDeadline fixes the deadline of a run whose time a release has named, if it has a deadlineIn.
func (t *terms) startDeadline(due Wall) {
	if t.deadlineIn > 0 {
		t.deadlineAt = due.Add(t.deadlineIn)
	}
}

func (t terms) costly() bool { return t.cost > 1 || t.costs != "" }

func (t terms) keyed() bool { return t.lock != "" || t.keys != "" }

// needsOwnPermit reports whether the job needs a permit of its own, and so joins no batch.
func (t terms) needsOwnPermit() bool { return t.costly() || t.keyed() }

func (t terms) usage(category string) limit.Usage {
	return limit.Usage{Cost: max(t.cost, 1), Category: category, Costs: t.costs, Keys: t.keys}
}

func (e *dueJob) terms() terms {
	if e.extra == nil {
		return terms{}
	}
	return e.extra.terms
}

// extraOf returns the extra fields of a job or occurrence that has not failed yet.
func extraOf(t terms) *jobExtra {
	if t == (terms{}) {
		return nil
	}
	return &jobExtra{terms: t}
}

func (e *dueJob) usage() limit.Usage {
	u := e.terms().usage(e.category)
	u.Role = e.flow().lane.jobRole()
	return u
}

// weighsJobs reports whether jobs can differ in the tokens that they take.
func (p *pool) weighsJobs() bool {
	return p.costlyJobs+p.keyedJobs > 0 || p.bucketCategories != ""
}

// checkTerms reports whether a job with the spec's costs can be scheduled. If not, it also returns the result
// to report for the job.
func (f *flow) checkTerms(spec *JobSpec, now Instant) (_ ScheduledJob, ok bool) {
	if err := f.lane.pool.checkKeys(spec.Category, spec.Keys); err != nil {
		return ScheduledJob{Status: ScheduleError, Err: err}, false
	}
	t := spec.terms()
	if !t.costly() {
		return ScheduledJob{}, true
	}
	err := f.lane.pool.checkMeters(spec.Costs)
	if err == nil && f.lane.batch.Size > 0 && !f.lane.batch.Shared {
		err = &Error{Reason: InvalidField, Field: "cost", Message: "expected no cost or costs in lane " + f.lane.name + ", which has batches"}
	}
	if err != nil {
		return ScheduledJob{Status: ScheduleError, Err: err}, false
	}
	u := t.usage(spec.Category)
	return ScheduledJob{Status: ScheduleShed, Reason: NeverGrantable}, f.grantable(&u, now)
}

// deadline returns when the job is dead-lettered if it is still queued, or 0 for never. A redrive removes the
// deadline.
func (e *dueJob) deadline() Wall {
	switch {
	case e.extra == nil || e.extra.redriven:
		return 0
	case e.extra.terms.deadlineIn > 0 && e.extra.named == 0:
		return max(e.firstDue().Add(e.extra.terms.deadlineIn), e.extra.terms.deadlineAt, 1)
	}
	return e.extra.terms.deadlineAt
}

// deadline returns the deadline of a spec that is scheduled now, or 0 for none.
func (spec *JobSpec) deadline(now Wall) Wall {
	if spec.DeadlineIn > 0 {
		return max(spec.due(now).Add(spec.DeadlineIn), 1)
	}
	return spec.DeadlineAt
}

// tooLate reports whether a spec's deadline comes before it could be claimed. It is false without the
// scheduleMeansRun rule.
func (c *counters) tooLate(spec *JobSpec) bool {
	at := spec.deadline(c.w)
	return at != 0 && at <= max(c.w, spec.due(c.w)) && c.featureLevel.has(scheduleMeansRun)
}

// extendDeadline moves a queued job's deadline to a later time, and reports whether it did. The job keeps its
// position, so frequent reruns cannot starve it.
func (x *dueIndex) extendDeadline(e *dueJob, to Wall) bool {
	if at := e.deadline(); at == 0 || to <= at {
		return false
	}
	x.unlink(e)
	e = x.writeJob(e)
	next := *e.extra
	next.terms.deadlineAt = to
	e.extra = &next
	x.link(e)
	return true
}

// jobDeadline is a queued job's key in pool.oversized.
type jobDeadline struct {
	at  Wall
	seq uint64
	ref slab.Ref
}

func jobDeadlineLess(a, b jobDeadline) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq)) < 0
}

// indexTerms adds a queued job to the indexes that can dead-letter it (pool.jobDeadlines and
// pool.oversized), or removes it.
func (x *dueIndex) indexTerms(e *dueJob, add bool) {
	if e.deadline() != 0 {
		e.flow().lane.pool.jobDeadlines.set(e, add)
	}
	if e.terms().costly() {
		x.indexSize(e, add)
	}
}

// overdueLimit bounds the overdue jobs that deadLetterOverdue handles per pool and log entry. Polls in the
// same log entry may dead-letter as many again.
const overdueLimit = 1000

// deadLetterOverdue dead-letters the queued jobs whose deadline has passed, earliest deadline first.
func (s *State) deadLetterOverdue(p *pool) {
	for range overdueLimit {
		next, ok := p.jobDeadlines.first()
		if !ok || next.at.first > s.w {
			return
		}
		s.missDeadline(s.due.jobs.job(next.ref))
	}
}

func (x *dueIndex) overdue(e *dueJob) bool { return e.deadline() != 0 && e.deadline() <= x.w }

func (s *State) missDeadline(e *dueJob) {
	s.deadLetterQueued(e, OutcomeDeadlineExceeded, e.deadline())
}

// deadLetterQueued dead-letters a queued job, or its current occurrence.
func (s *State) deadLetterQueued(e *dueJob, outcome Outcome, at Wall) {
	s.due.dequeue(e)
	s.fair.markDirty(e.flow())
	e = s.due.writeJob(e)
	e.adoptPolicy()
	s.due.skipMissed(e) // as for a claim, to bound the catch-up on missed occurrences
	e.noteFailure(e.history(), Attempt{Number: e.attempts + 1, Outcome: outcome, EndedAt: at})
	s.recordFinished(e, finished.Dead, nil)
	s.deadLetter(e, s.w)
}
