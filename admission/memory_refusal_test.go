package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const testBudget = 4 << 20

// budgetPolicy has an urgent and a bulk lane, a KEY bucket, and every kind of record.
func budgetPolicy() PoolPolicy {
	return PoolPolicy{
		PermitTTL: time.Hour, Retry: RetryPolicy{Base: time.Millisecond, Max: time.Millisecond},
		Lanes: []LanePolicy{{Name: "urgent"}, {Name: "bulk"}}, Categories: map[string]string{"code": "urgent", "user": "bulk"},
		Buckets: []BucketPolicy{{Name: "user", Scope: ScopeKey, Key: "user", Capacity: 50, Refill: 1, Period: time.Hour, Categories: NewNames([]string{"user"})}},
		Events:  EventsPolicy{Enabled: true}, FinishedJobs: FinishedJobsPolicy{Enabled: true},
		Limits: LimitsPolicy{NewTenantsPerSecond: 1 << 20},
	}
}

func tellWithBudget(t *testing.T) *story {
	t.Helper()
	s := tell(t, budgetPolicy())
	s.quick = true
	s.do(SetMemoryBudget{testBudget})
	return s
}

// untilRefused calls add until it returns false, and returns the number of calls before that.
func (s *story) untilRefused(add func(id string) bool) (n int) {
	s.Helper()
	for ; add(fmt.Sprintf("%030d-%d", s.index, n)); n++ {
		if n > int(max(s.memory.Budget, testBudget)/50) {
			s.Fatalf("nothing was refused: %+v", s.Memory())
		}
	}
	return n
}

func (s *story) schedules(tenant, category string) func(string) bool {
	return func(id string) bool {
		return s.plan(JobSpec{Tenant: tenant, Key: id, Category: category})[0].Status == Scheduled
	}
}

func (s *story) acquires(tenant string, change func(op *Acquire, id string)) func(string) bool {
	return func(id string) bool {
		op := &Acquire{Pool: "p", Tenant: tenant, Cost: 1}
		change(op, id)
		d := s.acquire(op)
		if d.Shed != nil && !d.Shed.LacksMemory() {
			s.Fatalf("shed %+v", d.Shed)
		}
		return d.Shed == nil
	}
}

func withNewKey(op *Acquire, id string) {
	op.Category, op.Keys = "user", NewKeys(map[string]string{"user": id})
}

// fillers fill one table each for a tenant.
func (s *story) fillers(tenant string) []func(string) bool {
	return []func(string) bool{
		s.schedules(tenant, "code"),
		s.acquires(tenant, func(op *Acquire, id string) { op.RequestID = id }),
		s.acquires(tenant, func(op *Acquire, id string) { op.LockKey, op.MaxWait = "lock", time.Hour }),
		s.acquires(tenant, func(op *Acquire, id string) { withNewKey(op, id); op.RateOnly = true }),
		func(id string) bool {
			d := s.acquire(&Acquire{Pool: "p", Tenant: tenant, Cost: 1, DedupeKey: id})
			return d.Shed == nil && s.release(d.Permit.Token).Result == LeaseReleased
		},
		func(id string) bool {
			return s.do(&Publish{Pool: "p", Events: []EventSpec{{ID: id, Type: "t", Tenant: tenant}}})[0].(*PublishResult).Events[0].Err == nil
		},
	}
}

func (s *story) held(tenant string) int64 {
	held := s.memory.heldBy(tenant, firstHistoryTable)
	return held.kept()
}

// wantServed fails unless a small tenant can schedule a job and take a permit in the lowest lane.
func (s *story) wantServed(tenant string) {
	s.Helper()
	id := fmt.Sprint(s.index)
	if !s.schedules(tenant, "")(id) || !s.acquires(tenant, withNewKey)(id) {
		s.Errorf("%s was refused: %+v", tenant, s.Memory())
	}
}

func (s *story) wantWithinReserve() {
	s.Helper()
	s.wait(time.Millisecond)
	if use := s.Memory(); use.Used+use.History > testBudget+testBudget/reserveDivisor {
		s.Errorf("the account is above the budget and the reserve: %+v", use)
	}
	check(s, s.State)
}

