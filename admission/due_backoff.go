package admission

import (
	"cmp"
	"hash/fnv"
	"time"

	"github.com/admitd/admit/admission/internal/policy"
)

// This file computes how long a job waits after a failed attempt.

// legacyAttempts is the default of max_attempts without the jobsFollowPolicy rule.
const legacyAttempts = 5

// adoptPolicy gives the job its lane's current retry settings, and the current numbers of its cadence. It keeps a cadence
// that the policy no longer has. The row must be writable.
func (e *dueJob) adoptPolicy() {
	l := e.flow().lane
	if !l.pool.featureLevel.has(jobsFollowPolicy) {
		return
	}
	e.retry, e.maxAttempts = l.retry, cmp.Or(int32(e.givenAttempts), l.retry.Attempts())
	if (e.recur != nil || e.occurrence != 0) && !l.pool.featureLevel.has(retryUntilOvertaken) {
		e.maxAttempts = cmp.Or(e.statedAttempts(), policy.LeastRecurringAttempts)
	}
	if r := e.recur; r != nil && r.cadence != nil {
		if c := l.pool.cadences[r.cadence.Name]; c != nil && *c != *r.cadence {
			next := *r
			next.cadence = c
			e.recur = &next
		}
	}
}

// statedAttempts returns the max_attempts that the job or the policy states, or 0.
func (e *dueJob) statedAttempts() int32 {
	return cmp.Or(int32(e.givenAttempts), e.flow().lane.retry.MaxAttempts)
}

// backoff returns the delay after the job's n-th failed attempt: base·2^(n-1), capped at max. Half is fixed and
// half comes from a hash ("equal jitter"), so jobs that fail together do not retry together.
func (e *dueJob) backoff(n int32) time.Duration {
	r, key := e.retry, e.name()
	if !e.flow().lane.pool.featureLevel.has(retriesFitJob) {
		key = e.key
	}
	d := r.Max
	if shift := n - 1; shift < 40 && r.Base<<shift>>shift == r.Base {
		d = min(r.Base<<shift, r.Max)
	}
	return d/2 + jitter(key, n, d-d/2)
}

// beforeDeadline shortens a delay that starts at from to at most half of the time that the job then has left, so that it
// is tried again soon after an outage ends. It does not go below a tenth of the job's lifetime, or the job would spend all
// its attempts in its last second.
func (e *dueJob) beforeDeadline(from Wall, d time.Duration) time.Duration {
	deadline := e.deadline()
	if deadline == 0 || !e.flow().lane.pool.featureLevel.has(retriesFitJob) {
		return d
	}
	half, tenth := deadline.Sub(from)/2, max(deadline.Sub(e.firstDue()), 0)/10
	least, most := max(half-half/4, tenth), half
	if half < tenth {
		most = tenth + tenth/4
	}
	return min(d, least+e.jitter(most-least))
}

// name identifies the job within its pool.
func (e *dueJob) name() string { return e.flow().tenant.id + " " + e.key }

// jitter returns a pseudo-random duration from 0 to most, which differs between jobs and between a job's tries.
func (e *dueJob) jitter(most time.Duration) time.Duration {
	return jitter(e.name(), e.attempts<<16|int32(e.throttled), most)
}

// jitter returns a pseudo-random duration from 0 to most that depends only on the key and the attempt number n.
func jitter(key string, n int32, most time.Duration) time.Duration {
	h := fnv.New64a()
	h.Write([]byte(key))
	h.Write([]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)})
	return time.Duration(h.Sum64() % uint64(most+1))
}

// crashSpread sets the range of crashDelay: up to this many times the duration of the job's last claim, or its TTL
// if that is longer and a sidecar ended the claim.
const crashSpread = 8

// failureWorkerGone is the code with which a sidecar releases a dead worker's claims as FAILED.
const failureWorkerGone = "sidecar.worker_gone"

// crashDelay returns a pseudo-random retry delay for a job whose last two attempts both lost their worker,
// and otherwise 0. A job that crashes its worker also fails the other jobs running there. With the normal
// backoff of a few seconds they would all be retried together and crash again, until all were dead letters.
// The delay spreads them apart.
func (s *State) crashDelay(e *dueJob, by *permitRow) time.Duration {
	past := e.history()
	n := len(past)
	if n < 2 || !s.lostWorker(past[n-1]) || !s.lostWorker(past[n-2]) {
		return 0
	}
	length := s.t.Sub(by.granted)
	if past[n-1].Outcome == OutcomeFailed { // a sidecar ends the claim early, which must not narrow the spread
		length = max(length, by.ttl)
	}
	return jitter(e.name(), e.attempts, crashSpread*min(length, e.retry.Max/crashSpread))
}

// lostWorker reports whether an attempt ended because its worker died. Which outcomes count depends on the
// feature level.
func (s *State) lostWorker(a Attempt) bool {
	if a.Outcome == OutcomeFailed {
		return a.FailureCode == failureWorkerGone && s.featureLevel.has(spreadSidecarCrashes)
	}
	return a.Outcome == OutcomeExpired && a.FailureCode == "" && s.featureLevel.has(spreadCrashRetries)
}
