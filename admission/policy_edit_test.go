package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// inStepsOf makes edits reach n tenants in a step, for the rest of a test that is not parallel.
func inStepsOf(t *testing.T, n int) {
	was := editBatch
	editBatch = n
	t.Cleanup(func() { editBatch = was })
}

// With steps of no tenants, only requests and turns bring tenants up to date, so they stay behind for whole histories.
func TestHistoriesWithTenantsBehind(t *testing.T) {
	inStepsOf(t, 0)
	n, behind := NewTally(), 0
	rapid.Check(t, func(t *rapid.T) {
		editBatch = rapid.IntRange(0, 1).Draw(t, "tenants in a step")
		twin, snapshot := &replica{}, &frozen{}
		h := begin(t, n, policies.Draw(t, "policy"), twin, snapshot, &onlyCurrentGrants{})
		h.apply(h.later(0, Upgrade{Level: LatestLevel()}))
		t.Repeat(map[string]func(*rapid.T){
			"entry":        func(t *rapid.T) { h.apply(h.next(t, 6)) },
			"second entry": func(t *rapid.T) { h.apply(h.next(t, 3)) },
			"edit": func(t *rapid.T) {
				e := h.next(t, 3)
				e.Ops = append(e.Ops, h.draw(t, "ApplyPolicy"))
				h.apply(e)
			},
			"restart": func(t *rapid.T) { twin.State = restored(t, h.State) },
			"image":   func(*rapid.T) { snapshot.take(h.State) },
			"": func(t *rapid.T) {
				check(t, h.State)
				if twin.State != nil {
					sameRows(t, h.State, twin.State)
				}
				if h.rollsOutEdits() {
					behind++
				}
			},
		})
	})
	if behind == 0 {
		t.Error("no history left a tenant behind")
	}
}

// onlyCurrentGrants is the law that a tenant is granted nothing under the settings of an earlier policy.
type onlyCurrentGrants struct{}

func (*onlyCurrentGrants) see(h *history, e Entry, _ []Result) {
	for _, p := range h.permits.live.Items() {
		if t := p.row.flow.tenant; p.index == e.Index && !t.current() {
			h.Fatalf("tenant %s got a permit while it was behind", t.id)
		}
	}
}

// editedPool is poolWithPlans with some of everything that an edit can change.
func editedPool() PoolPolicy {
	p := poolWithPlans()
	p.Name, p.MaxActive, p.Lanes = "p", 1_000_000, []LanePolicy{{Name: "high"}, {Name: "middle"}, {Name: "low"}}
	p.Limits = LimitsPolicy{Tenants: 2e6, TenantRows: 2e6, NewTenantsPerSecond: 1e9}
	p.Buckets = append(p.Buckets,
		BucketPolicy{Name: "all", Scope: ScopePool, Capacity: 1e7, Refill: 1e7, Period: time.Hour},
		BucketPolicy{Name: "user", Scope: ScopeKey, Key: "user", Capacity: 100, Refill: 100, Period: time.Hour})
	return p
}

