package admission

import (
	"cmp"
	"hash/fnv"
	"iter"
	"math"
	"slices"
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

// adapt feeds a release to the permit's adaptive buckets, which may change their limits. Call it before
// returning the permit's tokens, because that wakes the work that fits the new limits. It reports whether the
// release signalled overload to a KEY bucket. A shared call, like a batch, gives one signal, with its last job.
func (s *State) adapt(ref permitRef, op *Release) (keyOverloaded bool) {
	p, t := ref.permit, ref.permit.flow.tenant
	var aheadOfUntried, ordered bool
	if ref.job() != "" && !ref.cancelled() {
		e := s.due.claimed(ref)
		aheadOfUntried, ordered = s.due.aheadOfUntried(e), e.terms().ordered && s.featureLevel.has(watchOrderedKeys)
	}
	narrowest := s.narrowestKey(p, op)
	for b := range s.adaptiveBuckets(p, op) {
		if b.PerPermit() && !s.permits.isLast(ref) {
			continue
		}
		did := b.Adapt(adaptive.Call{
			Result: op.resultFor(b.Name()), Tenant: t.id, Job: ref.jobID(), Done: op.Outcome == OutcomeDone, Held: s.t.Sub(p.granted),
			AheadOfUntried: aheadOfUntried, Ordered: ordered, NarrowerKey: b.Bounds().Max > narrowest,
			Fence: p.fence, NewestFence: int64(s.epoch)<<fenceBits | s.grants,
		}, t.pool.maxPause)
		s.emitAdapted(t, &b, did)
		keyOverloaded = keyOverloaded || (b.Scope() == ScopeKey && op.resultFor(b.Name()) == CauseOverloaded)
	}
	if c := p.call; c != nil && !p.Slotless && c.running.Len() == 1 {
		s.adapt(permitRef{permit: &c.permitRow}, op)
	}
	return keyOverloaded
}

// awaitRetry tells a failed claim's adaptive keys when its job runs again. A key is otherwise forgotten after an unused
// hour, so one whose jobs wait longer than that would never stay dead.
func (s *State) awaitRetry(ref permitRef, op *Release) {
	t := ref.permit.flow.tenant
	if ref.job() == "" || op.Outcome == OutcomeDone || !t.pool.buckets.HasAdaptive() || !s.featureLevel.has(watchOrderedKeys) {
		return
	}
	if e := s.due.job(t, ref.job()); e != nil && e.waitsAt(s.w) && !e.asleep() {
		for b := range s.adaptiveBuckets(ref.permit, op) {
			b.AwaitRetry(s.t.Add(e.due.Sub(s.w)))
		}
	}
}

// narrowestKey returns the lowest policy capacity among the adaptive KEY buckets to which a throttled or
// overloaded release applies. adapt tells each bucket with a higher capacity that a narrower one may be the cause,
// so that one dead endpoint does not pause its whole account.
func (s *State) narrowestKey(p *permitRow, op *Release) int64 {
	narrowest := int64(math.MaxInt64)
	if op.Outcome != OutcomeThrottled && !op.Overloaded {
		return narrowest
	}
	for b := range s.adaptiveBuckets(p, op) {
		if b.Scope() == ScopeKey && op.resultFor(b.Name()) != 0 {
			narrowest = min(narrowest, b.Bounds().Max)
		}
	}
	return narrowest
}

// jobID returns an ID for a claim's job that stays the same across retries. Any other permit gets an ID of its own.
func (ref permitRef) jobID() int64 {
	if ref.job() == "" {
		return ref.permit.fence
	}
	h := fnv.New64a()
	h.Write([]byte(ref.job()))
	return int64(h.Sum64())
}

// resultFor returns the load signal that the release gives a bucket (throttled, overloaded or success), or 0
// for none.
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

// throttleAdaptive finds the adaptive buckets to which a THROTTLED release applies, and pauses the narrowest (all
// of them, without pauseNarrowest). An adaptive limit keeps rising until the provider throttles, so 429s are
// routine, and only one with a retry_after pauses a bucket here. byKey means that a KEY bucket was found.
func (s *State) throttleAdaptive(p *permitRow, op *Release) (found bool, paused pauseExtent, byKey bool) {
	var meant []limit.Bucket
	for b := range s.adaptiveBuckets(p, op) {
		if op.resultFor(b.Name()) == CauseThrottled {
			meant, byKey = append(meant, b), byKey || b.Scope() == ScopeKey
		}
	}
	if meant == nil || op.RetryAfter == Absent {
		return meant != nil, noPause, byKey
	}
	narrowest := slices.MinFunc(meant, compareWidth)
	for _, b := range meant {
		if compareWidth(b, narrowest) == 0 || !s.featureLevel.has(pauseNarrowest) {
			paused = max(paused, s.throttleBucket(p.flow, &b, op.RetryAfter))
		}
	}
	return true, paused, byKey
}

// compareWidth orders adaptive buckets by how much work a pause would stop: by scope, and then by capacity in the policy.
func compareWidth(a, b limit.Bucket) int {
	narrowFirst := []Scope{ScopeKey, ScopeTenant, ScopePool}
	return cmp.Or(cmp.Compare(slices.Index(narrowFirst, a.Scope()), slices.Index(narrowFirst, b.Scope())), cmp.Compare(a.Bounds().Max, b.Bounds().Max))
}

// emitAdapted emits the events for what a release changed in an adaptive bucket. EventKeyPaused, for a key that
// is paused because its calls keep failing, reports a limit of 0.
func (s *State) emitAdapted(t *tenant, b *limit.Bucket, did limit.Adapted) {
	if did == (limit.Adapted{}) {
		return
	}
	learned := b.Learned()
	if did.Revived {
		s.emitKeyResumed(t, b, CauseSuccess)
	}
	if did.Moved {
		s.emitLimit(t, b, EventLimitChanged, LimitChange{Limit: learned.Limit, Previous: learned.Previous, Cause: learned.Cause})
	}
	if did.Died {
		s.emitLimit(t, b, EventKeyPaused, LimitChange{Previous: learned.Limit, Cause: learned.Breaker.Cause})
	}
}

func (s *State) emitKeyResumed(t *tenant, b *limit.Bucket, why LimitCause) {
	s.emitLimit(t, b, EventKeyResumed, LimitChange{Limit: b.Learned().Limit, Cause: why})
}

func (s *State) emitLimit(t *tenant, b *limit.Bucket, eventType string, change LimitChange) {
	if !t.pool.events.Enabled() {
		return
	}
	spec := EventSpec{Type: eventType, Key: b.Name()}
	if b.Scope() != ScopePool {
		spec.Tenant = t.id
	}
	change.KeyValue = b.Value()
	t.pool.events.AppendLimitChange(spec, change, s.t, s.w)
}

// AdaptiveLimit is the status of an adaptive bucket. It is zero for any other.
type AdaptiveLimit struct {
	Limit, Min, Max int64
	// Cause is 0 until the limit has changed.
	Cause      LimitCause
	Previous   int64
	ChangedAgo time.Duration
	Pause      KeyPause
}

func adaptiveLimit(b *limit.Bucket, now Instant) AdaptiveLimit {
	if !b.Adaptive() {
		return AdaptiveLimit{}
	}
	learned := b.Learned()
	status := AdaptiveLimit{Limit: learned.Limit, Min: b.Bounds().Min, Max: b.Bounds().Max, Pause: keyPause(b, now)}
	if learned.Cause != 0 {
		status.Cause, status.Previous, status.ChangedAgo = learned.Cause, learned.Previous, now.Sub(learned.ChangedAt)
	}
	return status
}
