package admission

import (
	"testing"
	"time"
)

// These tests cover shed reasons: each can be reported, and they follow their precedence.

// A tenant at its cycle limit reports CYCLE_CAP even if the poll was also full.
func TestCycleCapPrecedesBatchFull(t *testing.T) {
	s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "l", TenantCycleLimit: 1}}})
	s.plan(in(0, "a", "1"), in(0, "a", "2"), in(0, "b", "1"), in(0, "b", "2"))
	call := s.do(&NextDue{Pool: "p", MaxItems: 1})[0].(*NextDueResult)
	want(t, "claims", len(call.Claims), 1)
	out := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 2, Call: call})
	for _, row := range out.Held {
		reason := BatchFull
		if row.Tenant == call.Claims[0].Permit.Tenant {
			reason = CycleCap
		}
		want(t, "reason of "+row.Tenant, row.Reason, reason)
	}
}

// A permit in a higher lane does not count against a lane's cap, so its expiry frees nothing there.
func TestALaneCapIsFreedByItsOwnLanes(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"urgent": "high"},
		Defaults: TenantPolicy{LaneMaxActive: map[string]int64{"low": 1}},
	})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "urgent", Cost: 1, TTL: time.Second})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, TTL: time.Minute})
	want(t, "earliest expiry", s.shed("a", LaneCap).EarliestExpiry, time.Minute)
}

// A reason that the poll's own parameters cause does not clear with time.
func TestACallsOwnReasonHasNoRetryAfter(t *testing.T) {
	s := tell(t, PoolPolicy{
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}},
		Lanes:   []LanePolicy{{Name: "l", Batch: BatchPolicy{Size: 2, Only: true}}},
	})
	s.plan(in(0, "a", "1"), in(0, "a", "2"))
	s.do(&NextDue{Pool: "p", MaxItems: 1, Batch: true})
	call := s.do(&NextDue{Pool: "p", MaxItems: 1})[0].(*NextDueResult)
	held := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 1, Call: call}).Held[0]
	want(t, "reason", held.Reason, BatchOnly)
	want(t, "retry_after", held.RetryAfter, Absent)
	want(t, "retry_after without the call", s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 1}).Held[0].RetryAfter, time.Second)
}

// A refused poll's reason takes precedence for due entries, and does not apply to waiters.
func TestRefusedPollReasonTakesPrecedence(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Limits: LimitsPolicy{RequestIDs: 1}})
	s.plan(in(0, "a", "k"))
	s.do(&NextDue{Pool: "p", MaxItems: 1, RequestID: "i"})
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Cost: 1, MaxWait: time.Minute})
	s.plan(in(0, "c", "k"))
	call := s.do(&NextDue{Pool: "p", MaxItems: 1, RequestID: "j"})[0].(*NextDueResult)
	out := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", HeldRows: 2, Call: call})
	want(t, "first total", out.Totals[0], HeldTotal{Cardinality, 1})
	want(t, "second total", out.Totals[1], HeldTotal{PoolCap, 1})
}

// cause sets up one shed reason for tenant a's request in the lower of two lanes. Most causes can
// be combined.
type cause struct {
	policy func(p *PoolPolicy, a *TenantPolicy)
	// first creates the permits and entries that the reason needs. then runs after every first, and
	// makes the changes that would have blocked those.
	first, then func(s *story)
	ask         func(op *Acquire)
	// poll is set if only a NextDue reports the reason.
	poll func(op *NextDue)
}

