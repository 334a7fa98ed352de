package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// These functions keep the behaviour of feature level 1, so that its logs replay to the same results. Each
// legacy function is called when a rule of feature_rule.go does not apply.

// legacyThrottle pauses one bucket for a THROTTLED release: the one that it names, or else the pool's only POOL bucket.
func (s *State) legacyThrottle(p *permitRow, op *Release) *Error {
	if op.Bucket != "" {
		if found, _ := s.pauseCharged(p, op.Bucket, op.RetryAfter); found {
			return nil
		}
		return bucketNotCharged()
	}
	if p.flow.tenant.pool.buckets.Len(ScopePool) == 1 {
		if found, _ := s.pauseCharged(p, "", op.RetryAfter); found {
			return nil
		}
	}
	return &Error{Reason: InvalidField, Field: "bucket", Message: "must be named: the pool does not have exactly one POOL bucket that the permit charged"}
}

// legacyKeepsTurn is keepsTurn without evictDespiteTags. At level 1 a new tenant starts at the front of the fair
// queue (Floor). So evicting a tenant whose tag is further back would let it jump ahead when it returns.
func (t *tenant) legacyKeepsTurn() bool {
	for _, f := range t.flows {
		for k := range classCount {
			if f.row.tags[k] > f.class(k).Floor() {
				return true
			}
		}
	}
	return false
}

// legacyRequeueTenant is requeueTenant without oldestBreaksTies.
func (s *scheduler) legacyRequeueTenant(t *tenant) {
	for _, f := range t.flows {
		if f.live() {
			s.requeue(f)
		}
	}
	s.enqueueEntrants(nil)
}

// backfillRefunds runs on the upgrade to boundedRefunds. It creates the refund records (package limit's
// "layers") for the live permits that were granted before.
func (s *State) backfillRefunds() {
	var backfill limit.Backfill
	collection.Scan(s.permits.live, func(i permitItem) bool {
		if p := i.row; p.shareAsked == 0 {
			for b := range s.writeBuckets(p.flow.tenant).Charged(limit.PoolScope|limit.TenantScope, &p.Usage, p.generation) {
				if !b.PerPermit() {
					backfill.Add(b, p.fence, s.permits.unsettledCost(p), p.granted)
				}
			}
		}
		return true
	})
	backfill.Finish()
}
