package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"

	testmark "github.com/admitd/admit/internal/dev/mark"
)

// These tests cover the order of due entries: routes, retries, wall clock steps and paused groups.

// blast schedules n entries due at one instant, each for the tenant and route that route returns.
func (s *story) blast(n int, due Wall, route func(i int) (tenant, route string)) {
	s.Helper()
	var specs []JobSpec
	for i := range n {
		tenant, r := route(i)
		specs = append(specs, JobSpec{Tenant: tenant, Route: r, Key: fmt.Sprint("k", i), DueAt: due, Category: "bulk"})
		if len(specs) == 1000 || i == n-1 {
			s.plan(specs...)
			specs = specs[:0:0]
		}
	}
}

// A log entry counts at most promoteBudget due entries, however they are spread over tenants and
// routes. An urgent entry that comes due just after a large backlog is claimed at once.
func TestABlastComesDueInBoundedSteps(t *testing.T) {
	testmark.Slow(t, "builds a large backlog")
	for _, c := range []struct {
		name  string
		n     int64
		route func(i int) (string, string)
	}{
		{"one route", 100_000, func(int) (string, string) { return "big", "" }},
		{"a thousand routes of a tenant", 20_000, func(i int) (string, string) { return "big", fmt.Sprint(i % 1000) }},
		{"a route of each of a thousand tenants", 20_000, func(i int) (string, string) { return fmt.Sprint("t", i%1000), "" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := c.n
			s := tell(t, PoolPolicy{
				Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"otp": "high", "bulk": "low"},
				Limits: LimitsPolicy{EntriesPerTenant: 2 * n, NewTenantsPerSecond: 2 * n},
			})
			s.quick = true
			due := s.w.Add(time.Second)
			s.blast(int(n), due, c.route)
			s.plan(JobSpec{Tenant: "small", Key: "code", Category: "otp", DueAt: due + 1})
			low := s.pools.byName("p").lane("low")
			s.entry(Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: due + 1})
			counted := low.depth
			const most = promoteBudget
			want(t, "counted in the first entry within the bound", counted > 0 && counted <= most, true)
			want(t, "claimed", fmt.Sprint(keys(s.poll(1))), "[code]")
			for steps := int64(0); low.depth < n; steps++ {
				before := low.depth
				s.wait(0)
				if grown := low.depth - before; grown <= 0 || grown > most || steps > n {
					t.Fatalf("%d more were counted in one entry", grown)
				}
			}
			want(t, "ready", s.State.due.dueQueues.Len() > 0, true)
			check(t, s.State)
			checkPrompt(t, s.State)
		})
	}
}

// Routes become ready in order of due time, a bounded number per log entry, until all are ready.
func TestRoutesBecomeReadyInDueOrder(t *testing.T) {
	s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "low"}}, Categories: map[string]string{"bulk": "low"}, Limits: LimitsPolicy{NewTenantsPerSecond: 1_000_000}})
	s.quick = true
	const perEntry = promoteBudget / moveCost
	const n = 2*perEntry + 5
	s.blast(n, s.w.Add(time.Second), func(i int) (string, string) { return fmt.Sprint("t", i), "" })
	s.plan(JobSpec{Tenant: "later", Key: "k", Category: "bulk", DueAt: s.w.Add(time.Second + 1)})
	for _, ready := range []int{perEntry, 2 * perEntry, n + 1, n + 1} {
		s.wait(2 * time.Second)
		want(t, "ready", s.State.due.dueQueues.Len(), ready)
		later := s.pools.byName("p").tenants.Get("later")
		want(t, "the last one is ready", !later.flows[0].ring.empty(), ready > n)
	}
	check(t, s.State)
}

// A tenant's routes are served round-robin, each by due time and then by arrival.
func TestRoutesTakeTurns(t *testing.T) {
	s := tell(t, PoolPolicy{})
	at := func(d time.Duration, key, route string) JobSpec {
		spec := in(d, "a", key)
		spec.Route = route
		return spec
	}
	s.plan(at(0, "r1", "r"), at(0, "r2", "r"), at(0, "r3", "r"), at(time.Second, "s2", "s"), at(0, "s1", "s"))
	want(t, "first turns", fmt.Sprint(keys(s.poll(3))), "[r1 s1 r2]")
	s.wait(time.Second)
	want(t, "next turns", fmt.Sprint(keys(s.poll(3))), "[r3 s2]")
}

