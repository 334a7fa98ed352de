package admission

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// These tests check that no tenant is starved of grants or of room under limits.tenants.

// oneSlot is a pool with a single slot, so that its grants are observed one at a time.
type oneSlot struct {
	*story
	held Token
	jobs int
}

func newOneSlot(t *testing.T, policy PoolPolicy) *oneSlot {
	policy.MaxActive = 1
	s := &oneSlot{story: tell(t, policy)}
	s.quick = true
	s.held = s.granted("first").Token
	return s
}

// submit queues one job, as a waiting Acquire or as a due entry.
func (s *oneSlot) submit(tenant string, waiter bool) {
	if s.jobs++; waiter {
		want(s, "shed", s.acquire(inLineFor(tenant, 1)).Shed, nil)
		return
	}
	s.plan(in(0, tenant, fmt.Sprint(s.jobs)))
}

// pass frees the slot while a worker polls, and returns the tenant that gets it.
func (s *oneSlot) pass(lanes ...string) string {
	release := &Release{Token: s.held, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent}
	var permit Permit
	if claims := s.do(release, &NextDue{Pool: "p", MaxItems: 1, Lanes: lanes})[1].(*NextDueResult).Claims; len(claims) > 0 {
		permit = claims[0].Permit
	} else {
		permit = s.Ended()[0].Result.Decision.Permit
	}
	s.held = permit.Token
	return permit.Tenant
}

// observedWait is what happened since a tenant queued work or was last served.
type observedWait struct {
	allowed    int64           // grants that the tenants queued at its start may get
	passed     int64           // grants to others
	later      map[string]bool // new tenants that arrived since and still wait
	peakWeight int64           // the highest total weight of those, if each is heavier
}

// No tenant waits longer than docs/reference/scheduling.md says, however many new tenants arrive [I14].
func TestWaitIsBounded(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		weights := rapid.SampledFrom([]int64{1, 1, 2, 3, 7, 100})
		policy := PoolPolicy{Defaults: TenantPolicy{Weight: weights.Draw(r, "weight of new tenants")}}
		for i := range number(r, "backlogged tenants", 1, 3) {
			policy.Overrides = append(policy.Overrides, TenantPolicy{ID: shareName(int(i)), Weight: weights.Draw(r, "weight")})
		}
		weight := func(tenant string) int64 { _, _, w := settingsOf(&policy, tenant); return w }
		waiter := rapid.SampledFrom(one(r, "sources", []bool{false}, []bool{true}, []bool{false, true}))
		s, waits := newOneSlot(t, policy), map[string]*observedWait{}
		startWait := func(tenant string) {
			w := &observedWait{later: map[string]bool{}}
			for other := range waits {
				w.allowed += weight(other)/weight(tenant) + 1
			}
			waits[tenant] = w
		}
		for _, o := range policy.Overrides {
			s.submit(o.ID, waiter.Draw(r, "waiter"))
			s.submit(o.ID, waiter.Draw(r, "waiter"))
			waits[o.ID] = nil
		}
		for _, o := range policy.Overrides {
			delete(waits, o.ID)
			startWait(o.ID)
		}
		fewest := one(r, "fewest arrivals", 0, 1)
		for range 60 {
			for range number(r, "arrivals", fewest, 2) {
				name := fmt.Sprint("new", s.jobs)
				s.submit(name, waiter.Draw(r, "waiter"))
				for tenant, w := range waits {
					if w.later[name] = true; weight(name) > weight(tenant) {
						w.peakWeight = max(w.peakWeight, int64(len(w.later))*weight(name))
					}
				}
				startWait(name)
			}
			served := s.pass()
			delete(waits, served)
			for tenant, w := range waits {
				if w.later[served] && weight(served) <= weight(tenant) {
					r.Fatalf("%s arrived after %s, is no heavier, and was served first", served, tenant)
				}
				delete(w.later, served)
				if w.passed++; w.passed > w.allowed+w.peakWeight/weight(tenant) {
					r.Fatalf("%s waited too long: %+v", tenant, w)
				}
			}
			if served[0] == 't' { // its backlog never ends
				s.submit(served, waiter.Draw(r, "waiter"))
				startWait(served)
			}
		}
		check(r, s.State)
	})
}

// Due entries in a lane that no worker polls do not let new tenants overtake its waiters.
func TestPollsOfAnotherLaneStarveNoWaiter(t *testing.T) {
	s := newOneSlot(t, PoolPolicy{Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}})
	s.submit("unpolled", false)
	for range 10 {
		s.submit("backlog", true)
	}
	for range 5 {
		s.pass("high")
	}
	s.submit("new", true)
	want(t, "next grants", s.pass("high")+" "+s.pass("high"), "backlog new")
}

// A tenant that is held for a moment between any two grants still gets its turns.
func TestBriefHoldsCostNoTurn(t *testing.T) {
	s := newOneSlot(t, PoolPolicy{})
	for range 10 {
		for _, tenant := range []string{"a", "b", "held"} {
			s.submit(tenant, false)
		}
	}
	got := map[string]int{}
	for range 15 {
		s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "held"})
		s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "held", Resume: true})
		got[s.pass()]++
	}
	want(t, "grants", got["held"], 5)
}

// Only tenants with work count against limits.tenants, whatever else is queued [I16].
func TestIdleTenantsFreeTheirPlaces(t *testing.T) {
	const limit = 5
	rapid.Check(t, func(r *rapid.T) {
		s := tell(t, PoolPolicy{Limits: LimitsPolicy{Tenants: limit}})
		s.plan(in(0, "unpolled", "k"))
		for round := range 6 {
			var ops []Op
			for i := range number(r, "tenants", 1, limit-1) {
				for range number(r, "requests", 1, 3) {
					ops = append(ops, &Acquire{Pool: "p", Tenant: fmt.Sprint(round, "-", i), Cost: 1})
				}
			}
			if odds(r, "a poll for one tenant", 2) {
				ops = append(ops, &NextDue{Pool: "p", Tenant: "other", MaxItems: 1})
			}
			for _, result := range s.do(ops...) {
				if acquired, ok := result.(*AcquireResult); ok {
					if shed := acquired.Decision.Shed; shed != nil {
						r.Fatalf("round %d: shed with %s", round, shed.Reason)
					}
					s.release(acquired.Decision.Permit.Token)
				}
			}
			s.wait(time.Millisecond)
		}
		s.wait(evictableFor)
		want(r, "known tenants", s.tenants.Len(), 1)
	})
}