// poolEdits are edits to editedPool. visits says what they depend on: "nothing", the tenants in "steps", the live
// "permits" as well, or "all" tenants at once.
var poolEdits = []struct {
	name, visits string
	edit         func(*PoolPolicy)
}{
	{"max_active", "nothing", func(p *PoolPolicy) { p.MaxActive-- }},
	{"limits", "nothing", func(p *PoolPolicy) { p.Limits.Entries = 5e6 }},
	{"retention and retry", "nothing", func(p *PoolPolicy) { p.DoneRetention, p.Retry.MaxAttempts = time.Hour, 3 }},
	{"POOL numbers", "nothing", func(p *PoolPolicy) { p.Buckets[2].Capacity-- }},
	{"add POOL bucket", "nothing", func(p *PoolPolicy) {
		p.Buckets = append(p.Buckets, BucketPolicy{Name: "new", Scope: ScopePool, Capacity: 9, Refill: 9, Period: time.Second})
	}},
	{"leave_slots", "nothing", func(p *PoolPolicy) { p.Lanes[2].LeaveSlots = 1 }},
	{"events", "steps", func(p *PoolPolicy) { p.Events.Enabled = true }},
	{"plan", "steps", func(p *PoolPolicy) { *p = withPlan(*p, "pro", perMinute(500, 3e6)) }},
	{"defaults", "steps", func(p *PoolPolicy) { p.Defaults.MaxActive = 5 }},
	{"TENANT numbers", "steps", func(p *PoolPolicy) { p.Buckets[0].Period = time.Hour }},
	{"add TENANT bucket", "steps", func(p *PoolPolicy) {
		p.Buckets = slices.Insert(p.Buckets, 0, BucketPolicy{Name: "new", Scope: ScopeTenant, Capacity: 9, OneShot: true})
	}},
	{"remove TENANT bucket", "steps", func(p *PoolPolicy) { p.Buckets, p.Plans, p.DefaultPlan = p.Buckets[1:], nil, "" }},
	{"KEY numbers", "steps", func(p *PoolPolicy) { p.Buckets[3].Capacity = 10 }},
	{"lock_max_active", "steps", func(p *PoolPolicy) { p.LockMaxActive = 2 }},
	{"append lane", "steps", func(p *PoolPolicy) { p.Lanes = append(p.Lanes, LanePolicy{Name: "new"}) }},
	{"remove last lane", "steps", func(p *PoolPolicy) { p.Lanes = p.Lanes[:2] }},
	{"remove first lane", "permits", func(p *PoolPolicy) { p.Lanes = p.Lanes[1:] }},
	{"protect", "permits", func(p *PoolPolicy) { p.Fairness.Protect = true }},
	{"add concurrent bucket", "permits", func(p *PoolPolicy) {
		p.Buckets = append(p.Buckets, BucketPolicy{Name: "new", Scope: ScopeTenant, Capacity: 9, Concurrent: true})
	}},
	{"yield", "nothing", func(p *PoolPolicy) { p.Lanes[2].Yield = &YieldPolicy{Above: 1e9, Resume: Absent} }},
	{"KEY period", "steps", func(p *PoolPolicy) { p.Buckets[3].Period = time.Minute }},
	{"TENANT kind", "all", func(p *PoolPolicy) { p.Buckets[0].PerPermit = true }},
	{"fairness unit", "all", func(p *PoolPolicy) { p.Fairness.Unit = UnitCost }},
}

func forced(pools ...PoolPolicy) ApplyPolicy {
	return ApplyPolicy{Policy: Policy{Pools: pools}, ExpectedRevision: AnyRevision, Force: true, Drain: true}
}

// written returns how many tenants a log entry writes or deletes, or the flows of.
func (s *story) written(ops ...Op) (n int) {
	s.Snapshot() // every write now copies its row
	before := s.tenants.Len()
	for _, r := range s.do(ops...) {
		if res, ok := r.(*PolicyResult); ok && res.Err != nil {
			s.Fatal(res.Err)
		}
	}
	for _, i := range s.tenants.Items() {
		if i.row.version == s.version || slices.ContainsFunc(i.row.flows, func(f *flow) bool { return f.row.version == s.version }) {
			n++
		}
	}
	return n + before - s.tenants.Len()
}

// finishSteps applies log entries while the deadline asks for them, and returns the most tenants that one writes.
func (s *story) finishSteps() (most int) {
	for range 1000 {
		if at, ok := s.State.Deadline(); !ok || at > s.t {
			return most
		}
		most = max(most, s.written())
	}
	s.Fatal("the steps do not end")
	return 0
}

const fewTenants, smallStep = 30, 4

func tellOfManyTenants(t *testing.T) *story {
	inStepsOf(t, smallStep)
	s := tell(t, editedPool())
	populatePlan(s.State, fewTenants)
	return s
}

func TestAnEditVisitsOnlyTheTenantsOfOneStep(t *testing.T) {
	for _, c := range poolEdits {
		t.Run(c.name, func(t *testing.T) {
			s, p := tellOfManyTenants(t), editedPool()
			c.edit(&p)
			first := s.written(forced(p))
			s.restoreFromSnapshot()
			later := s.finishSteps()
			switch c.visits {
			case "nothing":
				want(t, "tenants visited", first+later, 0)
			case "all":
				want(t, "tenants visited at once", first, fewTenants)
			default: // the end of a lane's drain adds a step to its log entry
				if first == 0 || first > smallStep || later == 0 || later > 2*smallStep {
					t.Errorf("the edit visited %d tenants and a later log entry %d, want steps of %d", first, later, smallStep)
				}
			}
			want(t, "lanes in the end", len(s.pools.byName("p").lanes), len(p.Lanes))
			want(t, "tenants left behind", s.rollsOutEdits(), false)
		})
	}
}