// A retried entry keeps the position of its first due time.
func TestRetriesKeepTheirPlace(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{Base: time.Second}})
	s.plan(in(0, "a", "first"))
	s.plan(in(0, "a", "second"), in(0, "a", "third"))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	want(t, "meanwhile", fmt.Sprint(keys(s.poll(1))), "[second]")
	s.wait(time.Second)
	want(t, "then", fmt.Sprint(keys(s.poll(9))), "[first third]")
}

// After the wall clock steps back, an entry is not claimed until it is due again. Entries that are
// still due are claimed, and none is stranded.
func TestTheWallStepsBack(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(10*time.Second, "a", "1"), in(11*time.Second, "a", "2"), in(0, "b", "1"))
	s.wait(11 * time.Second)
	step := func(d time.Duration) { s.entry(Entry{Index: s.index + 1, T: s.t, W: s.w.Add(d)}) }
	step(-5 * time.Second)
	want(t, "claims after a step back", fmt.Sprint(keys(s.poll(9))), "[1]")
	step(4 * time.Second)
	want(t, "claims at 10 s", fmt.Sprint(keys(s.poll(9))), "[1]")
	step(time.Second)
	want(t, "claims at 11 s", fmt.Sprint(keys(s.poll(9))), "[2]")
}

// The first job is no longer due, and the one that takes its place needs a lock that is busy.
func TestTheWallStepsBackBeforeALockedJob(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(locked("holder", "l"))
	want(t, "claims of the holder", len(s.poll(1)), 1)
	first, second := in(0, "a", "first"), locked("second", "l")
	first.Route = "r"
	s.plan(first)
	s.w = s.w.Add(-time.Second)
	s.plan(second)
	want(t, "claims while the lock is held", len(s.poll(1)), 0)
	s.wait(time.Second)
	want(t, "claims when the first job is due again", len(s.poll(2)), 1)
}

// Retry delays follow the wall clock too.
func TestTheWallStepsBackOverARetry(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{Base: 10 * time.Second}})
	s.plan(in(0, "a", "k"))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	s.entry(Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: s.w.Add(-time.Hour)})
	want(t, "claims an hour earlier", len(s.poll(1)), 0)
	s.wait(time.Hour)
	want(t, "claims back at the beginning", len(s.poll(1)), 0)
	s.wait(10 * time.Second)
	want(t, "claims after the delay", len(s.poll(1)), 1)
}

// of returns e with a group and an optional route.
func of(group string, e JobSpec, route ...string) JobSpec {
	e.Group, e.Route = group, strings.Join(route, "")
	return e
}

// setGroup pauses or resumes a group of tenant "a".
func (s *story) setGroup(group string, resume bool) *Error {
	s.Helper()
	return s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: "a", Name: group, Resume: resume})[0].(*PauseResult).Err
}

func (s *story) claim(n int, wanted string) []Claim {
	s.Helper()
	claims := s.poll(n)
	want(s, "claims", fmt.Sprint(keys(claims)), wanted)
	return claims
}

// Pausing a group affects neither the tenant's other work nor another tenant's group of the same
// name. Its entries keep their positions.
func TestAPausedGroupWaits(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(of("run", in(0, "a", "r1")), in(0, "a", "x1"), of("run", in(0, "a", "r2")), of("other", in(0, "a", "o1")),
		of("run", in(0, "b", "b1")), in(0, "a", "x2"))
	s.setGroup("run", false)
	s.setGroup("run", false)
	s.claim(3, "[x1 b1 o1]")
	s.setGroup("run", true)
	s.claim(9, "[r1 r2 x2]")
}

// Groups affect neither the order within a route nor the turns of routes. A route keeps its turn
// when the group of its first entry is paused.
func TestGroupsKeepPlacesAndTurns(t *testing.T) {
	for _, c := range []struct{ pause, wanted string }{
		{"none", "[1 2 3 4 5 6]"},
		{"g", "[3 2 4 6]"},
		{"h", "[1 4 3 6 5]"},
	} {
		t.Run(c.pause, func(t *testing.T) {
			s := tell(t, PoolPolicy{})
			s.plan(of("g", in(0, "a", "1"), "r"), of("h", in(0, "a", "2"), "s"), of("", in(0, "a", "3"), "r"),
				of("", in(0, "a", "4"), "s"), of("g", in(0, "a", "5"), "r"), of("", in(0, "a", "6"), "s"))
			s.setGroup(c.pause, false)
			s.claim(9, c.wanted)
		})
	}
}

