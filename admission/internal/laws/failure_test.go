package laws

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
)

// providerDelay is the retry_after of a 429. It is far longer than anybody waits for a turn.
const providerDelay = time.Minute

// A failure is one way in which all of a tenant's work goes wrong.
type failure struct {
	name string
	// bucket, if it has a name, is added to the pool, for the healthy run too.
	bucket admission.BucketPolicy
	// entries, if set, is the pool's limits.entries, for the healthy run too.
	entries int64
	// end replaces the release of each permit, which has the outcome DONE. Without it, the work succeeds.
	end func(*neighbourRun, *admission.Release)
	// refunds, if set, reports whether end gives a bucket's tokens back.
	refunds func(*admission.BucketPolicy) bool
	// eachSecond, if set, makes calls of its own.
	eachSecond func(*neighbourRun)
	// These mark the law's exceptions.
	pausesPool, pausesTenant, holdsSlots bool
}

var (
	handBack = failure{name: "work that is handed back", refunds: func(*admission.BucketPolicy) bool { return true }, end: endAs(admission.OutcomeNotStarted)}
	free     = failure{name: "successes at no cost", refunds: countsCost, end: endFree(admission.OutcomeDone)}
)

var failureKinds = []failure{
	{name: "errors", end: endAs(admission.OutcomeFailed)},
	{name: "errors at no cost", refunds: countsCost, end: endFree(admission.OutcomeFailed)},
	handBack,
	free,
	{name: "dead letters", end: endAs(admission.OutcomeDead)},
	{name: "429s without a name", end: throttledBy(""), pausesPool: true},
	{name: "429s of a POOL bucket", bucket: ampleBucket(admission.ScopePool, ""), end: throttledBy(named), pausesPool: true},
	{name: "429s of another category's POOL bucket", bucket: ampleBucket(admission.ScopePool, "", unusedCategory), end: throttledBy(named)},
	{name: "429s of a TENANT bucket", bucket: ampleBucket(admission.ScopeTenant, ""), end: throttledBy(named), pausesTenant: true},
	{name: "429s of a KEY bucket, with or without the key", bucket: ampleBucket(admission.ScopeKey, "user"), end: throttledBy(named), pausesTenant: true},
	{name: "429s of a misspelt bucket", bucket: ampleBucket(admission.ScopePool, ""), end: throttledBy("typo")},
	{name: "429s without a name from a tenant's own worker", end: func(r *neighbourRun, op *admission.Release) {
		op.TenantOnly = true
		throttledBy("")(r, op)
	}},
	{name: "snoozes", end: runAgain(admission.OutcomeSnoozed)},
	{name: "jobs that ask to run again at once", end: runAgain(admission.OutcomeDone)},
	{name: "hangs", end: hang, holdsSlots: true},
	{name: "crashes", end: func(*neighbourRun, *admission.Release) {}, holdsSlots: true},
	{name: "cancels", end: cancelRunning, eachSecond: cancelQueued},
	{name: "oversized work", bucket: ampleBucket(admission.ScopePool, ""), eachSecond: askTooMuch},
	{name: "refused jobs", entries: 5000, eachSecond: overfillQueue},
}

func countsCost(b *admission.BucketPolicy) bool { return !b.PerPermit && b.Meter == "" }

// named is the bucket that a failure adds.
const named = "named"

// ampleBucket returns a bucket that no workload empties.
func ampleBucket(scope admission.Scope, key string, categories ...string) admission.BucketPolicy {
	return admission.BucketPolicy{
		Name: named, Scope: scope, Key: key, Categories: admission.NewNames(categories), Capacity: manyTokens, Refill: manyTokens, Period: time.Second,
	}
}

func endAs(outcome admission.Outcome) func(*neighbourRun, *admission.Release) {
	return func(r *neighbourRun, op *admission.Release) {
		op.Outcome = outcome
		r.must(r.log(op).(*admission.ReleaseResult).Err)
	}
}

func endFree(outcome admission.Outcome) func(*neighbourRun, *admission.Release) {
	return func(r *neighbourRun, op *admission.Release) {
		op.ActualCost = 0
		endAs(outcome)(r, op)
	}
}

func runAgain(outcome admission.Outcome) func(*neighbourRun, *admission.Release) {
	return func(r *neighbourRun, op *admission.Release) {
		op.NextRunAt = admission.NextRunNow
		endAs(outcome)(r, op)
	}
}

func throttledBy(bucket string) func(*neighbourRun, *admission.Release) {
	return func(r *neighbourRun, op *admission.Release) {
		op.Outcome, op.Bucket, op.RetryAfter = admission.OutcomeThrottled, bucket, providerDelay
		if err := r.log(op).(*admission.ReleaseResult).Err; err != nil {
			r.fail("a 429 was refused, so its permit keeps its slot: %v", err)
		}
	}
}

// hang keeps the permit beyond the end of the run, and beyond its max_hold.
func hang(r *neighbourRun, op *admission.Release) {
	r.log(&admission.Renew{Tokens: []admission.Token{op.Token}, TTL: time.Hour, UntilReleased: true})
}

func cancelRunning(r *neighbourRun, op *admission.Release) {
	if key, isJob := r.keys[op.Token]; isJob {
		r.log(admission.Unschedule{Pool: poolName, Tenant: r.noisy.tenant, Key: key})
	}
	op.Stopped = admission.StopCancelled
	endAs(admission.OutcomeFailed)(r, op)
}

// cancelQueued queues work, and withdraws it half a second later.
func cancelQueued(r *neighbourRun) {
	s := r.noisy
	if s.mode == due {
		key := r.extraKey()
		r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{s.entry(key)}})
		r.after(time.Second/2, func() { r.log(admission.Unschedule{Pool: poolName, Tenant: s.tenant, Key: key}) })
		return
	}
	op := s.request("")
	op.MaxWait = maxWait
	result := r.log(op).(*admission.AcquireResult)
	r.must(result.Err)
	r.after(time.Second/2, func() {
		if result.Decision.Granted() {
			r.log(release(result.Decision.Permit.Token, admission.OutcomeFailed))
		} else {
			r.log(admission.Detach{Waiter: result.Decision.Waiter})
		}
	})
}

// askTooMuch sends a job and a waiting Acquire that no bucket can ever serve.
func askTooMuch(r *neighbourRun) {
	s := *r.noisy
	s.cost = 2 * manyTokens
	r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{s.entry(r.extraKey())}})
	op := s.request("")
	op.MaxWait = maxWait
	r.log(op)
}

// overfillQueue schedules jobs for tomorrow, far more than the pool's limits.entries allow.
func overfillQueue(r *neighbourRun) {
	op := &admission.Schedule{Pool: poolName}
	for range 100 {
		job := r.noisy.entry(r.extraKey())
		job.DueIn = 24 * time.Hour
		op.Jobs = append(op.Jobs, job)
	}
	r.log(op)
}

func (r *neighbourRun) extraKey() string {
	r.sent++
	return fmt.Sprint(r.noisy.name, "/extra", r.sent)
}