// causes has one for every reason.
var causes = [reasonCount]cause{
	NeverGrantable: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Buckets = append(p.Buckets, hourly("big", ScopePool)) },
		ask:    func(op *Acquire) { op.Cost = 6 },
	},
	Duplicate: {
		first: func(s *story) {
			s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "high", Cost: 1, DedupeKey: "job"})
		},
		ask: func(op *Acquire) { op.DedupeKey = "job" },
	},
	Paused: {then: func(s *story) { s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"}) }},
	Blocked: {policy: func(p *PoolPolicy, a *TenantPolicy) {
		p.Buckets = append(p.Buckets, hourly("own", ScopeTenant))
		a.Buckets = map[string]BucketOverride{"own": {Blocked: true}}
	}},
	Exhausted: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			p.Buckets = append(p.Buckets, BucketPolicy{Name: "once", Scope: ScopePool, Capacity: 1, OneShot: true})
		},
		first: func(s *story) { s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "high", Cost: 1}) },
	},
	QueueFull: {
		policy: func(p *PoolPolicy, a *TenantPolicy) { a.MaxActive, p.Limits.Waiting = 1, 1 },
		first: func(s *story) {
			s.holds("a")
			s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute})
		},
		ask: func(op *Acquire) { op.MaxWait = time.Minute },
	},
	Cardinality: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Limits.DedupeKeys = 1 },
		first:  func(s *story) { s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "high", Cost: 1, DedupeKey: "x"}) },
		ask:    func(op *Acquire) { op.DedupeKey = "y" },
	},
	BatchOnly: {policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Lanes[1].Batch = BatchPolicy{Size: 2, Only: true} }},
	TenantCap: {
		policy: func(_ *PoolPolicy, a *TenantPolicy) { a.MaxActive = 1 },
		first:  func(s *story) { s.holds("a") },
	},
	LaneCap: {
		policy: func(_ *PoolPolicy, a *TenantPolicy) { a.LaneMaxActive = map[string]int64{"high": 1} },
		first:  func(s *story) { s.holds("a") },
	},
	NodeCap: {
		policy: func(_ *PoolPolicy, a *TenantPolicy) { a.MaxActive = 2 },
		first: func(s *story) {
			s.plan(in(0, "a", "k1"), in(0, "a", "k2"))
			s.do(&NextDue{Pool: "p", MaxItems: 1, Node: Node{ID: "n", Owned: 1, Total: 2}})
		},
		poll: func(op *NextDue) { op.Node = Node{ID: "n", Owned: 1, Total: 2} },
	},
	LockBusy: {
		first: func(s *story) { s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "high", Cost: 1, LockKey: "key"}) },
		ask:   func(op *Acquire) { op.LockKey = "key" },
	},
	TenantRate: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Buckets = append(p.Buckets, hourly("fair", ScopeTenant)) },
		then: func(s *story) {
			for _, b := range s.Tenant(s.t, "p", "a").Levels {
				if b.Bucket == "fair" {
					s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "high", Cost: b.Level, RateOnly: true})
				}
			}
		},
	},
	LaneYield: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Lanes[1].Yield = &YieldPolicy{} },
		first: func(s *story) {
			spec := in(0, "b", "urgent")
			spec.Category = "high"
			s.plan(spec)
		},
	},
	ProviderPaused: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Buckets = append(p.Buckets, hourly("provider", ScopePool)) },
		then:   func(s *story) { s.do(Pause{Pool: "p", Kind: TargetBucket, Name: "provider"}) },
	},
	PoolCap: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.MaxActive = 1 },
		first:  func(s *story) { s.holds("b") },
	},
	PoolRate: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) { p.Buckets = append(p.Buckets, hourly("rate", ScopePool)) },
		then: func(s *story) {
			for _, b := range s.Health(s.t, s.w, "p")[0].Buckets {
				if b.Bucket == "rate" {
					s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "high", Cost: b.Level, RateOnly: true})
				}
			}
		},
	},
	ReclaimWait: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			prefers := int64(1)
			p.MaxActive, p.Overrides = 1, append(p.Overrides, TenantPolicy{ID: "e", PreferredActive: &prefers})
		},
		first: func(s *story) { s.do(&ReportDemand{Pool: "p", Tenant: "e", Backlog: 1, TTL: time.Minute}) },
	},
	CycleCap: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			if p.Lanes[1].TenantCycleLimit = 1; p.MaxActive > 0 {
				p.MaxActive++ // for the one permit of the cycle
			}
		},
		first: func(s *story) { s.plan(in(0, "a", "k1"), in(0, "a", "k2")) },
		poll:  func(*NextDue) {},
	},
	BatchFull: {
		first: func(s *story) { s.plan(in(0, "a", "k1"), in(0, "a", "k2")) },
		poll:  func(op *NextDue) { op.MaxItems = 1 },
	},
	KeyCap: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			p.Buckets = append(p.Buckets, BucketPolicy{Name: "per-host", Scope: ScopeKey, Key: "host", Capacity: 1, Concurrent: true})
		},
		then: func(s *story) {
			s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: NewKeys(map[string]string{"host": "h"})})
		},
		ask: func(op *Acquire) { op.Keys = NewKeys(map[string]string{"host": "h"}) },
	},
	KeyPaused: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			p.Buckets = append(p.Buckets, BucketPolicy{Name: "per-host", Scope: ScopeKey, Key: "host", Capacity: 1, Concurrent: true, AdaptiveMin: 1})
		},
		first: func(s *story) {
			s.kill("a", "h")
			spec := in(0, "a", "k")
			spec.Keys = NewKeys(map[string]string{"host": "h"})
			s.plan(spec)
		},
		poll: func(*NextDue) {},
	},
	KeyRate: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			b := hourly("per-user", ScopeKey)
			b.Key = "user"
			p.Buckets = append(p.Buckets, b)
		},
		then: func(s *story) {
			s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5, Keys: NewKeys(map[string]string{"user": "u"}), RateOnly: true})
		},
		ask: func(op *Acquire) { op.Keys = NewKeys(map[string]string{"user": "u"}) },
	},
	FairShare: {
		policy: func(p *PoolPolicy, _ *TenantPolicy) {
			p.Fairness.Protect, p.Buckets = true, append(p.Buckets, hourly("protected", ScopePool))
		},
		then: func(s *story) { s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 3, RateOnly: true}) },
	},
}

