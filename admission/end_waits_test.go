package admission

import (
	"fmt"
	"testing"
	"time"
)

// Waits that end together end a bounded number an entry, and nobody is forgotten.
func TestWaitsThatEndTogetherEndInParts(t *testing.T) {
	const waits = 2*endLimit + 10
	s := tell(t, PoolPolicy{MaxActive: 1, Limits: LimitsPolicy{WaitingPerTenant: 2 * waits}})
	s.quick = true
	s.granted("holder")
	var asks []Op
	for range waits {
		asks = append(asks, &Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Second})
	}
	s.do(asks...)
	s.wait(time.Second)
	for _, ended := range []int{endLimit, endLimit, 10, 0} {
		want(t, "waits that end", len(s.Ended()), ended)
		at, ok := s.State.Deadline()
		want(t, "an entry is due for the others", ok && at <= s.t, s.waiters.rows.Len() > 0)
		s.wait(0)
	}
	check(t, s.State)
}

// Waiters that could all be served at once are served a bounded number an entry, in
// their order. Nobody passes those whose turn comes next, and who can't wait for it is
// told so.
func TestWaitersAreServedInParts(t *testing.T) {
	const waits = 2*serveLimit + 10
	s := tell(t, PoolPolicy{MaxActive: waits + 10, Limits: LimitsPolicy{WaitingPerTenant: 2 * waits}})
	s.quick = true
	s.do(Pause{Pool: "p", Kind: TargetLane, Name: "default"})
	var asks []Op
	for i := range waits {
		asks = append(asks, &Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute, RequestID: fmt.Sprint(i)})
	}
	s.do(asks...)
	hasty, patient, last := &Acquire{Pool: "p", Tenant: "a", Cost: 1}, &Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Second}, asks[serveLimit]
	again := *last.(*Acquire)
	again.MaxWait = 0
	got := s.do(Pause{Pool: "p", Kind: TargetLane, Name: "default", Resume: true}, hasty, patient, &again)
	want(t, "served", len(s.Ended()), serveLimit)
	for _, r := range []Result{got[1], got[3]} {
		shed := r.(*AcquireResult).Decision.Shed
		if shed == nil || shed.Reason != PoolRate || shed.Blocking[0].Name != "waiting" || shed.RetryAfter != Absent || shed.PollAfter == Absent {
			t.Errorf("who can't wait is told %+v", shed)
		}
	}
	want(t, "who can wait does", got[2].(*AcquireResult).Decision.Waiter != WaiterKey{}, true)
	for _, served := range []int{serveLimit, 11, 0} {
		at, ok := s.State.Deadline()
		want(t, "an entry is due for the others", ok && at <= s.t, served > 0)
		s.wait(0)
		want(t, "served", len(s.Ended()), served)
	}
	check(t, s.State)
}

// What a permit did not use of a bucket that never refills serves who waits for it.
// From level 2 the wait ends before that: see TestOneShotWaitersCanBeServed.
func TestSettlementServesWhoWaitsForOneShotTokens(t *testing.T) {
	s := &story{T: t, State: NewAt(Level1)}
	s.put(PoolPolicy{MaxActive: 2, Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 10, OneShot: true}}})
	first := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 6}).Permit
	second := s.granted("b")
	s.acquire(&Acquire{Pool: "p", Tenant: "c", Cost: 3, MaxWait: time.Minute})
	s.acquire(&Acquire{Pool: "p", Tenant: "d", Cost: 1, RateOnly: true})
	s.release(second.Token)
	want(t, "waits that end while tokens lack", len(s.Ended()), 0)
	if shed := s.acquire(&Acquire{Pool: "p", Tenant: "e", Cost: 1}).Shed; shed == nil {
		t.Error("passes who waits")
	}
	s.release(first.Token, func(r *Release) { r.ActualCost = 5 })
	want(t, "waits that end", len(s.Ended()), 1)
	want(t, "granted", s.Ended()[0].Result.Decision.Granted(), true)
}
