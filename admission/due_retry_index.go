package admission

import "time"

// retryIndex has a lane's jobs that wait for a retry, ordered by when they were first due. Health reports it, because
// a lane's depth leaves out a job during its backoff: a lane whose every call fails would look idle.
//
// Failed and throttled jobs are kept apart, so that a sample finds a few failures among a million 429s.
type retryIndex struct {
	failed, throttled jobTree
}

func newRetryIndex(jobs *jobStore) retryIndex {
	return retryIndex{jobs.newTree(byWait), jobs.newTree(byWait)}
}

// treeFor returns the tree for a job that has been tried.
func (r *retryIndex) treeFor(e *dueJob) *jobTree {
	if e.throttled == 0 && e.hasFailed() {
		return &r.failed
	}
	return &r.throttled
}

// set adds a queued job if it has been tried, or removes it.
func (r *retryIndex) set(e *dueJob, add bool) {
	if e.tried() {
		r.treeFor(e).set(e, add)
	}
}

// retryPlace is the job's key in the index. The time before a run that a release named is not a wait.
func (e *dueJob) retryPlace() place {
	if e.named() != 0 {
		return e.place()
	}
	return place{e.firstDue(), e.seq}
}

// status returns the number of jobs, and how long ago the oldest was first due.
func (r *retryIndex) status(now Wall) (jobs int64, age time.Duration) {
	for _, tree := range []*jobTree{&r.failed, &r.throttled} {
		if oldest, ok := tree.first(); ok {
			jobs, age = jobs+int64(tree.Len()), max(age, now.Sub(oldest.at.first))
		}
	}
	return jobs, age
}

// LaneFailures describes a lane's queued jobs whose last attempt failed.
type LaneFailures struct {
	Lane string
	Jobs int64
	// Code is their commonest failure code, or empty if none has one. It is judged by failureSample of them.
	Code string
}

// failureSample bounds the jobs that a read examines in one lane. An exact count would need a table of codes, which
// workers can fill with a different code for each job.
const failureSample = 200

// Failures returns the pool's lanes that have failed jobs, highest first.
func (s *State) Failures(pool string) (lanes []LaneFailures) {
	p := s.pools.byName(pool)
	if p == nil {
		return nil
	}
	for _, l := range p.lanes {
		if n := l.retrying.failed.Len(); n > 0 {
			lanes = append(lanes, LaneFailures{Lane: l.name, Jobs: int64(n), Code: l.retrying.commonestCode()})
		}
	}
	return lanes
}

// commonestCode samples the failed jobs evenly, from the oldest to the newest.
func (r *retryIndex) commonestCode() (commonest string) {
	counts := map[string]int{}
	for ref := range r.failed.Sample(failureSample) {
		if code := r.failed.store.job(ref).lastAttempt().failureCode(); code != "" {
			counts[code]++
			if counts[code] > counts[commonest] {
				commonest = code
			}
		}
	}
	return commonest
}

// hasFailed reports whether a queued job has used an attempt. Its history alone can be from before a redrive.
func (e *dueJob) hasFailed() bool { return e.attempts > 0 && len(e.history()) > 0 }

// failedWith reports whether a queued job's last failure had that code.
func (e *dueJob) failedWith(code string) bool {
	return e.hasFailed() && e.lastAttempt().failureCode() == code
}

// tried reports whether a queued job has failed or been throttled. Without the countThrottles rule, e.throttled is
// not counted, so a 429 shows only if it delayed the job or sent it back.
func (e *dueJob) tried() bool {
	return (e.attempts > 0 || e.throttled > 0 || e.delayed || e.sentBack()) && !e.asleep()
}
