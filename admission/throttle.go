package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// maxThrottleDoublings takes firstThrottle past the largest max_pause.
const maxThrottleDoublings = 17

// throttle handles a provider's 429. It pauses the named bucket, or else every POOL bucket that
// the permit charged. With nothing to pause it delays the claimed entry.
//
// A claim's release is accepted even with a wrong bucket name, which is reported as ignored:
// a rejected claim would expire and lose an attempt. A tenant-only release pauses no POOL
// bucket, and reports the name of one as ignored.
func (s *State) throttle(h holding, op *Release) (bucketIgnored bool, err *Error) {
	p, tenantOnly := h.permit, s.tenantOnly(op)
	if !s.featureLevel.has(throttleAllBuckets) {
		return false, s.legacyThrottle(p, op)
	}
	if op.Bucket != "" && (!tenantOnly || !p.demand.tenant.pool.buckets.Has(ScopePool, op.Bucket)) {
		if s.pauseCharged(p, op.Bucket, op.RetryAfter) {
			return false, nil
		}
		if h.entry() == "" {
			return false, bucketNotCharged()
		}
	}
	paused := !tenantOnly && s.pauseCharged(p, "", op.RetryAfter)
	if !paused && h.entry() != "" && !h.cancelled() {
		s.due.delayThrottled(h, op.RetryAfter)
	}
	return op.Bucket != "", nil
}

// pauseCharged pauses the named bucket, or every POOL bucket if name is empty, among
// those that the permit charged. It reports whether there was one.
func (s *State) pauseCharged(p *permitRow, name string, retryAfter time.Duration) (found bool) {
	t := p.demand.tenant
	for b := range s.writeBuckets(t).Charged(limit.PoolScope|limit.TenantScope, &p.Usage, p.generation) {
		if b.Name() == name || name == "" && b.Scope() == ScopePool {
			b.Throttle(retryAfter, t.pool.maxPause)
			s.notePause(t.pool, t.id, &b)
			found = true
		}
	}
	return found
}

// delayThrottled moves a claimed entry's due time, so that workers do not retry it in a
// hot loop when no bucket holds them back.
func (s *dueIndex) delayThrottled(h holding, retryAfter time.Duration) {
	e := s.writeEntry(s.claimed(h))
	if retryAfter == Absent {
		retryAfter = limit.FirstBackoff << e.throttles
		e.throttles = min(e.throttles+1, maxThrottleDoublings)
	}
	delay := min(max(retryAfter, limit.FirstBackoff), e.demand().tenant.pool.maxPause)
	e.due = max(e.due, s.w.Add(delay))
}
