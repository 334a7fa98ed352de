package reference

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// An idle tenant is evicted by the next log entry, and Deadline asks for none. Its marks in protected buckets go with it.
// Until then, a denial without a log entry still counts them in the tokens that the tenant must leave for others.

// forgetsMarks reports whether a log entry at that instant may evict a tenant that has marks.
func (a *agreement) forgetsMarks(at admission.Instant) bool {
	idle := map[uint64]bool{}
	for _, row := range a.rows {
		if tenant, ok := row.(admission.TenantRow); ok {
			idle[tenant.Num] = tenant.IdleAt != 0 && tenant.IdleAt <= at
		}
	}
	return slices.ContainsFunc(a.rows, func(row admission.Row) bool {
		flow, ok := row.(admission.FlowRow)
		return ok && idle[flow.Tenant] && flow.Marks != ""
	})
}

func TestADenialHasNoReserveOnceItsLogEntryEvictsTheTenant(t *testing.T) {
	pool := admission.PoolPolicy{Buckets: []admission.BucketPolicy{
		{Name: "shared", Scope: admission.ScopePool, Capacity: 4, Refill: 3, Period: time.Second},
	}}
	pool.Fairness.Protect = true
	s := script(t, pool)
	s.do(0, &admission.Acquire{Pool: "p", Tenant: "a", Cost: 2, RateOnly: true})
	s.do(0, admission.Pause{Pool: "p", Kind: admission.TargetBucket, Name: "shared"})

	want(t, "reserve after its grant", refusal(t, s.do(0, ask("a", 1))[0]).Blocking[0].Reserve, 2)
	want(t, "reserve after its eviction", refusal(t, s.do(time.Hour, ask("a", 1))[0]).Blocking[0].Reserve, 0)
}