// hourly returns a bucket of five tokens that refills too slowly to matter in a test.
func hourly(name string, scope Scope) BucketPolicy {
	return BucketPolicy{Name: name, Scope: scope, Capacity: 5, Refill: 1, Period: time.Hour}
}

// holds ensures that the tenant has a permit.
func (s *story) holds(tenant string) {
	s.Helper()
	if s.Tenant(s.t, "p", tenant).Active == 0 {
		s.acquire(&Acquire{Pool: "p", Tenant: tenant, Category: "high", Cost: 1})
	}
}

// told sets up all the given reasons at once, and returns the one that is reported.
func told(t *testing.T, of ...Reason) Reason {
	t.Helper()
	p, a := PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"high": "high"},
	}, TenantPolicy{ID: "a"}
	op := &Acquire{Pool: "p", Tenant: "a", Cost: 1}
	poll := (*NextDue)(nil)
	for _, r := range of {
		c := causes[r]
		if c.policy != nil {
			c.policy(&p, &a)
		}
		if c.ask != nil {
			c.ask(op)
		}
		if c.poll != nil && poll == nil {
			poll = &NextDue{Pool: "p", MaxItems: 10}
		}
		if c.poll != nil {
			c.poll(poll)
		}
	}
	p.Overrides = append(p.Overrides, a)
	s := tell(t, p)
	for i := len(of) - 1; i >= 0; i-- {
		if first := causes[of[i]].first; first != nil {
			first(s)
		}
	}
	for _, r := range of {
		if then := causes[r].then; then != nil {
			then(s)
		}
	}
	if poll != nil {
		return s.toldByPoll(poll)
	}
	s.allHold(op, of)
	return shedOf(s.acquire(op))
}

