package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/fairqueue"
)

// These tests cover Explain, Health, View and the lists of due entries and dead letters.

func (s *story) explain(q ExplainQuery) *Explanation {
	s.Helper()
	q.Request.Pool = "p"
	q.Request.Cost = max(q.Request.Cost, 1)
	e, err := s.Explain(s.t, s.w, &q)
	if err != nil {
		s.Fatal(err)
	}
	return e
}

// limitsOf formats the limits that were checked, with the reason of each that blocks.
func limitsOf(e *Explanation) string {
	text := ""
	for _, l := range e.Limits {
		text += fmt.Sprintf("%s %d+%d/%d", l.Name, l.Used, l.Asked, l.Capacity)
		if l.Reserve > 0 {
			text += fmt.Sprintf(" leaving %d", l.Reserve)
		}
		if l.Reason != ReasonNone {
			text += " " + l.Reason.String()
		}
		text += "; "
	}
	return text
}

// Explain lists every limit, including those that do not block.
func TestExplainListsEveryLimit(t *testing.T) {
	s := tell(t, PoolPolicy{
		MaxActive: 3, Lanes: []LanePolicy{{Name: "high"}, {Name: "low", LeaveSlots: 1}},
		Categories: map[string]string{"c": "low"}, Defaults: TenantPolicy{MaxActive: 2, Lane: "low"}, LockMaxActive: 1,
		Buckets: []BucketPolicy{
			{Name: "rate", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second},
			{Name: "fair", Scope: ScopeTenant, Capacity: 4, Refill: 1, Period: time.Second},
		},
	})
	s.granted("a")
	held := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 3, LockKey: "k"}).Permit
	e := s.explain(ExplainQuery{Request: Acquire{Tenant: "a", LockKey: "k", DedupeKey: "j"}})
	want(t, "limits", limitsOf(e), "dedupe_key 0+1/1; max_active 2+1/2 TENANT_CAP; max_active 2+1/3; "+
		"leave_slots 2+1/3 leaving 1 POOL_CAP; lock_key 1+1/1 LOCK_BUSY; rate 4+1/10; fair 4+1/4 TENANT_RATE; limits.dedupe_keys 0+1/1000000 leaving 100000; ")
	want(t, "reason", e.Shed.Reason, TenantCap)
	want(t, "tenant state", e.Share, TenantState{Weight: 1, Counted: 2, Active: 2, MaxActive: 2})
	e = s.explain(ExplainQuery{Request: Acquire{Tenant: "b", Category: ""}})
	want(t, "limits of another", limitsOf(e), "max_active 0+1/2; max_active 2+1/3; leave_slots 2+1/3 leaving 1 POOL_CAP; rate 4+1/10; fair 0+1/4; ")
	e = s.explain(ExplainQuery{Permit: held.Token})
	want(t, "permit", *e.Permit, PermitInfo{Permit: held, Cost: 3, Borrowed: true})
	s.release(held.Token)
	want(t, "permit released", s.explain(ExplainQuery{Permit: held.Token}).Permit.State, PermitReleased)
	want(t, "permit unknown", s.explain(ExplainQuery{Permit: Token{Index: 99}}).Permit.State, PermitLost)
}

// Explain reports a waiter's position: behind its tenant's earlier waiters, and behind tenants with
// a lower tag.
func TestExplainReportsQueuePosition(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Buckets: []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 5, Refill: 1, Period: time.Second}}})
	s.granted("z")
	wait := func(tenant, id string, cost int64) {
		s.acquire(&Acquire{Pool: "p", Tenant: tenant, Cost: cost, MaxWait: time.Minute, RequestID: id})
	}
	wait("a", "a1", 5)
	wait("b", "b1", 1)
	wait("b", "b2", 1)
	s.plan(in(0, "c", "1"), in(0, "c", "2"), in(time.Hour, "c", "3"))
	e := s.explain(ExplainQuery{Request: Acquire{Tenant: "b", RequestID: "b2"}})
	want(t, "line", fmt.Sprintf("%+v", e.Line), fmt.Sprintf("%+v", LineState{Tag: fairqueue.Unit, Floor: fairqueue.Unit, Own: 1, Waiting: 1, First: []Ahead{{Tenant: "a", Waiting: 1}}}))
	want(t, "reason", e.Shed.Reason, PoolCap)
	if e.Reserved != nil {
		t.Errorf("%+v reserves tokens where it lacks a slot, too", e.Reserved)
	}
	e = s.explain(ExplainQuery{Request: Acquire{Tenant: "c"}, Key: "2"})
	want(t, "entry's turn", e.Job.Ahead, 1)
	want(t, "entries ahead", fmt.Sprintf("%+v", e.Line.First), "[{Tenant:a Entitled:false Due:0 Waiting:1} {Tenant:b Entitled:false Due:0 Waiting:2}]")
	e = s.explain(ExplainQuery{Request: Acquire{Tenant: "c"}, Key: "3"})
	want(t, "due in", e.Job.DueIn, time.Hour)
	if _, err := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "c"}, Key: "none"}); err == nil || err.Reason != EntryNotFound {
		t.Errorf("an entry that is not there: %v", err)
	}
}