func TestALoweredLimitHoldsForATenantThatIsBehind(t *testing.T) {
	last := planTenant(fewTenants - 1)
	lower := func(s *story, edit func(*PoolPolicy)) {
		p := editedPool()
		edit(&p)
		s.do(forced(p))
		s.restoreFromSnapshot()
		want(s, "the last tenant is behind", s.pools.byName("p").tenant(last).current(), false)
	}
	toTwo := func(p *PoolPolicy) { *p = withPlan(*p, "pro", perMinute(2, 3e6)) }
	t.Run("for an Acquire", func(t *testing.T) {
		s := tellOfManyTenants(t)
		lower(s, toTwo)
		want(t, "shed", s.acquire(&Acquire{Pool: "p", Tenant: last, Cost: 2}).Shed != nil, true)
	})
	t.Run("for a Take", func(t *testing.T) {
		s := tellOfManyTenants(t)
		lower(s, toTwo)
		res := s.do(&Take{Pool: "p", Parts: []TakePart{{Tenant: last, Tokens: 2, Buckets: []string{"rate"}}}})[0].(*TakeResult)
		want(t, "denied", res.Held[0] != nil, true)
	})
	t.Run("for jobs, in a new bucket", func(t *testing.T) {
		s := tellOfManyTenants(t)
		s.do(&Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: last, Key: "a", Relative: true}, {Tenant: last, Key: "b", Relative: true}}})
		lower(s, func(p *PoolPolicy) {
			p.Buckets = append(p.Buckets, BucketPolicy{Name: "new", Scope: ScopeTenant, Capacity: 1, OneShot: true})
		})
		want(t, "claims", len(s.do(&NextDue{Pool: "p", MaxItems: 2})[0].(*NextDueResult).Claims), 1)
	})
	t.Run("and the old refill ends at the edit", func(t *testing.T) {
		s := tellOfManyTenants(t)
		lower(s, toTwo)
		s.Apply(Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: s.w.Add(time.Second)}) // 1 token at the old rate takes 60 ms
		s.finishSteps()
		want(t, "the level", s.rateOf(last).Level, 1)
	})
}

func TestChangesDuringARolloutDoNotFinishIt(t *testing.T) {
	s, last := tellOfManyTenants(t), planTenant(fewTenants-1)
	p := withPlan(editedPool(), "new", perMinute(7, 7))
	s.do(forced(p))
	if n := s.written(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: last, Plan: "new"}}); n > smallStep+1 {
		t.Errorf("a change of plan visited %d tenants", n)
	}
	want(t, "the capacity on the added plan", s.rateOf(last).Capacity, 7)
	if n := s.written(forced(withPlan(p, "pro", perMinute(50, 3e6)))); n > 2*smallStep {
		t.Errorf("a second edit visited %d tenants", n)
	}
	want(t, "outgoing editions", len(s.pools.byName("p").outgoing), 2)
	s.restoreFromSnapshot()
	s.finishSteps()
	for i := range fewTenants - 1 {
		want(t, "the capacity of "+planTenant(i), s.rateOf(planTenant(i)).Capacity, 50)
	}
}

func TestAPoolIsRemovedInSteps(t *testing.T) {
	s, other := tell(t, editedPool()), PoolPolicy{Name: "other"}
	s.quick = true
	populatePlan(s.State, editBatch+50)
	want(t, "tenants deleted by the edit", s.written(forced(other)), 0)
	s.restoreFromSnapshot()
	want(t, "the pool is served", s.HasPool("p") || len(s.Health(s.t, s.w, "p")) > 0, false)
	want(t, "adding it again", s.CheckPolicy(forced(editedPool())).Err.Reason, InUse)
	want(t, "the most tenants deleted at once", s.finishSteps() <= editBatch, true)
	want(t, "what is left", s.tenants.Len()+s.overrides.Len()+len(s.draining.Pools)+len(s.pools.list), 1)
	s.written(forced(editedPool()))
}

func TestARefusedRemovalCountsABoundedNumberOfTenants(t *testing.T) {
	s := NewAt(LatestLevel())
	s.Apply(Entry{Index: 1, W: birth, Ops: []Op{forced(editedPool())}})
	populatePlan(s, MaxCountedHolders+1)
	res := s.CheckPolicy(ApplyPolicy{ExpectedRevision: AnyRevision})
	want(t, "the reason", res.Err.Reason, InUse)
	want(t, "tenants counted", res.Erased[0].Holders, MaxCountedHolders)
}

