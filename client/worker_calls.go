package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file fills one provider call with the jobs of many tenants, for Worker.CallPool.
//
// A call needs jobs from one pool and a permit from another, and the worker never holds either while it waits for the
// other. A job held by a waiting worker would miss another worker's next call. A permit held while waiting for a job
// would be used long after its grant, together with those of all other idle workers, and exceed the provider's limit.
//
// For example, an idle worker long-polls for one job. If the call pool refuses it a permit, it releases the job and
// waits for the permit. It then fills the call with a poll that does not wait, and refunds the permit if no job is
// left.

// errNoCall is the reason for releasing a job whose provider call could not start, or got a 429. Unlike a
// handler's NotStarted, it never costs the job an attempt.
var errNoCall = errors.New("no call could start")

// errCallFailed is the outcome of a Worker.CallPool permit if the handler fails, unless it was Throttled. The handler
// has started, so nothing is refunded.
var errCallFailed = errors.New("the call failed")

// A call's 429 pauses the call pool, and its jobs return without a delay of their own. An urgent worker is then already
// waiting in the call pool when the pause ends or an operator lifts it, and so goes before the lower lanes.
//
// throttledHold is how long the worker keeps those jobs first. It prevents a busy loop if the 429 pauses nothing, and is
// well below a second, the shortest usual pause.
const throttledHold = 250 * time.Millisecond

// nextCall returns a permit of the call pool and its jobs, or neither.
func (r *run) nextCall(ctx context.Context) (jobs []*Claim, call *Permit, err error) {
	for {
		if r.backlog != nil {
			call, err = r.Client.admit(ctx, *r.backlog)
		} else {
			jobs, err = r.claimJobs(ctx, 1, pollFor)
			if len(jobs) == 0 {
				return nil, nil, err
			}
			call, err = r.tryCall(ctx, jobs)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("get a permit of the call pool %q: %w", r.CallPool, err)
		}
		if call == nil {
			jobs = nil
			continue
		}
		jobs, err = r.fill(ctx, jobs)
		if len(jobs) > 0 {
			return jobs, call, err
		}
		r.releaseCall(ctx, call, NotStarted{})
		if err != nil {
			return nil, nil, err
		}
	}
}

// tryCall asks for a permit of the call pool without waiting. If it gets none, it releases the jobs and returns nil.
func (r *run) tryCall(ctx context.Context, jobs []*Claim) (*Permit, error) {
	work := r.callFor(jobs[0])
	call, _, err := r.Client.tryAdmit(ctx, work, 0, outcomeOnly)
	if err == nil {
		return call, nil
	}
	r.releaseUnstarted(ctx, jobs)
	r.backlog = work // after an error too, so that the retries claim no jobs
	if _, refused := errors.AsType[*ShedError](err); refused {
		return nil, nil
	}
	return nil, err
}

// fill claims jobs that are due now, up to BatchSize in all. If the call is then full, more jobs are probably waiting,
// so it sets backlog to make the next call get its permit first.
func (r *run) fill(ctx context.Context, jobs []*Claim) (_ []*Claim, err error) {
	if room := r.BatchSize - len(jobs); room > 0 {
		var more []*Claim
		more, err = r.claimJobs(ctx, room, 0)
		jobs = append(jobs, more...)
	}
	r.backlog = nil
	if len(jobs) == r.BatchSize {
		r.backlog = r.callFor(jobs[0])
	}
	return jobs, err
}

func (r *run) claimJobs(ctx context.Context, n int, wait time.Duration) ([]*Claim, error) {
	batches, err := r.claim(ctx, n, wait)
	return slices.Concat(batches...), err
}

// callFor returns the request for a CallPool permit, for a call that starts with this job. Its tenant is the name of
// the worker's pool, or Worker.Tenant if that is set.
func (r *run) callFor(job *Claim) *Work {
	return &Work{Pool: r.CallPool, Tenant: cmp.Or(r.Tenant, r.Pool), Category: job.Category, TTL: r.TTL, WorkerID: cmp.Or(r.ID, processName())}
}

func (r *run) releaseUnstarted(ctx context.Context, jobs []*Claim) {
	if len(jobs) > 0 {
		r.reportTogether(ctx, jobs, NotStarted{Err: errNoCall})
	}
}

func (r *run) releaseCall(ctx context.Context, call *Permit, outcome error) {
	if err := r.release(ctx, call, outcome); err != nil {
		r.log.Warn("releasing a call's permit failed", "pool", r.CallPool, "error", err)
	}
}

// workCall is like work, for the jobs of one CallPool permit. If the worker is stopping or any permit may have expired,
// it releases them all as NOT_STARTED.
func (r *run) workCall(ctx context.Context, jobs []*Claim, call *Permit, vacate func()) {
	unusable := func(c *Claim) bool { return !c.usable() }
	if ctx.Err() != nil || !call.usable() || slices.ContainsFunc(jobs, unusable) {
		r.releaseUnstarted(ctx, jobs)
		r.releaseCall(ctx, call, NotStarted{})
		return
	}
	newTask(r, jobs, call).handle(ctx, vacate)
}

// holdCall renews the call's permit, if there is one, until end is called with the handler's result.
func (t *task) holdCall(ctx context.Context) (end func(result error)) {
	if t.call == nil {
		return func(error) {}
	}
	held := t.Client.keeper.hold(t.call, func(error) {}, func() {})
	return func(result error) {
		t.Client.keeper.letGo(held)
		switch releaseOf(result).Outcome {
		case admitv1.Outcome_OUTCOME_THROTTLED:
			t.releaseCall(ctx, t.call, result)
			time.Sleep(throttledHold)
		case admitv1.Outcome_OUTCOME_DONE:
			t.releaseCall(ctx, t.call, nil)
		default:
			t.releaseCall(ctx, t.call, errCallFailed)
		}
	}
}

// releaseCallJobs releases the jobs of a call whose handler returned result. A 429 for the whole call has paused the call
// pool, so its jobs count as not started. A 429 from Claim.Fail concerns only that job.
func (t *task) releaseCallJobs(ctx context.Context, result error) {
	if releaseOf(result).Outcome == admitv1.Outcome_OUTCOME_THROTTLED {
		result = NotStarted{Err: errNoCall}
	}
	t.reportTogether(ctx, t.claims, result)
}