// toldByPoll polls, and returns why the rest of a's entries are held.
func (s *story) toldByPoll(op *NextDue) Reason {
	s.Helper()
	r := s.do(op)[0].(*NextDueResult)
	held := s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: "a", Call: r}).Held
	if r.Err != nil || len(held) != 1 {
		s.Fatalf("%v, held: %+v", r.Err, held)
	}
	return held[0].Reason
}

// allHold checks that all the given reasons apply to the request.
func (s *story) allHold(op *Acquire, of []Reason) {
	s.Helper()
	if len(of) == 1 {
		return
	}
	e, err := s.Explain(s.t, s.w, &ExplainQuery{Request: *op})
	if err != nil {
		s.Fatalf("explain: %v", err)
	}
	holds := map[Reason]bool{}
	for _, l := range e.Limits {
		holds[l.Reason] = true
	}
	for _, r := range of {
		if !holds[r] {
			s.Errorf("%s does not hold: %+v", r, e.Limits)
		}
	}
}

// Every reason is reported in some scenario.
func TestEveryReasonIsReported(t *testing.T) {
	for r := ReasonNone + 1; r < reasonCount; r++ {
		t.Run(r.String(), func(t *testing.T) { want(t, "reported reason", told(t, r), r) })
	}
}

// If two reasons apply, the one with higher precedence is reported. This checks each adjacent pair,
// or a nearby pair where the two cannot apply together.
func TestReasonPrecedence(t *testing.T) {
	apart := map[[2]Reason]string{
		{Exhausted, QueueFull}:   "a request that can never succeed does not report a full queue",
		{QueueFull, Cardinality}: "nor does one beyond a cardinality limit; see below for entries",
		{NodeCap, LockBusy}:      "a node's part is of entries, which need no lock",
	}
	pairs := [][2]Reason{{Exhausted, Cardinality}, {LaneCap, LockBusy}, {NodeCap, TenantRate}}
	for r := NeverGrantable; r < BatchFull; r++ {
		if pair := [2]Reason{r, r + 1}; apart[pair] == "" {
			pairs = append(pairs, pair)
		}
	}
	for _, pair := range pairs {
		t.Run(pair[0].String()+" before "+pair[1].String(), func(t *testing.T) { want(t, "reported reason", told(t, pair[:]...), pair[0]) })
	}
}

// A Schedule that exceeds both limits.entries and limits.tenants reports QUEUE_FULL. From level 11 on, limits.entries
// refuses no new tenant.
func TestQueueFullPrecedesCardinality(t *testing.T) {
	s := tellAt(t, Level10, PoolPolicy{Limits: LimitsPolicy{Entries: 1, Tenants: 1}})
	s.plan(in(0, "b", "k"))
	want(t, "both", s.plan(in(0, "a", "k"))[0].Reason, QueueFull)
	s = tell(t, PoolPolicy{Limits: LimitsPolicy{Entries: 2, Tenants: 1}})
	s.plan(in(0, "b", "k"))
	want(t, "one", s.plan(in(0, "a", "k"))[0].Reason, Cardinality)
}

// Slots and tokens that a lane leaves to higher lanes are reported as a reserve.
func TestLaneReserveIsReported(t *testing.T) {
	s := tell(t, PoolPolicy{
		MaxActive: 2, Buckets: []BucketPolicy{hourly("rate", ScopePool)}, Categories: map[string]string{"high": "high"},
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low", LeaveSlots: 1, LeaveTokens: map[string]int64{"rate": 4}}},
	})
	s.granted("a")
	d := s.acquireOne("a")
	want(t, "reason", shedOf(d), PoolCap)
	reserves := map[string]int64{}
	for _, l := range d.Shed.Blocking {
		reserves[l.Name] = l.Reserve
	}
	want(t, "slots left", reserves["leave_slots"], 1)
	want(t, "tokens left", reserves["rate"], 4)
	d = s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, RateOnly: true})
	want(t, "reason where no slot is needed", shedOf(d), PoolRate)
	want(t, "the top lane's", shedOf(s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "high", Cost: 1})), ReasonNone)
}
