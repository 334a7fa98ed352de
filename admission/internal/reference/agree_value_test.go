package reference

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func TestOnlyTheFirstWaiterForAValueIsToldWhenToRetry(t *testing.T) {
	pool := sharedHosts(1, "")
	b := &pool.Buckets[0]
	b.Concurrent, b.Refill, b.Period = false, 1, time.Minute
	s := script(t, pool)
	s.acquire(visit("a"))
	for i, tenant := range []string{"a", "a", "b"} {
		op := visit(tenant)
		op.MaxWait = []time.Duration{3 * time.Second, time.Second, 2 * time.Second}[i]
		s.do(0, op)
	}
	for _, wait := range []time.Duration{admission.Absent, admission.Absent, 57 * time.Second} {
		s.do(time.Second)
		want(t, "retry after", refusal(t, s.core.Ended()[0].Result).RetryAfter, wait)
	}
}

func TestALoneWaiterIsNotRefusedByAValuesBucketThatHasItsTokens(t *testing.T) {
	pool := sharedHosts(1, "")
	slow := pool.Buckets[0]
	slow.Name, slow.Concurrent, slow.Refill, slow.Period = "slow", false, 1, time.Minute
	pool.Buckets = append(pool.Buckets, slow)
	s := script(t, pool)
	s.do(0, done(s.acquire(visit("a"))))
	op := visit("a")
	op.MaxWait = time.Second
	s.do(0, op)
	s.do(time.Second)
	want(t, "limits", len(refusal(t, s.core.Ended()[0].Result).Blocking), 1)
}
