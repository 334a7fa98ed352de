package admission

import (
	"fmt"
	"testing"
	"time"
)

func TestAHungJobIsNamedUntilItIsRevoked(t *testing.T) {
	for _, why := range []StopReason{StopCancelled, StopMaxHold} {
		s := tell(t, PoolPolicy{MaxHold: 2 * time.Second})
		s.plan(ordered("charge"), ordered("ship"), locked("unrelated", "other"))
		permit := s.poll(1)[0].Permit
		explained := func(tenant, key string) string {
			e, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: tenant, Cost: 1}, Key: key})
			return fmt.Sprint(e.Stopping)
		}
		want(t, "while it may run", explained("a", "ship"), "[]")
		var held time.Duration
		if why == StopCancelled {
			s.do(Unschedule{Pool: "p", Tenant: "a", Key: "charge"})
		} else {
			held = 2*time.Second + StopGrace
			s.keep(permit.Token, held)
		}
		hung := fmt.Sprint([]StoppingPermit{{Fence: permit.Fence, Tenant: "a", Job: "charge", LockKey: "l", Reason: why, HeldFor: held}})
		want(t, "its successor", explained("a", "ship"), hung)
		want(t, "its tenant", explained("a", ""), hung)
		want(t, "another lock", explained("a", "unrelated"), "[]")
		want(t, "another tenant", explained("b", ""), "[]")
		want(t, "the pool", fmt.Sprint(s.Stopping(s.t, "p")), "1 "+hung)
		s.do(&Revoke{Pool: "p", Fence: permit.Fence})
		want(t, "after the revocation", fmt.Sprint(s.Stopping(s.t, "p")), "0 []")
	}
}

func TestABatchIsStoppingOnceAllItsJobsAreCancelled(t *testing.T) {
	s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "l", Batch: BatchPolicy{Size: 2}}}})
	s.plan(in(0, "a", "first"), in(0, "a", "second"))
	claims := s.do(&NextDue{Pool: "p", MaxItems: 2, Batch: true})[0].(*NextDueResult).Claims
	check := func(when string, n int64) {
		t.Helper()
		for _, state := range []*State{s.State, restored(s, s.State)} {
			got, _ := state.Stopping(s.t, "p")
			want(t, when, got, n)
		}
	}
	for i, c := range claims {
		s.do(Unschedule{Pool: "p", Tenant: "a", Key: c.Key})
		check("cancelled "+c.Key, int64(i))
	}
	for _, c := range claims {
		s.release(c.Permit.Token)
	}
	check("released", 0)
}