// Explain names the waiter that reserves the pool's tokens, and the time until it has them.
func TestExplainNamesReservingWaiter(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 5, Refill: 1, Period: time.Second}}})
	s.granted("z")
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5, MaxWait: time.Minute, RequestID: "big"})
	e := s.explain(ExplainQuery{Request: Acquire{Tenant: "b"}})
	want(t, "reservation", *e.Reserved, Reservation{Tenant: "a", Lane: "default", Cost: 5, TokensIn: time.Second, Before: true, Limit: "rate", Scope: ScopePool, Amount: 5})
	want(t, "reason", e.Shed.Reason, PoolRate)
	want(t, "retry after", e.Shed.RetryAfter, Absent)
	e = s.explain(ExplainQuery{Request: Acquire{Tenant: "a", RequestID: "big"}})
	want(t, "goes before itself", e.Reserved.Before, false)
	want(t, "its retry after", e.Shed.RetryAfter, time.Second)
}

// A worker that names a tenant does not wait for the jobs of tenants that have none.
func TestExplainCountsOnlyTenantsWithAWorkerAsAhead(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}}})
	s.granted("z")
	for _, tenant := range []string{"idle", "served", "acme"} {
		s.scheduleKind(tenant, "", 1)
	}
	aheadAfterPollFor := func(tenant string) string {
		s.claimFor(1, func(op *NextDue) { op.Tenant = tenant })
		line := s.explain(ExplainQuery{Request: Acquire{Tenant: "acme"}, Key: "0"}).Line
		text := fmt.Sprint(line.Due)
		for _, a := range line.First {
			text += " " + a.Tenant
		}
		return text
	}
	want(t, "with its own worker", aheadAfterPollFor("acme"), "0")
	want(t, "with another tenant's worker", aheadAfterPollFor("served"), "1 served")
	want(t, "with a worker for all tenants", aheadAfterPollFor(""), "2 idle served")
}

// A job is behind another one only if the same poll would claim that, or a worker waits for it.
func TestExplainNamesOnlyJobsThatAWorkerRuns(t *testing.T) {
	exports := func(op *NextDue) { op.Categories = []string{"export"} }
	emails := func(op *NextDue) { op.Categories = []string{"email"} }
	wholeLane := func(*NextDue) {}
	onlyAcme := func(op *NextDue) { op.Tenant = "acme" }
	for name, c := range map[string]struct {
		category string // of acme's job
		polls    []func(*NextDue)
		behind   bool
	}{
		"no workers":                       {"email", nil, false},
		"workers for its category":         {"email", []func(*NextDue){emails}, false},
		"workers for its tenant":           {"export", []func(*NextDue){onlyAcme}, false},
		"workers for both categories":      {"email", []func(*NextDue){emails, exports}, true},
		"workers for the lane":             {"email", []func(*NextDue){wholeLane}, true},
		"workers for the tenant and lane":  {"export", []func(*NextDue){wholeLane, onlyAcme}, true},
		"the same category":                {"export", nil, true},
		"a category that has no own polls": {"report", nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := twoKinds()
			p.Buckets = []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}}
			s := tell(t, p)
			s.granted("z")
			s.scheduleKind("first", "export", 1)
			s.scheduleKind("acme", c.category, 1)
			for _, narrow := range c.polls {
				s.claimFor(1, narrow)
			}
			e := s.explain(ExplainQuery{Request: Acquire{Tenant: "acme"}, Key: c.category + "0"})
			want(t, "reason", e.Shed.Reason, PoolRate)
			want(t, "names the export", e.Reserved != nil && e.Reserved.Tenant == "first", c.behind)
			if c.behind {
				want(t, "retry after", e.Shed.RetryAfter, Absent)
			} else {
				want(t, "retry after", e.Shed.RetryAfter, time.Second)
			}
		})
	}
}

