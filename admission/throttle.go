package admission

import "time"

// maxThrottleDoublings takes firstThrottle past the largest max_pause.
const maxThrottleDoublings = 17

// throttle handles a provider's 429. It pauses the named bucket, or else every POOL
// bucket that the permit charged. With nothing to pause it delays the claimed entry.
//
// From level 2 on, a claim's release is accepted even with a wrong bucket name, which
// is reported as ignored: a rejected claim would expire and lose an attempt.
//
// A tenant-only release pauses no POOL bucket, and reports the name of one as ignored.
func (s *State) throttle(h holding, op *Release) (bucketIgnored bool, err *Error) {
	p, tenantOnly := h.permit, s.tenantOnly(op)
	if op.Bucket != "" && (!tenantOnly || !p.demand.tenant.pool.hasPoolBucket(op.Bucket)) {
		if s.pauseCharged(p, op.Bucket, op.RetryAfter) {
			return false, nil
		}
		if s.featureLevel < Level2 || h.entry() == "" {
			return false, &Error{Reason: InvalidField, Field: "bucket", Message: "is not a bucket that the permit charged"}
		}
	}
	if s.featureLevel < Level2 {
		if len(p.demand.tenant.pool.buckets) == 1 && s.pauseCharged(p, "", op.RetryAfter) {
			return false, nil
		}
		return false, &Error{Reason: InvalidField, Field: "bucket", Message: "must be named: the pool does not have exactly one POOL bucket that the permit charged"}
	}
	paused := !tenantOnly && s.pauseCharged(p, "", op.RetryAfter)
	if !paused && h.entry() != "" && !h.cancelled() {
		s.delayThrottled(h, op.RetryAfter)
	}
	return op.Bucket != "", nil
}

func (p *pool) hasPoolBucket(name string) bool {
	for i := range p.buckets {
		if p.buckets[i].name == name {
			return true
		}
	}
	return false
}

// pauseCharged pauses the named bucket, or every POOL bucket if name is empty, among
// those that the permit charged. It reports whether there was one.
func (s *State) pauseCharged(p *permitRow, name string, retryAfter time.Duration) (found bool) {
	s.eachCharged(p, func(spec *bucketSpec, b *bucketState, _ bool) {
		if spec.name == name || name == "" && spec.scope == ScopePool {
			b.settle(spec, s.t)
			b.throttle(spec, s.t, retryAfter, p.demand.tenant.pool.maxPause)
			found = true
			if t := p.demand.tenant; spec.scope == ScopePool {
				s.notePause(t.pool, "", spec.name, b)
			} else {
				s.notePause(t.pool, t.id, spec.name, b)
			}
		}
	})
	return found
}

// delayThrottled moves a claimed entry's due time, so that workers do not retry it in a
// hot loop when no bucket holds them back.
func (s *State) delayThrottled(h holding, retryAfter time.Duration) {
	e := s.writeEntry(s.claimed(h))
	if retryAfter == Absent {
		retryAfter = firstThrottle << e.throttles
		e.throttles = min(e.throttles+1, maxThrottleDoublings)
	}
	delay := min(max(retryAfter, firstThrottle), e.demand().tenant.pool.maxPause)
	e.due = max(e.due, s.w.Add(delay))
}