func TestEachTableStopsAtHalfTheBudget(t *testing.T) {
	for i := range tellWithBudget(t).fillers("") {
		s := tellWithBudget(t)
		s.untilRefused(s.fillers("acme")[i])
		if held := s.held("acme"); held < testBudget*44/100 || held > testBudget*51/100 {
			t.Errorf("table %d: refused at %d of %d bytes", i, held, testBudget)
		}
		if use := s.Memory(); use.Largest != "acme" || use.PerMille < 980 || use.Refused != 1 {
			t.Errorf("table %d: %+v", i, use)
		}
		s.untilRefused(s.schedules("globex", "code"))
		if held := s.held("globex"); held < testBudget*16/100 {
			t.Errorf("table %d: the next tenant was refused at %d bytes", i, held)
		}
	}
}

func TestSmallTenantsOutlastManyLargeOnes(t *testing.T) {
	s := tellWithBudget(t)
	for i := range 8 {
		for _, fill := range s.fillers(fmt.Sprint("large", i)) {
			s.untilRefused(fill)
		}
		s.wantServed(fmt.Sprint("small", i))
	}
	s.wantWithinReserve()
}

func TestLowerLanesAreRefusedFirst(t *testing.T) {
	s := tellWithBudget(t)
	s.untilRefused(s.schedules("acme", ""))
	got := s.plan(JobSpec{Tenant: "acme", Key: strings.Repeat("k", 64)})[0]
	want(s, "reason", got.Reason, QueueFull)
	for _, part := range []string{"short of memory", `tenant "acme" holds 1844 KiB (jobs, dead letters and dedupe keys)`, "may hold 1844 KiB"} {
		if !strings.Contains(got.Err.Message, part) {
			t.Errorf("%q lacks %q", got.Err.Message, part)
		}
	}
	if n := s.untilRefused(s.schedules("acme", "code")); n < 200 {
		t.Errorf("only %d urgent jobs were accepted after the bulk lane was closed", n)
	}
}

// A job that is scheduled again replaces itself. But with a group, route, lock or key of its own, it needs a new queue.
func TestAFullBacklogCannotGrowByMovingItsJobs(t *testing.T) {
	for field, set := range map[string]func(spec *JobSpec, to string){
		"group": func(spec *JobSpec, to string) { spec.Group = to },
		"route": func(spec *JobSpec, to string) { spec.Route = to },
		"lock":  func(spec *JobSpec, to string) { spec.LockKey = to },
		"keys":  func(spec *JobSpec, to string) { spec.Keys = NewKeys(map[string]string{"user": to}) },
	} {
		t.Run(field, func(t *testing.T) {
			const budget = testBudget / 4
			s := tellWithBudget(t)
			s.do(SetMemoryBudget{budget})
			schedule := func(key, to string) ScheduledJob {
				spec := JobSpec{Tenant: "acme", Key: key, Category: "user"}
				set(&spec, to)
				return s.plan(spec)[0]
			}
			var jobs []string
			accepted := s.untilRefused(func(id string) bool {
				jobs = append(jobs, id)
				return schedule(id, "same").Status == Scheduled
			})
			want(t, "the error for a job that stays in its queue", schedule(jobs[0], "same").Err, nil)
			for i, key := range jobs[:accepted] {
				schedule(key, fmt.Sprintf("%04d", i))
			}
			if used := s.Memory().Used; used > budget/2 {
				t.Errorf("the backlog grew to %d bytes of a budget of %d", used, budget)
			}
		})
	}
}