// Explain names the tenant's own earlier work, and what it keeps of which limit.
func TestExplainNamesOwnSetAsides(t *testing.T) {
	tokens := func(n int64) Amounts { return NewAmounts(map[string]int64{"input": n}) }
	for _, scope := range []Scope{ScopePool, ScopeTenant, ScopeKey} {
		b := BucketPolicy{Name: "rate", Scope: scope, Capacity: 10, Refill: 1, Period: time.Second, Meter: "input"}
		op := Acquire{Pool: "p", Tenant: "a", Cost: 1, Costs: tokens(5)}
		if scope == ScopeKey {
			b.Key, op.Keys = "user", NewKeys(map[string]string{"user": "u"})
		}
		s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}})
		s.acquire(new(op))
		large := op
		large.Costs, large.MaxWait = tokens(8), time.Minute
		s.acquire(&large)
		op.Costs = tokens(1)
		want(t, "reservation", *s.explain(ExplainQuery{Request: op}).Reserved, Reservation{
			Tenant: "a", Lane: "default", Cost: 1, TokensIn: 3 * time.Second, Before: true, Limit: "rate", Scope: scope, Amount: 8,
		})
		op.Costs = tokens(0)
		want(t, "reservation of a bucket that it does not take from", s.explain(ExplainQuery{Request: op}).Reserved, nil)
	}
}

// Explain names the due entry that keeps its tenant's last slot for a poll.
func TestExplainNamesKeptSlot(t *testing.T) {
	s := tell(t, PoolPolicy{Defaults: TenantPolicy{MaxActive: 1}})
	held := s.granted("a")
	s.plan(in(0, "a", "1"))
	want(t, "claims at the cap", len(s.poll(1)), 0)
	s.release(held.Token, with(OutcomeDone))
	s.release(s.granted("a").Token, with(OutcomeDone)) // passing the entry makes it late
	e := s.explain(ExplainQuery{Request: Acquire{Tenant: "a"}})
	want(t, "limits", limitsOf(e), "max_active 0+1/1 leaving 1 TENANT_CAP; ")
	want(t, "reservation", *e.Reserved, Reservation{Tenant: "a", Lane: "default", Cost: 1, Before: true, Limit: "max_active", Scope: ScopeTenant, Amount: 1})
}

// Explain shows a claimed entry's permit, and that a dead letter is dead.
func TestExplainEntries(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(0, "a", "1"), in(0, "a", "2"))
	for _, c := range s.poll(2) {
		if c.Key == "2" {
			s.release(c.Permit.Token, with(OutcomeDead))
		}
	}
	e := s.explain(ExplainQuery{Request: Acquire{Tenant: "a"}, Key: "1"})
	want(t, "claimed under", e.Permit.Job, "1")
	e = s.explain(ExplainQuery{Request: Acquire{Tenant: "a"}, Key: "2"})
	want(t, "dead", e.Job.Dead, true)
}

// A lane's oldest age is that of the oldest entry that is still queued.
func TestOldestAgeFollowsTheHeadOfTheLine(t *testing.T) {
	s := tell(t, PoolPolicy{})
	age := func() time.Duration {
		return s.Health(s.t, s.w, "p")[0].Lanes[0].OldestAge
	}
	s.plan(in(0, "a", "first"))
	s.wait(time.Second)
	s.plan(in(0, "a", "second"))
	s.wait(time.Second)
	want(t, "age of the first", age(), 2*time.Second)
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "first"})
	want(t, "age once the first is gone", age(), time.Second)
	s.plan(JobSpec{Tenant: "a", Key: "older", DueAt: s.w.Add(-time.Minute)})
	want(t, "age of one that was due before", age(), time.Minute)
}

func TestHealthReportsLaneWaiters(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}})
	s.granted("a")
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute})
	lanes := s.Health(s.t, s.w, "p")[0].Lanes
	want(t, "waiting above", lanes[0].Waiting, 0)
	want(t, "waiting below", lanes[1].Waiting, 1)
}

