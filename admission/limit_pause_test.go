package admission

import (
	"testing"
	"time"
)

func mailPool(capacity int64, lanes ...string) PoolPolicy {
	p := PoolPolicy{
		Buckets:    []BucketPolicy{{Name: "provider", Scope: ScopePool, Capacity: capacity, Refill: 10, Period: time.Second}},
		Categories: map[string]string{}, Events: EventsPolicy{Enabled: true},
	}
	for _, name := range lanes {
		p.Lanes, p.Categories[name] = append(p.Lanes, LanePolicy{Name: name}), name
	}
	return p
}

func TestAPauseStaysWithItsLaneThroughAnEdit(t *testing.T) {
	s := tell(t, mailPool(10, "urgent", "bulk"))
	paused := func(lane string) bool { return s.BucketPaused(s.t, "p", "provider", lane) }
	s.release(s.granted("a").Token, with(OutcomeThrottled))
	s.put(mailPool(10, "top", "urgent", "bulk", "last"))
	s.State = restored(s, s.State)
	want(t, "paused", [3]bool{paused("urgent"), paused("bulk"), paused("last")}, [3]bool{false, true, true})
	want(t, "reported pauses", len(s.pools.byName("p").events.Pauses()), 1)
	s.put(mailPool(10, "top", "urgent", "last"))
	want(t, "paused without that lane", paused("last"), false)
	want(t, "reported pauses without that lane", len(s.pools.byName("p").events.Pauses()), 0)
}

// These are the figures under "Pauses by lane" in docs/profiles/README.md.
func TestRefusedCallsWhenTheLimitIsTheAccounts(t *testing.T) {
	for _, c := range []struct {
		capacity           int64
		pausingAll, byLane int
	}{{10, 20, 23}, {600, 46, 53}} {
		want(t, "refused if all lanes pause", refusedCalls(tellAt(t, Level5, mailPool(c.capacity, "urgent", "bulk"))), c.pausingAll)
		want(t, "refused if lanes pause apart", refusedCalls(tell(t, mailPool(c.capacity, "urgent", "bulk"))), c.byLane)
	}
}

// refusedCalls sends a campaign from 40 workers, and a login code each second, for 10 minutes. The provider accepts 300 calls in
// each minute, half of what the policy allows, and refuses the others until that minute ends.
func refusedCalls(s *story) (refused int) {
	const callTime, workers, perMinute = 200 * time.Millisecond, 40, 300
	s.quick = true
	calls := map[time.Duration]int{}
	for now := time.Duration(0); now < 10*time.Minute; now += callTime {
		var releases []Op
		send := func(lane string) bool {
			d := s.acquire(&Acquire{Pool: "p", Tenant: lane, Category: lane, Cost: 1})
			if d.Shed != nil {
				return false
			}
			end := &Release{Token: d.Permit.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent}
			calls[now/time.Minute]++
			if calls[now/time.Minute] > perMinute {
				end.Outcome, end.RetryAfter = OutcomeThrottled, time.Minute-now%time.Minute
				refused++
			}
			releases = append(releases, end)
			return true
		}
		if now%time.Second == 0 {
			send("urgent")
		}
		for n, granted := 0, true; granted && n < workers; n++ {
			granted = send("bulk")
		}
		s.wait(callTime)
		s.do(releases...)
	}
	return refused
}