func TestHistoryIsDroppedFromItsLargestHolder(t *testing.T) {
	s := tellWithBudget(t)
	work := func(tenant, id string) Token {
		s.plan(JobSpec{Tenant: tenant, Key: id})
		s.release(s.poll(1)[0].Permit.Token)
		token := s.acquire(&Acquire{Pool: "p", Tenant: tenant, Cost: 1, RequestID: id}).Permit.Token
		s.release(token)
		return token
	}
	quiet, first := work("globex", "quiet"), work("acme", "first")
	for i := range 5000 {
		work("acme", fmt.Sprintf("%0200d", i))
	}
	want(s, "the quiet tenant's release", s.release(quiet).Result, LeaseAlreadyReleased)
	want(s, "the large tenant's release", s.release(first).Result, LeaseLost)
	page, _ := s.ListFinished(s.t, "p", FinishedFilter{Tenant: "globex"}, 1)
	want(s, "the quiet tenant's finished jobs", len(page.Jobs), 1)
	want(s, "the quiet tenant's retry", s.acquire(&Acquire{Pool: "p", Tenant: "globex", Cost: 1, RequestID: "quiet"}).Replayed, true)

	before := s.Memory().History
	s.untilRefused(s.schedules("acme", "code"))
	if held, after := s.held("acme"), s.Memory().History; held < testBudget*49/100 || after > before*2/3 {
		t.Errorf("refused at %d bytes, while history went from %d to %d", held, before, after)
	}
	s.wantWithinReserve()
}

func TestNewNamesCannotDisplaceTenants(t *testing.T) {
	s := tellWithBudget(t)
	s.put(PoolPolicy{
		Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 1000, OneShot: true}}, Limits: LimitsPolicy{NewTenantsPerSecond: 1 << 20},
	})
	s.granted("old")
	var shed *Shed
	s.untilRefused(func(id string) bool {
		shed = s.do(&Take{Pool: "p", Parts: []TakePart{{Tenant: id, Buckets: []string{"quota"}, Tokens: 1}}})[0].(*TakeResult).Held[0]
		return shed == nil
	})
	if !shed.LacksMemory() || shed.Blocking[0].Scope != ScopePool || s.Memory().Used < testBudget*6/10 || s.Memory().PerMille < 1000 {
		t.Errorf("%+v at %+v", shed, s.Memory())
	}
	want(s, "a new tenant's job", s.plan(JobSpec{Tenant: "new", Key: "k"})[0].Status, ScheduleShed)
	put := s.do(&PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: strings.Repeat("n", 256), Buckets: map[string]BucketOverride{"quota": {Capacity: 5}}}}}})
	want(s, "a new tenant's override is refused", put[0].(*PutTenantsResult).Err != nil, true)
	want(s, "an old tenant's override", s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "old", Weight: 2}})[0].(*PutTenantsResult).Err, nil)
	if n := s.untilRefused(s.schedules("old", "")); n < 400 {
		t.Errorf("a tenant that exists could schedule only %d jobs", n)
	}
}

func TestOverridesCanBeReplacedWhenNoNewOnesFit(t *testing.T) {
	s := tellWithBudget(t)
	s.do(SetMemoryBudget{testBudget / 4})
	put := func(weight int64, tenants ...string) *Error {
		op := &PutTenants{Pool: "p"}
		for _, id := range tenants {
			op.Rows = append(op.Rows, TenantPut{Tenant: TenantPolicy{ID: id, Weight: weight}})
		}
		return s.do(op)[0].(*PutTenantsResult).Err
	}
	old := []string{"a", "b", "c", "d"}
	want(t, "the error for the first overrides", put(2, old...), nil)
	var refusal *Error
	s.untilRefused(func(id string) bool {
		refusal = put(2, id)
		return refusal == nil
	})
	want(t, refusal.Message+": is about memory", strings.Contains(refusal.Message, "short of memory"), true)
	want(t, "the error for new weights", put(3, old...), nil)
}

// Level 10 lets two tenants' backlogs take the whole budget.
func TestABacklogFromLevel10RefusesNothingElse(t *testing.T) {
	s := tellAt(t, Level10, budgetPolicy())
	s.quick = true
	s.do(SetMemoryBudget{testBudget})
	s.untilRefused(s.schedules("acme", "code"))
	s.untilRefused(s.schedules("globex", "code"))
	s.do(Upgrade{Level: Level11})
	s.State = restored(t, s.State)
	s.wantServed("shop")
	if n := s.untilRefused(s.logIns("acme")); n < 2000 {
		t.Errorf("a tenant with a backlog got only %d users: %+v", n, s.Memory())
	}
}

