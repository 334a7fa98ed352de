package admission

import (
	"testing"
	"time"
)

// queueFor queues n Acquires of a tenant.
func (s *story) queueFor(tenant, category string, n int) {
	s.Helper()
	for range n {
		s.acquire(&Acquire{Pool: "p", Tenant: tenant, Category: category, Cost: 1, MaxWait: time.Minute})
	}
}

// passOn releases a permit n times, each time for the one that a waiter gets instead. It returns the last
// permit and counts the grants by tenant.
func (s *story) passOn(p Permit, n int) (Permit, map[string]int) {
	s.Helper()
	got := map[string]int{}
	for range n {
		s.release(p.Token)
		if len(s.Ended()) != 1 {
			s.Fatalf("a release ended %d waits, want 1", len(s.Ended()))
		}
		p = s.Ended()[0].Result.Decision.Permit
		got[p.Tenant]++
	}
	return p, got
}

// leasedSlot fills a pool of two slots, leaves a lease for one, and frees that one. It returns the other permit.
func (s *story) leasedSlot(category, pollTenant string) Permit {
	s.Helper()
	first, second := s.granted("holder"), s.granted("holder")
	for _, key := range []string{"k1", "k2", "k3"} {
		e := in(0, "polled", key)
		e.Category = category
		s.plan(e)
	}
	want(s, "claims", len(s.do(&NextDue{Pool: "p", MaxItems: 1, Tenant: pollTenant})[0].(*NextDueResult).Claims), 0)
	s.release(first.Token)
	return second
}

// Due entries whose worker is slow save up no more turns than can be set aside for them. So a waiter that
// takes the rest is not in debt to a tenant that comes later.
func TestLeasedEntriesSaveUpFewTurns(t *testing.T) {
	for _, pollTenant := range []string{"", "polled"} {
		s := tell(t, PoolPolicy{MaxActive: 2})
		p := s.leasedSlot("", pollTenant)
		s.queueFor("early", "", 50)
		p, _ = s.passOn(p, 30)
		s.queueFor("late", "", 20)
		if _, got := s.passOn(p, 20); got["early"] < 9 {
			t.Errorf("with a poll for tenant %q: grants %v, want about 10 each", pollTenant, got)
		}
	}
}

// Waiters keep their share although leased entries stay ahead of them in their track.
func TestLeasedEntriesDoNotHoldTheirTrack(t *testing.T) {
	s := tell(t, PoolPolicy{
		MaxActive: 2, Categories: map[string]string{"x": "default", "y": "default"},
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 1000, Refill: 1000, Period: time.Second, Categories: NewNames([]string{"x"})}},
	})
	p := s.leasedSlot("x", "")
	s.queueFor("a", "x", 40)
	s.queueFor("b", "y", 40)
	if _, got := s.passOn(p, 40); got["a"] < 18 || got["b"] < 18 {
		t.Errorf("grants %v, want about 20 each", got)
	}
}

// A lease sets slots aside for the due entries that there are, however many waiters their track has.
func TestLeaseKeepsSlotsOnlyForDueEntries(t *testing.T) {
	one := int64(1)
	s := tell(t, PoolPolicy{MaxActive: 3, Overrides: []TenantPolicy{{ID: "polled", PreferredActive: &one}}})
	held := []Permit{s.granted("holder"), s.granted("holder"), s.granted("holder")}
	s.plan(in(0, "polled", "k"))
	s.queueFor("waits", "", 10)
	want(t, "claims", len(s.poll(3)), 0)
	for i, granted := range []int{0, 1, 1} {
		s.release(held[i].Token)
		want(t, "waits that a release ends", len(s.Ended()), granted)
	}
}

// A poll passes a tenant whose cap its node has reached, lease or not, so the leader must log it at once.
func TestPollDelayLooksPastALeaseAtTheNodeCap(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 2, Overrides: []TenantPolicy{{ID: "capped", MaxActive: 2, Weight: 10}}})
	s.plan(in(0, "capped", "k1"), in(0, "capped", "k2"), in(0, "other", "k1"), in(0, "other", "k2"))
	poll := &NextDue{Pool: "p", MaxItems: 2, Node: Node{ID: "n", Owned: 1, Total: 2}}
	claims := s.do(poll)[0].(*NextDueResult).Claims
	s.do(&NextDue{Pool: "p", MaxItems: 1, Tenant: "capped"})
	s.do(poll)
	s.release(claims[1].Permit.Token)
	wait, _ := s.PollDelay(s.t, s.w, poll)
	want(s, "delay", wait, 0)
	want(s, "claims", len(s.do(poll)[0].(*NextDueResult).Claims), 1)
}

// A known loss: a job arrives in its tenant's line only when it becomes the first.
func TestOneJobFollowsEachRoundOfItsTenantsWaiters(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 1, Refill: 1, Period: time.Second}}})
	s.granted("a")
	s.queueFor("a", "", 40)
	for i := range 10 {
		s.plan(in(0, "a", string(rune('k'+i))))
	}
	jobs := 0
	for range 5 * 41 {
		results := s.Apply(Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: s.w.Add(time.Second), Ops: []Op{&NextDue{Pool: "p", MaxItems: 1}}})
		jobs += len(results[0].(*NextDueResult).Claims)
		s.queueFor("a", "", len(s.Ended()))
	}
	want(s, "jobs", jobs, 5)
}
