package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file pauses buckets after a provider's 429. due_throttle.go delays the job that got it.

// pauseExtent is how much work a 429 has paused.
type pauseExtent uint8

const (
	noPause pauseExtent = iota
	// narrowPause is the pause of a TENANT or KEY bucket, or a zero-length pause of a POOL bucket.
	narrowPause
	// poolPause stops every tenant from using a POOL bucket, in the permit's lane and the lanes below it.
	poolPause
)

// throttle handles a provider's 429. It applies to the named bucket or, without a name, to the permit's adaptive buckets
// or else to the POOL buckets that the permit charged, except concurrent ones. A claimed job may also get a delay of its own.
//
// A name that the permit did not charge pauses nothing, and is reported as ignored. The caller meant one bucket, often one
// recipient's, so to pause others would stop tenants that it meant to spare. Refusing the release would leave the permit
// to expire. A release with TenantOnly pauses no POOL or all_tenants bucket; if it names one, that name is ignored too.
func (s *State) throttle(ref permitRef, op *Release) (bucketIgnored bool, err *Error) {
	p, tenantOnly := ref.permit, s.tenantOnly(op)
	if !s.featureLevel.has(throttleAllBuckets) {
		return false, s.legacyThrottle(p, op)
	}
	found, paused, byKey := s.throttleAdaptive(p, op)
	buckets := p.flow.tenant.pool.buckets
	meansShared := op.Bucket == "" || buckets.Has(ScopePool, op.Bucket) || buckets.HasAllTenants(op.Bucket)
	if !found && (!tenantOnly || !meansShared) {
		found, paused = s.pauseCharged(p, op.Bucket, op.RetryAfter)
		if !found && op.Bucket != "" && !s.featureLevel.has(throttleOnlyNamed) {
			paused, err = s.legacyThrottleUncharged(ref, op)
			if err != nil {
				return false, err
			}
		}
	}
	if ref.job() != "" && !ref.cancelled() {
		s.due.throttleJob(ref, op.RetryAfter, paused, byKey)
	}
	return op.Bucket != "" && !found, nil
}

// endBackoff resets the backoff of the permit's POOL buckets after a successful call. Without it, a provider
// that refuses one call in each burst would double the pause each time.
func (s *State) endBackoff(p *permitRow) {
	for b := range p.flow.tenant.pool.buckets.View(s.t).Charged(limit.PoolScope, &p.Usage, p.generation) {
		b.EndBackoff(p.flow.lane.rank)
	}
}

// pauseCharged pauses buckets that the permit charged: the named one or, if name is empty, every POOL bucket
// that is not concurrent. It reports whether any matched, and how much it paused. A bucket whose window has
// ended since the grant matches but is not paused.
func (s *State) pauseCharged(p *permitRow, name string, retryAfter time.Duration) (found bool, paused pauseExtent) {
	t, scopes := p.flow.tenant, limit.PoolScope|limit.TenantScope
	if s.featureLevel.has(throttleKeys) {
		scopes = limit.AllScopes
	}
	for b := range s.writeBuckets(t).Charged(scopes, &p.Usage, p.generation) {
		if b.Name() != name && (name != "" || b.Scope() != ScopePool || b.Concurrent()) {
			continue
		}
		found = true
		if !p.outlivedWindow(&b) {
			paused = max(paused, s.throttleBucket(p.flow, &b, retryAfter))
		}
	}
	return found, paused
}

// longestSharedBackoff bounds the pause of a POOL or all_tenants bucket when the provider gave no retry_after. Such a
// pause stops all tenants, although one tenant's bad calls may be its only cause.
const longestSharedBackoff = 8 * time.Second

func (s *State) throttleBucket(f *flow, b *limit.Bucket, retryAfter time.Duration) pauseExtent {
	t, longest := f.tenant, f.tenant.pool.maxPause
	if retryAfter == Absent && b.Shared() && s.featureLevel.has(shortSharedBackoff) {
		longest = min(longest, longestSharedBackoff)
	}
	if s.featureLevel.has(pauseByLane) {
		b.ThrottleFrom(f.lane.rank, retryAfter, longest)
	} else {
		b.Throttle(retryAfter, longest)
	}
	if b.Scope() != ScopeKey { // a pause event cannot name a key
		s.notePause(t.pool, t.id, b)
	}
	if b.Scope() == ScopePool && retryAfter != 0 {
		return poolPause
	}
	return narrowPause
}