func TestATenantsCampaignLeavesItsUsersTheirRoom(t *testing.T) {
	s := tellWithBudget(t)
	for s.held("acme") < testBudget*4/10 {
		s.logIns("acme")(fmt.Sprint(s.index))
	}
	s.untilRefused(s.schedules("acme", ""))
	if n := s.untilRefused(s.logIns("acme")); n < 200 {
		t.Errorf("only %d more users were served: %+v", n, s.Memory())
	}
	s.wantServed("globex")
}

// The provider is down for longer than the retries last.
func TestDeadLettersLeaveTheReserveFree(t *testing.T) {
	for _, budget := range []int64{testBudget, testBudget * 3 / 4} {
		s := tellWithBudget(t)
		for i := range 21 {
			s.untilRefused(s.schedules(fmt.Sprint("large", i), ""))
		}
		s.do(SetMemoryBudget{budget})
		for claims := s.poll(100); len(claims) > 0; claims = s.poll(100) {
			for _, c := range claims {
				s.release(c.Permit.Token, with(OutcomeDead))
			}
		}
		if n := s.untilRefused(s.schedules("shop", "code")); n < 10 {
			t.Errorf("a small tenant could schedule only %d urgent jobs: %+v", n, s.Memory())
		}
	}
}

func TestAStatedCountIsSharedWhileMemoryIsShort(t *testing.T) {
	policy := budgetPolicy()
	policy.Limits.DedupeKeys = 300
	s := tellWithBudget(t)
	s.put(policy)
	deduped := func(tenant string) func(string) bool {
		return func(id string) bool {
			return s.plan(JobSpec{Tenant: tenant, Key: id, Category: "code", Dedupe: true})[0].Status == Scheduled
		}
	}
	s.untilRefused(deduped("acme"))
	s.untilRefused(deduped("globex"))
	for i := range 4 {
		s.untilRefused(s.acquires(fmt.Sprint("large", i), func(op *Acquire, _ string) { op.Category = "code" }))
	}
	want(s, "a small tenant's job", deduped("shop")("k"), true)
}

func TestPausedGroupsStopBeforeTheyUseUpMemory(t *testing.T) {
	s := tellWithBudget(t)
	s.do(ApplyPolicy{ExpectedRevision: AnyRevision, Force: true, Policy: Policy{Pools: []PoolPolicy{{Name: "p", Limits: LimitsPolicy{PausedGroups: 4000}}}}})
	for i := range 100 {
		for n := 0; s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: fmt.Sprint(i), Name: fmt.Sprint(n)})[0].(*PauseResult).Err == nil; n++ {
		}
	}
	if use := s.Memory(); use.Used > testBudget*3/4 {
		t.Errorf("paused groups take more than their part: %+v", use)
	}
}

func TestJobsDedupeKeysCountAsBacklog(t *testing.T) {
	s := tellWithBudget(t)
	s.untilRefused(func(id string) bool {
		if s.plan(JobSpec{Tenant: "acme", Key: id, Dedupe: true})[0].Status != Scheduled {
			return false
		}
		return s.release(s.poll(1)[0].Permit.Token).Result == LeaseReleased
	})
	if n := s.untilRefused(s.logIns("acme")); n < 2000 {
		t.Errorf("a tenant with many dedupe keys got only %d users: %+v", n, s.Memory())
	}
}

// After an upgrade, or when a smaller node joins, the state can be far above the budget.
func TestSmallTenantsGoOnAboveANewBudget(t *testing.T) {
	s := tellWithBudget(t)
	s.do(SetMemoryBudget{8 * testBudget})
	s.untilRefused(s.schedules("acme", "code"))
	s.do(SetMemoryBudget{testBudget})
	s.State = restored(t, s.State)
	s.wantServed("globex")
	want(s, "the large tenant's job", s.schedules("acme", "code")("more"), false)
	s.untilRefused(s.schedules("globex", "code"))
	if got := s.plan(JobSpec{Tenant: "globex", Key: strings.Repeat("k", 64)})[0].Err.Message; !strings.Contains(got, "other tenants hold 15 MiB of the budget of 4096 KiB") {
		t.Errorf("the small tenant was told %q", got)
	}
	for s.held("acme") > testBudget/100 {
		s.do(&CancelEntries{Pool: "p", Tenant: "acme"})
	}
	want(s, "the inherited size after the backlog has gone", s.memory.MemoryRow, MemoryRow{Budget: testBudget})
}