// For any page size, the pages list every entry once, by due time and then by arrival.
func TestListEntries(t *testing.T) {
	s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"x": "high"}})
	high := in(2*time.Second, "b", "h")
	high.Category = "x"
	s.plan(in(3*time.Second, "a", "3"), in(time.Second, "a", "1"), in(time.Second, "b", "1"), high, in(0, "a", "claimed"), in(0, "c", "dead"))
	for _, c := range s.poll(2) {
		if c.Key == "dead" {
			s.release(c.Permit.Token, with(OutcomeDead))
		}
	}
	im := s.Snapshot()
	if _, err := im.ListJobs(ListFilter{Pool: "p", Lane: "z"}, beginning, 0, 1); err == nil || err.Field != "lane" {
		t.Errorf("a lane that is not there: %v, want its field named", err)
	}
	for _, c := range []struct {
		name   string
		filter ListFilter
		want   string
	}{
		{"all", ListFilter{}, "[a/claimed a/1 b/1 b/h a/3]"},
		{"a tenant", ListFilter{Tenant: "a"}, "[a/claimed a/1 a/3]"},
		{"a lane", ListFilter{Lane: "high"}, "[b/h]"},
		{"due before", ListFilter{DueBefore: birth.Add(2 * time.Second)}, "[a/claimed a/1 b/1]"},
		{"a tenant that is not known", ListFilter{Tenant: "z"}, "[]"},
	} {
		for size := 1; size <= 6; size++ {
			t.Run(fmt.Sprintf("%s by %d", c.name, size), func(t *testing.T) {
				c.filter.Pool = "p"
				got := []string{}
				after, seq := beginning, uint64(0)
				for {
					page, err := im.ListJobs(c.filter, after, seq, size)
					if err != nil || len(page) > size {
						t.Fatalf("%d rows, %v", len(page), err)
					}
					if len(page) == 0 {
						break
					}
					for _, e := range page {
						got = append(got, e.Tenant+"/"+e.Key)
						after, seq = e.DueAt, e.Seq
						want(t, e.Key+" is claimed", e.Claimed, e.Key == "claimed")
					}
				}
				want(t, "entries", fmt.Sprint(got), c.want)
			})
		}
	}
	if _, err := im.ListJobs(ListFilter{Pool: "none"}, beginning, 0, 1); err == nil || err.Reason != PoolNotFound {
		t.Errorf("no such pool: %v", err)
	}
}

// The pages of dead letters list each once, with its outcome.
func TestListDead(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.plan(in(0, "a", "2"), in(0, "a", "1"), in(0, "b", "1"), in(0, "a", "live"))
	ends := map[string]Outcome{"a/2": OutcomeFailed, "a/1": OutcomeDead, "b/1": OutcomeExpired}
	for _, c := range s.poll(4) {
		switch key := c.Permit.Tenant + "/" + c.Key; {
		case c.Key == "live":
			s.release(c.Permit.Token, with(OutcomeThrottled), func(r *Release) { r.Outcome = OutcomeNotStarted })
		case ends[key] != OutcomeExpired:
			s.release(c.Permit.Token, with(ends[key]))
		}
	}
	s.wait(time.Minute)
	im := s.Snapshot()
	for _, c := range []struct{ tenant, want string }{{"", "[a/1 a/2 b/1]"}, {"a", "[a/1 a/2]"}, {"z", "[]"}} {
		for size := 1; size <= 4; size++ {
			got := []string{}
			var last DeadPlace
			for {
				page, err := im.ListDead("p", DeadFilter{Tenant: c.tenant}, last, size)
				if err != nil || len(page) > size {
					t.Fatalf("%d rows, %v", len(page), err)
				}
				if len(page) == 0 {
					break
				}
				for _, d := range page {
					got = append(got, d.Tenant+"/"+d.Key)
					last = d.Place
					want(t, "end of "+d.Key, d.History[0].Outcome, ends[d.Tenant+"/"+d.Key])
				}
			}
			want(t, fmt.Sprintf("dead of %q by %d", c.tenant, size), fmt.Sprint(got), c.want)
		}
	}
}

// Taking a View does no work per held tenant.
func TestViewDoesNoWorkPerHeldTenant(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, PermitTTL: time.Hour})
	s.quick = true
	s.granted("z")
	for n := range 100 {
		specs := make([]JobSpec, 100)
		for i := range specs {
			specs[i] = in(0, fmt.Sprintf("t%d-%d", n, i), "k")
		}
		s.plan(specs...)
		s.wait(time.Second) // stays within new_tenants_per_second
	}
	var view *View
	allocs := testing.AllocsPerRun(1, func() { view, _ = s.View(s.t, s.w, "p") })
	if allocs > 30 {
		t.Errorf("a View takes %g allocations", allocs)
	}
	held := 0
	for range view.All(HeldFilter{}) {
		held++
	}
	want(t, "held tenants", held, 10_000)
	want(t, "total", view.Totals[0], HeldTotal{PoolCap, 10_000})
	if _, err := s.View(s.t, s.w, "none"); err == nil || err.Reason != PoolNotFound {
		t.Errorf("no such pool: %v", err)
	}
}

// A View has a retry_after for rows that only need time.
func TestViewHasRetryAfter(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{
		{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second},
		{Name: "fair", Scope: ScopeTenant, Capacity: 1, Refill: 1, Period: time.Minute},
	}})
	s.granted("a")
	s.plan(in(0, "a", "1"), in(0, "b", "1"))
	view, _ := s.View(s.t, s.w, "p")
	got := ""
	for row := range view.All(HeldFilter{}) {
		got += fmt.Sprint(row.Tenant, " ", row.Reason, " ", row.RetryAfter, "; ")
	}
	want(t, "rows", got, "a TENANT_RATE 1m0s; b POOL_RATE 1s; ")
}
