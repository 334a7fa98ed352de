package admission

import (
	"testing"
	"time"
)

func TestLevel1RejectsThrottledWithoutOneMatchingBucket(t *testing.T) {
	bucket := func(name string) BucketPolicy {
		return BucketPolicy{Name: name, Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second}
	}
	for _, buckets := range [][]BucketPolicy{nil, {bucket("one"), bucket("two")}} {
		for _, name := range []string{"", "typo"} {
			s := &story{T: t, State: NewAt(Level1)}
			s.put(PoolPolicy{Buckets: buckets})
			s.plan(in(0, "a", "k"))
			token := s.poll(1)[0].Permit.Token
			throttled := func(r *Release) { r.Outcome, r.Bucket = OutcomeThrottled, name }
			want(t, "rejected at level 1", s.release(token, throttled).Err != nil, true)
			s.do(Upgrade{Level: Level2})
			want(t, "at level 2", *s.release(token, throttled),
				ReleaseResult{Result: LeaseReleased, Pool: "p", Tenant: "a", BucketIgnored: name != ""})
		}
	}
}

func TestTenantOnlyIgnoresThePoolBucketThatItNames(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "shared", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second}}})
	s.plan(in(0, "a", "k"))
	res := s.release(s.poll(1)[0].Permit.Token, func(r *Release) { r.Outcome, r.Bucket, r.TenantOnly = OutcomeThrottled, "shared", true })
	want(t, "result", *res, ReleaseResult{Result: LeaseReleased, Pool: "p", Tenant: "a", BucketIgnored: true})
	want(t, "rejected at level 1", Level1.Check(&Release{TenantOnly: true}) != nil, true)
	want(t, "others at level 1", Level1.Check(&Release{}) == nil, true)
}
