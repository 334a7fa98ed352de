package admission

import (
	"fmt"
	"testing"
	"time"
)

// The shares themselves are measured in package laws. These tests cover what the reads say about them.

func withMinShare(p PoolPolicy, percent int64) PoolPolicy {
	p.Lanes, p.Categories = []LanePolicy{{Name: "high"}, {Name: "low", MinShare: percent}}, map[string]string{"h": "high", "l": "low"}
	return p
}

func (s *story) planIn(category, tenant string, n int) {
	for i := range n {
		spec := in(0, tenant, fmt.Sprint(category, i))
		spec.Category = category
		s.plan(spec)
	}
}

func TestExplainNamesAnOwedLane(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{Buckets: perSecond(ScopePool, 10)}, 10))
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "h", Cost: 10, RateOnly: true})
	for range 2 {
		s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "l", Cost: 8, MaxWait: time.Hour})
	}
	s.wait(2 * time.Second)
	reserved := func(st *State, category string) Reservation {
		e, err := st.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "c", Category: category, Cost: 1}})
		if err != nil || e.Reserved == nil {
			t.Fatalf("explain: %+v, %v", e, err)
		}
		return *e.Reserved
	}
	owed := Reservation{Tenant: "b", Lane: "low", Cost: 8, TokensIn: 6 * time.Second, Before: true, MinShare: 10, Limit: "rate", Scope: ScopePool, Amount: 8}
	urgent := &Acquire{Pool: "p", Tenant: "c", Category: "h", Cost: 1}
	for _, st := range []*State{s.State, restored(t, s.State)} {
		want(t, "for urgent work", reserved(st, "h"), owed)
		want(t, "the share for work of the same lane", reserved(st, "l").MinShare, 0)
		want(t, "the refusal without a log write", st.Decide(s.t, urgent).Decision.Shed.Reason, PoolRate)
	}

	s.wait(6 * time.Second)
	s.wait(time.Second)
	if r := reserved(s.State, "h"); r.Before || r.MinShare != 0 {
		t.Errorf("after its grant the lane is still ahead: %+v", r)
	}
	want(t, "urgent work is granted", s.acquire(urgent).Shed, nil)
}

// In one log entry, an owed lane's Acquire may go first. Surplus must not keep it out of the log.
func TestNoSurplusInAnOwedLane(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{MaxActive: 2}, 50))
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "h", Cost: 1})
	urgent, bulk := &Acquire{Pool: "p", Tenant: "a", Category: "h", Cost: 1}, &Acquire{Pool: "p", Tenant: "b", Category: "l", Cost: 1}
	want(t, "surplus", s.Surplus(s.t, []*Acquire{urgent, bulk}, 0)[1], false)
	want(t, "granted", s.do(urgent, bulk)[1].(*AcquireResult).Decision.Granted(), true)
}

// A new tenant's Acquires in two lanes share one tenant, although the order of the lanes changes between them.
func TestNewTenantInTwoLanesWhileTheOrderChanges(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{Defaults: TenantPolicy{MaxActive: 2}}, 50))
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "h", Cost: 1})
	var ops []Op
	for _, request := range []string{"al", "nl", "nl", "nh", "nh"} {
		ops = append(ops, &Acquire{Pool: "p", Tenant: request[:1], Category: request[1:], Cost: 1})
	}
	granted := 0
	for _, r := range s.do(ops...)[1:] {
		if r.(*AcquireResult).Decision.Granted() {
			granted++
		}
	}
	want(t, "grants to the new tenant", granted, 2)
}

func TestAnOwedLaneCanScaleFromZero(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{MaxActive: 10}, 20))
	s.planIn("h", "a", 20)
	s.planIn("l", "b", 20)
	urgent := s.poll(10, "high")
	for running, wanted := range []string{"0+1", "1+1", "2+0"} {
		lane, category := s.Runnable(s.t, "p")[1], s.RunnableByCategory(s.t, "p")[1]
		want(t, "by lane", fmt.Sprintf("%d+%d", lane.Running, lane.Startable), wanted)
		want(t, "by category", fmt.Sprintf("%d+%d", category.Running, category.Startable), wanted)
		s.release(urgent[running].Permit.Token)
		s.poll(1)
	}
}