func TestALargeKeyBucketIsLoweredWithoutARewrite(t *testing.T) {
	s, p := tell(t, editedPool()), editedPool()
	s.moveTo("a", "pro")
	user := func(i int, cost int64) *Acquire {
		return &Acquire{Pool: "p", Tenant: "a", Cost: cost, RateOnly: true, Keys: NewKeys(map[string]string{"user": fmt.Sprint(i)})}
	}
	p = withPlan(p, "pro", perMinute(1e6, 3e6))
	ops := []Op{forced(p)}
	for i := range 1001 {
		ops = append(ops, user(i, 50))
	}
	s.do(ops...)
	p.Buckets = slices.Clone(p.Buckets)
	p.Buckets[3].Capacity, p.Buckets[3].Refill = 10, 10
	s.do(forced(p))
	for key := range s.pools.byName("p").buckets.Snapshot("p").Keys {
		want(t, "a stored key's usage", key.Used, 50)
	}
	want(t, "the wait for one token, with the usage cut to the capacity", s.acquire(user(0, 1)).Shed.RetryAfter, 6*time.Minute)
	p.Buckets = slices.Clone(p.Buckets)
	p.Buckets[3].Period = 10 * time.Second
	s.do(forced(p))
	want(t, "the wait with a shorter period", s.acquire(user(0, 1)).Shed.RetryAfter, time.Second)

	// The refill leaves a fraction of a token in the first permit's refund, which means nothing in another period.
	held := user(-1, 2)
	held.Settle = true
	s.acquire(held)
	s.entry(Entry{Index: s.index + 1, T: s.t.Add(time.Second / 2), W: s.w.Add(time.Second / 2), Ops: []Op{held}})
	fractions := func() (n int) {
		for l := range s.pools.byName("p").buckets.Snapshot("p").Layers {
			if l.Bucket == "user" && l.Fraction != 0 {
				n++
			}
		}
		return n
	}
	want(t, "refunds with a fraction", fractions(), 1)
	p.Buckets = slices.Clone(p.Buckets)
	p.Buckets[3].Period = time.Second
	s.do(forced(p))
	want(t, "refunds with a fraction after the edit", fractions(), 0)
}

func TestRaisingLeaveTokensDeadLettersJobsThatNoLongerFit(t *testing.T) {
	leaving := func(tokens int64) PoolPolicy {
		return PoolPolicy{Buckets: perSecond(ScopePool, 10), Lanes: []LanePolicy{{Name: "high"}, {Name: "low", LeaveTokens: map[string]int64{"rate": tokens}}}}
	}
	s := tell(t, leaving(1))
	s.plan(JobSpec{Tenant: "a", Key: "large", Relative: true, Cost: 6}, JobSpec{Tenant: "a", Key: "fits", Relative: true, Cost: 5})
	s.quick = true // so that a failure names the job
	s.put(leaving(5))
	s.finishSteps()
	large, _ := s.GetJob("p", "a", "large")
	want(t, "the large job is a dead letter", large.Dead, true)
	s.claims("fits")
	check(t, s.State)
}

// The sweep that an edit starts would wake the value too, but only when it has passed the other tenant's backlog.
func TestARaisedSharedLimitAppliesBeforeTheSweepEnds(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	s.quick = true
	var backlog []JobSpec
	for i := range 3 * sweepStep {
		backlog = append(backlog, in(time.Hour, "a", fmt.Sprint(i)))
	}
	for part := range slices.Chunk(backlog, 1000) {
		s.plan(part...)
	}
	s.planPages("b", "x", 3)
	s.claims("x/0")
	s.claims("")
	s.put(PoolPolicy{Buckets: []BucketPolicy{hostBucket(2)}})
	s.claims("x/1")
	want(t, "the sweep is running", s.pool().sweep.Running, true)
}

// A restore finds all oversized jobs at once, and the sweep only in steps. Both must dead-letter them in the same order.
func TestARestoreAmidTheStepsOfAPoolBucketsEditGoesOnAlike(t *testing.T) {
	s, p := tell(t, editedPool()), editedPool()
	s.quick = true
	var jobs []JobSpec
	for i := range 3 * sweepStep {
		jobs = append(jobs, JobSpec{Tenant: planTenant(i % (2 * requeueBatch)), Key: fmt.Sprint(i), Relative: true, Cost: 1 + 4*int64(i%10/9)})
	}
	for part := range slices.Chunk(jobs, 1000) {
		s.do(&Schedule{Pool: "p", Jobs: part})
	}
	s.finishSteps()
	p.Buckets[2].Capacity, p.Buckets[2].Refill = 4, 4
	s.do(forced(p))
	want(t, "steps are left", s.pools.list[0].sweep.Running && s.pools.list[0].requeueFrom != 0, true)
	twin := *s
	twin.restoreFromSnapshot()
	for s.stepsPending() {
		s.do(&NextDue{Pool: "p", MaxItems: 1})
		twin.do(&NextDue{Pool: "p", MaxItems: 1})
		sameRows(t, s.State, twin.State)
	}
	check(t, s.State)
	want(t, "dead letters", s.pools.list[0].deadLetters.Len(), len(jobs)/10)
}