// The routes of a resumed group rejoin the round-robin in order of their first due time.
func TestAResumedGroupComesBackInOrder(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(of("g", in(0, "a", "1"), "r"))
	s.plan(of("g", in(0, "a", "2"), "s"))
	s.plan(of("g", in(0, "a", "3"), "t"))
	s.setGroup("g", false)
	s.plan(in(0, "a", "4"))
	s.setGroup("g", true)
	s.claim(9, "[4 1 2 3]")
}

// Entries that are scheduled or retried in a paused group wait too. Live permits are not affected.
func TestNewEntriesOfPausedGroupWait(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{Base: time.Second}})
	s.setGroup("g", false)
	want(t, "a tenant with a paused group", s.pools.byName("p").tenants.Len(), 1)
	s.setGroup("g", true)
	s.plan(of("g", in(0, "a", "back")), of("g", in(0, "a", "done")))
	claims := s.claim(9, "[back done]")
	s.setGroup("g", false)
	s.plan(of("g", in(0, "a", "new")), of("g", in(0, "a", "gone")), of("g", in(time.Second, "a", "soon")))
	want(t, "removed", s.do(Unschedule{Pool: "p", Tenant: "a", Key: "gone"})[0].(*UnscheduleResult).Err == nil, true)
	want(t, "failed", s.release(claims[0].Permit.Token, with(OutcomeFailed)).Result, LeaseReleased)
	want(t, "done", s.release(claims[1].Permit.Token).Result, LeaseReleased)
	s.wait(time.Second)
	s.claim(9, "[]")
	s.setGroup("g", true)
	s.claim(9, "[back new soon]")
}

// A tenant whose only due entries are in paused groups is reported as PAUSED, with their count and
// age. While it has other servable work, they are not reported.
func TestAPausedGroupIsShown(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(of("g", in(0, "a", "g1")), of("g", in(time.Second, "a", "g2")), of("g", in(time.Hour, "a", "g3")), in(2*time.Second, "a", "x"))
	s.setGroup("g", false)
	s.wait(2*time.Second - 1)
	show := func() string {
		v := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: "a"})
		return fmt.Sprint(v.Held, v.Totals, v.Lanes)
	}
	held := HeldTenant{Tenant: "a", Lane: "default", Reason: Paused, Limit: "paused_group", Due: 2, OldestAge: 2*time.Second - 1, RetryAfter: Absent, PausedGroup: "g"}
	want(t, "held", show(), fmt.Sprint([]HeldTenant{held}, []HeldTotal{{Paused, 1}}, []LaneState{{Lane: "default"}}))
	s.wait(1)
	want(t, "with other work", show(), fmt.Sprint([]HeldTenant(nil), []HeldTotal(nil), []LaneState{{Lane: "default", Depth: 1}}))
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"})
	held.Due, held.OldestAge = 3, 2*time.Second
	held.Limit = "paused"
	want(t, "all paused", show(), fmt.Sprint([]HeldTenant{held}, []HeldTotal{{Paused, 1}}, []LaneState{{Lane: "default"}}))
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a", Resume: true})
	s.setGroup("g", true)
	s.claim(9, "[g1 g2 x]")
}

// A paused group is stored even without entries and keeps its tenant from being evicted, up to
// limits.paused_groups.
func TestPausedGroupsAreRememberedUpToALimit(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{PausedGroups: 2}})
	for i := range 3 {
		err := s.setGroup(fmt.Sprint("g", i), false)
		want(t, "refused", err != nil, i == 2)
		if err != nil {
			want(t, "why", fmt.Sprint(err, err.Meta), "LIMIT_REACHED: limits.paused_groups of pool p is 2, and it is reached [pool p limit limits.paused_groups capacity 2]")
		}
	}
	want(t, "again", s.setGroup("g1", false) == nil, true)
	s.wait(time.Hour)
	s.State = restored(t, s.State)
	s.plan(of("g1", in(0, "a", "k")))
	s.claim(1, "[]")
	want(t, "resumed", s.setGroup("g1", true) == nil, true)
	want(t, "room again", s.setGroup("g2", false) == nil, true)
	s.release(s.claim(1, "[k]")[0].Permit.Token)
	s.setGroup("g0", true)
	s.setGroup("g2", true)
	s.wait(evictableFor + time.Second)
	want(t, "tenants left", s.tenants.Len(), 0)
}

