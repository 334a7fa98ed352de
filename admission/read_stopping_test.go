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
		hung := fmt.Sprint([]StoppingPermit{{Fence: permit.Fence, Tenant: "a", Entry: "charge", LockKey: "l", Reason: why, HeldFor: held}})
		want(t, "its successor", explained("a", "ship"), hung)
		want(t, "its tenant", explained("a", ""), hung)
		want(t, "another lock", explained("a", "unrelated"), "[]")
		want(t, "another tenant", explained("b", ""), "[]")
		want(t, "the pool", fmt.Sprint(s.Stopping(s.t, "p")), "1 "+hung)
		s.do(&Revoke{Pool: "p", Fence: permit.Fence})
		want(t, "after the revocation", fmt.Sprint(s.Stopping(s.t, "p")), "0 []")
	}
}