func TestUnrefusableRowsStopGrowing(t *testing.T) {
	s := tellWithBudget(t)
	s.put(PoolPolicy{Events: EventsPolicy{Enabled: true}, Usage: UsagePolicy{Enabled: true, RowsPerDay: 100_000, By: NewNames([]string{"user"})}, FinishedJobs: FinishedJobsPolicy{Enabled: true}})
	for i := range 10_000 {
		id := fmt.Sprintf("%0200d", i)
		s.acquire(&Acquire{Pool: "p", Tenant: "acme", Cost: 1, TTL: time.Millisecond, WorkerID: id, Keys: NewKeys(map[string]string{"user": id})})
		s.wait(time.Millisecond)
	}
	s.granted("globex")
	s.wantWithinReserve()
}

func TestARenewalAddsNothingWithoutMemory(t *testing.T) {
	s := tellWithBudget(t)
	var tokens []Token
	s.untilRefused(func(string) bool {
		d := s.acquireOne("acme")
		tokens = append(tokens, d.Permit.Token)
		return d.Shed == nil
	})
	large := NewKeys(map[string]string{"user": strings.Repeat("u", 4000)})
	for _, r := range s.do(&Renew{Tokens: tokens[:len(tokens)-1], LedgerKeys: large})[0].(*RenewResult).Renewals {
		want(s, "renewal", r.Result, LeaseRenewed)
	}
	if held := s.held("acme"); held > testBudget/2 {
		t.Errorf("renewals grew the permits to %d bytes", held)
	}
}

func TestEndedPermitsKeepOnlyKeysThatAreRead(t *testing.T) {
	s := tellWithBudget(t)
	token := s.acquire(&Acquire{Pool: "p", Tenant: "acme", Cost: 1, Category: "user", Keys: NewKeys(map[string]string{"user": "u", "trace": "t"})}).Permit.Token
	s.release(token, func(r *Release) { r.LedgerKeys = NewKeys(map[string]string{"account": "a"}) })
	got := s.permits.endedPermit(token).settlement()
	want(s, "keys", got.Keys+got.LedgerKeys, NewKeys(map[string]string{"user": "u"}))
}

func TestDefaultLimitsFollowTheBudget(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Keys: 7}})
	want(s, "tenants without a budget", s.pools.list[0].limits.Tenants, 100_000)
	s.do(SetMemoryBudget{1536 << 20})
	for _, got := range []LimitsPolicy{s.pools.list[0].limits, restored(t, s.State).pools.list[0].limits} {
		if got.Tenants < 3_000_000 || got.TenantRows < 3_000_000 || got.NewTenantsPerSecond < 30_000 || got.EntriesPerTenant < 3_000_000 || got.Keys != 7 {
			t.Errorf("limits: %+v", got)
		}
	}
}

// Under a budget that histories reach, the indexes stay right, and a restored state has the same account and goes on alike.
func TestHistoriesUnderABudget(t *testing.T) {
	var refused int64
	rapid.Check(t, func(t *rapid.T) {
		h := begin(t, NewTally(), policies.Draw(t, "policy"))
		h.apply(h.later(0, Upgrade{Level: LatestLevel()}, h.draw(t, "SetMemoryBudget")))
		t.Repeat(map[string]func(*rapid.T){"entry": func(t *rapid.T) {
			e := h.next(t, 8)
			if odds(t, "budget", 12) {
				e.Ops = append(e.Ops, h.draw(t, "SetMemoryBudget"))
			}
			twin := restored(t, h.State)
			for _, id := range append([]string{""}, tenantNames...) {
				want(t, "restored account of "+id, twin.memory.heldBy(id, tableCount), h.memory.heldBy(id, tableCount))
			}
			want(t, "restored account", twin.memory.totals(tableCount), h.memory.totals(tableCount))
			if got, twins := h.apply(e), twin.Apply(e); !deepEqual(got, twins) {
				t.Fatalf("the restored state decides otherwise")
			}
			sameRows(t, h.State, twin)
			check(t, h.State)
		}})
		refused += h.memory.refused
	})
	if refused == 0 {
		t.Error("no history reached its budget")
	}
}
