package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// These functions replay logs of feature level 1. Each is reached when a rule does not apply.

// legacyThrottle is throttle without throttleAllBuckets.
func (s *State) legacyThrottle(p *permitRow, op *Release) *Error {
	if op.Bucket != "" {
		if s.pauseCharged(p, op.Bucket, op.RetryAfter) {
			return nil
		}
		return bucketNotCharged()
	}
	if p.demand.tenant.pool.buckets.Len(ScopePool) == 1 && s.pauseCharged(p, "", op.RetryAfter) {
		return nil
	}
	return &Error{Reason: InvalidField, Field: "bucket", Message: "must be named: the pool does not have exactly one POOL bucket that the permit charged"}
}

// legacyAhead is ahead without evictDespiteTags. Arrivals start at the floor, so forgetting a
// tag above it would move the tenant forward.
func (t *tenant) legacyAhead() bool {
	for _, d := range t.demands {
		for k := range classCount {
			if d.row.tags[k] > d.class(k).Floor() {
				return true
			}
		}
	}
	return false
}

// legacyReseatTenant is reseatTenant without oldestBreaksTies.
func (s *scheduler) legacyReseatTenant(t *tenant) {
	for _, d := range t.demands {
		if d.stands() {
			s.reseat(d)
		}
	}
	s.enter()
}

// backfillRefunds gives refund layers to the permits that were granted without boundedRefunds.
func (s *State) backfillRefunds() {
	var backfill limit.Backfill
	collection.Scan(s.permitTable.permits, func(i permitItem) bool {
		if p := i.row; p.wanted == 0 {
			for b := range s.writeBuckets(p.demand.tenant).Charged(limit.PoolScope|limit.TenantScope, &p.Usage, p.generation) {
				if !b.PerPermit() {
					backfill.Add(b, p.fence, s.permitTable.unsettledCost(p), p.granted)
				}
			}
		}
		return true
	})
	backfill.Finish()
}