// A full table of paused groups accepts a tenth more from the tenants that hold few, also after a restore.
func TestOneTenantCannotUseUpPausedGroups(t *testing.T) {
	for level, results := range map[FeatureLevel]string{Level8: "[false false false false]", Level9: "[false true true false]"} {
		s := tellAt(t, level, PoolPolicy{Limits: LimitsPolicy{PausedGroups: 20}})
		for i := range 20 {
			s.setGroup(fmt.Sprint("g", i), false)
		}
		s.State = restored(t, s.State)
		var paused []bool
		for _, tenant := range []string{"a", "b", "c", "d"} {
			paused = append(paused, s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: tenant, Name: "run"})[0].(*PauseResult).Err == nil)
		}
		want(t, fmt.Sprint("paused at level ", level), fmt.Sprint(paused), results)
	}
}

// Removing a pool removes its paused groups.
func TestPausedGroupsGoWithTheirPool(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.setGroup("g", false)
	s.setGroup("h", false)
	s.do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Name: "q"}}}, ExpectedRevision: AnyRevision})
	want(t, "paused groups", s.State.due.pausedGroups.Len(), 0)
	s.put(PoolPolicy{})
	s.plan(of("g", in(0, "a", "k")))
	s.claim(1, "[k]")
}

// Pausing and resuming take time linear in the group's queues, not its entries: each completes in
// one log entry and keeps the count of due entries.
func TestPausingCountsNoEntry(t *testing.T) {
	const n = 3 * promoteBudget
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: n}})
	s.quick = true
	var specs []JobSpec
	for i := range n {
		specs = append(specs, of("g", in(0, "a", fmt.Sprint(i))))
	}
	s.plan(specs...)
	for s.pools.byName("p").lanes[0].depth < n {
		s.wait(0)
	}
	depth := func() int64 {
		return s.Shedding(s.t, s.w, SheddingQuery{Pool: "p"}).Lanes[0].Depth
	}
	due := func() string {
		v := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 1})
		return fmt.Sprint(v.Held[0].Reason, v.Held[0].Due)
	}
	s.setGroup("g", false)
	want(t, "depth while held", depth(), 0)
	want(t, "held", due(), fmt.Sprint(Paused, n))
	s.setGroup("g", true)
	want(t, "depth when let go", depth(), n)
	check(t, s.State)
}

// Routes become ready in the order of a retry's due time, not of when its permit's expiry was
// swept.
func TestRetriesBecomeReadyWhenTheyAreDue(t *testing.T) {
	for _, swept := range []time.Duration{time.Second, time.Hour} {
		t.Run(swept.String(), func(t *testing.T) {
			s := tell(t, PoolPolicy{Retry: RetryPolicy{Base: 10 * time.Second}, PermitTTL: time.Second})
			s.plan(of("", in(0, "a", "old"), "r"))
			s.claim(1, "[old]")
			s.plan(of("", in(2*time.Second, "a", "young"), "s"))
			s.wait(swept) // the permit expires; its retry is due after five seconds at least
			s.wait(time.Hour)
			s.claim(9, "[young old]")
		})
	}
}

// Explain reports the pause of an entry's group, and otherwise how many entries are ahead of it.
func TestAnEntryOfAPausedGroupIsExplained(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(0, "a", "x"), of("g", in(0, "a", "g1")), of("h", in(0, "a", "h")), of("g", in(0, "a", "g2")))
	explain := func() string {
		e, err := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "a"}, Key: "g2"})
		if err != nil {
			t.Fatal(err)
		}
		if e.Shed == nil {
			return fmt.Sprint("ahead ", e.Job.Ahead)
		}
		return fmt.Sprint(e.Shed.Reason, e.Shed.Blocking[0].Name)
	}
	want(t, "as it is", explain(), "ahead 3")
	s.setGroup("g", false)
	want(t, "paused", explain(), fmt.Sprint(Paused, "paused_group"))
}
