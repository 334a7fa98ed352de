package admission

import (
	"iter"
	"time"

	"github.com/admitd/admit/admission/internal/adaptive"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file passes releases to the adaptive buckets, and reports their limits.

// adaptiveBuckets yields the adaptive buckets that a release of the permit may change.
func (s *State) adaptiveBuckets(p *permitRow, op *Release) iter.Seq[limit.Bucket] {
	return func(yield func(limit.Bucket) bool) {
		for b := range s.writeBuckets(p.flow.tenant).Held(&p.Usage) {
			if b.Adaptive() && b.ExistedIn(p.generation) && (b.Scope() != ScopePool || !s.tenantOnly(op)) && !yield(b) {
				return
			}
		}
	}
}

// adapt moves the limits. It comes before the permit's tokens return, which wakes the work that then fits.
func (s *State) adapt(ref permitRef, op *Release) {
	p, t := ref.permit, ref.permit.flow.tenant
	for b := range s.adaptiveBuckets(p, op) {
		if b.PerPermit() && !s.permits.isLast(ref) {
			continue
		}
		call := adaptive.Call{Result: op.resultFor(b.Name()), Tenant: t.id, Fence: p.fence, NewestFence: int64(s.epoch)<<fenceBits | s.grants}
		if b.Adapt(call) {
			s.emitLimit(t, &b)
		}
	}
}

// resultFor returns what the release says about the load behind a bucket, or 0.
func (op *Release) resultFor(bucket string) LimitCause {
	switch {
	case op.Outcome == OutcomeThrottled && (op.Bucket == "" || op.Bucket == bucket):
		return CauseThrottled
	case op.Overloaded:
		return CauseOverloaded
	case op.Outcome == OutcomeDone:
		return CauseSuccess
	}
	return 0
}

// throttleAdaptive is pauseCharged for the adaptive buckets that a THROTTLED release is meant for. They are throttled
// every few dozen calls by design, so only a retry_after pauses them.
func (s *State) throttleAdaptive(p *permitRow, op *Release) (found, paused bool) {
	for b := range s.adaptiveBuckets(p, op) {
		if op.resultFor(b.Name()) != CauseThrottled {
			continue
		}
		if found = true; op.RetryAfter != Absent {
			s.throttleBucket(p.flow.tenant, &b, op.RetryAfter)
			paused = true
		}
	}
	return found, paused
}

func (s *State) emitLimit(t *tenant, b *limit.Bucket) {
	if !t.pool.events.Enabled() {
		return
	}
	spec, learned := EventSpec{Type: EventLimitChanged, Key: b.Name()}, b.Learned()
	if b.Scope() != ScopePool {
		spec.Tenant = t.id
	}
	change := LimitChange{Limit: learned.Limit, Previous: learned.Previous, Cause: learned.Cause, KeyValue: b.Value()}
	t.pool.events.AppendLimitChange(spec, change, s.t, s.w)
}

// AdaptiveLimit is the status of an adaptive bucket. It is zero for any other.
type AdaptiveLimit struct {
	Limit, Min, Max int64
	// Cause is 0 until the limit has changed.
	Cause      LimitCause
	Previous   int64
	ChangedAgo time.Duration
}

func adaptiveLimit(b *limit.Bucket, now Instant) AdaptiveLimit {
	if !b.Adaptive() {
		return AdaptiveLimit{}
	}
	learned := b.Learned()
	status := AdaptiveLimit{Limit: learned.Limit, Min: b.Bounds().Min, Max: b.Bounds().Max}
	if learned.Cause != 0 {
		status.Cause, status.Previous, status.ChangedAgo = learned.Cause, learned.Previous, now.Sub(learned.ChangedAt)
	}
	return status
}
