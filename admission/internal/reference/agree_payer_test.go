package reference

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func sharedHosts(capacity int64, categories admission.Names) admission.PoolPolicy {
	return admission.PoolPolicy{Categories: map[string]string{"x": "default"}, Buckets: []admission.BucketPolicy{{
		Name: "host", Scope: admission.ScopeKey, Key: "host", AllTenants: true, Concurrent: true, PerPermit: true,
		Capacity: capacity, Categories: categories,
	}}}
}

func visit(tenant string) *admission.Acquire {
	return &admission.Acquire{Pool: "p", Tenant: tenant, Category: "x", Cost: 1, Keys: "host=1:h,"}
}

// payer is the tenant for whom the only value counts in the engine.
func (s *scripted) payer() string {
	s.t.Helper()
	for _, row := range s.rows {
		if key, ok := row.(admission.KeyRow); ok {
			return key.Tenant
		}
	}
	s.t.Fatal("no value counts")
	return ""
}

func TestAnEditOfNumbersLeavesAValueToItsFirstUser(t *testing.T) {
	s := script(t, sharedHosts(3, ""))
	first := s.acquire(visit("a"))
	s.acquire(visit("b"))
	s.do(0, done(first))
	s.apply(sharedHosts(4, ""))
	want(t, "payer", s.payer(), "a")
}

func TestARecountGivesAValueToItsOldestHolder(t *testing.T) {
	s := script(t, sharedHosts(3, ""))
	first := s.acquire(visit("a"))
	for i, tenant := range []string{"c", "b"} {
		op := visit(tenant)
		op.TTL = time.Minute / time.Duration(i+1)
		s.acquire(op)
	}
	s.do(0, done(first))
	s.apply(sharedHosts(3, "x,"))
	want(t, "payer", s.payer(), "c")
}

func TestAPausedValueStaysWithItsFirstUser(t *testing.T) {
	s := script(t, sharedHosts(3, ""))
	first, last := done(s.acquire(visit("a"))), done(s.acquire(visit("b")))
	first.Outcome, first.Bucket, first.RetryAfter = admission.OutcomeThrottled, "host", time.Minute
	s.do(0, first)
	s.do(0, last)
	want(t, "payer", s.payer(), "a")
}