// Tenants that take turns at their lane's share do not starve, however many grants the higher lane gets.
func TestWaitingForAShareIsNoStarvation(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{MaxActive: 1}, 10))
	s.planIn("h", "a", 200)
	for i := range 30 {
		s.planIn("l", fmt.Sprint("b", i), 1)
	}
	for range 100 {
		claims := s.poll(1)
		s.wait(time.Second)
		s.release(claims[0].Permit.Token)
	}
	_, waits := s.Starved(s.t, s.w, "p")
	longest := time.Duration(0)
	for _, w := range waits {
		longest = max(longest, w.Waited)
	}
	if longest == 0 || longest > 10*time.Second {
		t.Errorf("waits %+v, want them counted from the lane's last grant", waits)
	}
}

func TestADrainingLaneHasNoShare(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{MaxActive: 10}, 50))
	s.planIn("h", "a", 20)
	s.planIn("l", "b", 20)
	next := PoolPolicy{Name: "p", MaxActive: 10, Lanes: []LanePolicy{{Name: "high"}}, Categories: map[string]string{"h": "high"}}
	if r := s.do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{next}}, ExpectedRevision: AnyRevision, Drain: true})[0].(*PolicyResult); r.Err != nil {
		t.Fatal(r.Err)
	}
	s.poll(10)
	want(t, "urgent jobs running", s.Runnable(s.t, "p")[0].Running, 10)
}

func TestExplainNamesALaneThatIsOwedAValue(t *testing.T) {
	s := tell(t, withMinShare(PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}}, 10))
	ask := func(category string) *Acquire {
		return &Acquire{Pool: "p", Tenant: category, Category: category, Cost: 1, Keys: onHost("x"), MaxWait: time.Hour, RateOnly: true}
	}
	s.do(ask("h"), ask("h"), ask("h"), ask("l"), ask("l"))
	s.wait(hostGap)
	for _, st := range []*State{s.State, restored(t, s.State)} {
		e, _ := st.Explain(s.t, s.w, &ExplainQuery{Request: *ask("h")})
		want(t, "ahead of urgent work", fmt.Sprint(e.Reserved.Lane, e.Reserved.MinShare), "low10")
	}
	s.wait(hostGap)
	want(t, "the next grant", s.Ended()[0].Result.Decision.Permit.Lane, "low")
	e, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: *ask("h")})
	want(t, "ahead after it", fmt.Sprint(e.Reserved.Lane, e.Reserved.MinShare), "high0")
}

func leavingTokens() PoolPolicy {
	p := withMinShare(PoolPolicy{Name: "p", Buckets: perSecond(ScopePool, 10)}, 10)
	p.Lanes[1].LeaveTokens = map[string]int64{"rate": 4}
	return p
}

func TestWorkThatNeedsTheReserveNeverFits(t *testing.T) {
	s := tell(t, leavingTokens())
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "h", Cost: 10})
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "l", Cost: 6, MaxWait: time.Hour})
	s.wait(time.Second)
	want(t, "the lane may take its reserve", s.pool().lane("low").minShare.owed.reserves.Any(), true)
	want(t, "larger work", s.acquire(&Acquire{Pool: "p", Tenant: "c", Category: "l", Cost: 7, MaxWait: time.Hour}).Shed.Reason, NeverGrantable)
}

func TestLevel10RefusesAShareBesideAReserve(t *testing.T) {
	s := tellAt(t, Level10, PoolPolicy{})
	want(t, "error", s.policyError(AnyRevision, leavingTokens()), PolicyInvalid)
}

func TestWaitersInALineAreChargedAcrossTheUpgrade(t *testing.T) {
	s := tellAt(t, Level10, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	for range 3 {
		s.fetch("a", "x", time.Minute)
	}
	before := s.pool().holdings.waiters
	s.do(Upgrade{Level: Level11})
	want(t, "added", s.pool().holdings.waiters-before, 2*valueShareBytes)
	want(t, "after a restore", restored(t, s.State).pools.byName("p").holdings.waiters, s.pool().holdings.waiters)
	s.wait(hostGap)
	s.wait(hostGap)
	want(t, "at the end", s.pool().holdings.waiters, 0)
}
