package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// retryIndex has a lane's jobs that wait for a retry, ordered by when they were first due. Health reports it, because
// a lane's depth leaves out a job during its backoff: a lane whose every call fails would look idle.
//
// Failed and throttled jobs are kept apart, so that a sample finds a few failures among a million 429s.
//
// A job must not change between add and remove. That holds for as long as it is linked into a queue.
type retryIndex struct {
	failed, throttled collection.Tree[retryItem]
}

type retryItem struct {
	place
	// failure is the job's last attempt. It is nil in retryIndex.throttled.
	failure *Attempt
}

func newRetryIndex() retryIndex {
	less := func(a, b retryItem) bool { return a.compare(b.place) < 0 }
	return retryIndex{collection.NewTree(less), collection.NewTree(less)}
}

// slot returns the tree and the item for a job that has been tried.
func (r retryIndex) slot(e *dueJob) (collection.Tree[retryItem], retryItem) {
	if e.throttled == 0 && e.hasFailed() {
		return r.failed, retryItem{e.retryPlace(), e.lastAttempt()}
	}
	return r.throttled, retryItem{place: e.retryPlace()}
}

func (r retryIndex) add(e *dueJob) {
	if e.tried() {
		tree, item := r.slot(e)
		tree.Set(item)
	}
}

func (r retryIndex) remove(e *dueJob) {
	if e.tried() {
		tree, item := r.slot(e)
		tree.Delete(item)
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
func (r retryIndex) status(now Wall) (jobs int64, age time.Duration) {
	for _, tree := range []collection.Tree[retryItem]{r.failed, r.throttled} {
		if oldest, ok := tree.Min(); ok {
			jobs, age = jobs+int64(tree.Len()), max(age, now.Sub(oldest.first))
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
func (r retryIndex) commonestCode() (commonest string) {
	jobs, counts := r.failed.Len(), map[string]int{}
	size := min(jobs, failureSample)
	for i := range size {
		item, _ := r.failed.GetAt(i * jobs / size)
		if code := item.failure.failureCode(); code != "" {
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

// retriesWith reports whether the job waits for a retry, and its last failure had that code.
func (e *dueJob) retriesWith(code string) bool {
	return e.state == jobQueued && e.tried() && e.hasFailed() && e.lastAttempt().failureCode() == code
}

// tried reports whether a queued job has failed or been throttled. Without the countThrottles rule, e.throttled is
// not counted, so a 429 shows only if it delayed the job or sent it back.
func (e *dueJob) tried() bool {
	return (e.attempts > 0 || e.throttled > 0 || e.delayed || e.sentBack()) && !e.asleep()
}
