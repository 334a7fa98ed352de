package admission

import (
	"strings"
	"testing"
	"time"
)

// These tests cover buckets as callers see them: categories, keys, throttling, Envoy options and
// token leases.

// perCategory returns a POOL bucket of two tokens that applies to the given categories.
func perCategory(name string, period time.Duration, categories ...string) BucketPolicy {
	return BucketPolicy{Name: name, Scope: ScopePool, Capacity: 2, Refill: 2, Period: period, Categories: NewNames(categories)}
}

func withCategories(buckets ...BucketPolicy) PoolPolicy {
	return PoolPolicy{Lanes: []LanePolicy{{Name: "all"}}, Categories: map[string]string{"x": "all", "y": "all"}, Buckets: buckets}
}

func TestANewTenantHasOneBucketInAllCategories(t *testing.T) {
	s := tell(t, withCategories(perCategory("model", time.Hour, "x"), hourly("own", ScopeTenant)))
	results := s.do(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2}, &Acquire{Pool: "p", Tenant: "a", Cost: 4})
	first, second := results[0].(*AcquireResult).Decision, results[1].(*AcquireResult).Decision
	want(t, "both are granted 6 of 5 tokens", first.Granted() && second.Granted(), false)
}

func TestARefundWakesTheWaitersOfItsKey(t *testing.T) {
	b := hourly("per-user", ScopeKey)
	b.Key = "user"
	s, user := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}}), NewKeys(map[string]string{"user": "u"})
	held := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5, Keys: user})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 3, Keys: user, MaxWait: time.Minute})
	s.release(held.Permit.Token, func(r *Release) { r.ActualCost = 1 })
	want(t, "granted with the refund", len(s.Ended()) == 1 && s.Ended()[0].Result.Decision.Granted(), true)
}

// A waiter that lacks two buckets stops reserving the first when that has refilled.
func TestWorkIsWokenWhenOneOfTwoReservationsEnds(t *testing.T) {
	s := tell(t, withCategories(perCategory("both", time.Second, "x", "y"), perCategory("slow", time.Hour, "x")))
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2, RateOnly: true})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2, MaxWait: time.Minute})
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "y", Cost: 1, MaxWait: time.Minute})
	for began := s.t; len(s.Ended()) == 0; {
		at, _ := s.State.Deadline()
		if at <= s.t || at.Sub(began) > time.Second {
			t.Fatalf("the next entry is asked for after %s, want b served within 1s", at.Sub(began))
		}
		s.wait(at.Sub(s.t))
	}
	want(t, "served", s.Ended()[0].Tenant, "b")
}

// A grant in another lane turns all of a tenant's waiters into borrowers at once.
func TestTheOlderWaiterWinsATieBetweenCategories(t *testing.T) {
	for _, arrival := range [][2]string{{"x", "y"}, {"y", "x"}} {
		pool := withCategories(perCategory("of-x", time.Second, "x"), perCategory("of-y", time.Second, "y"))
		pool.Lanes, pool.Categories["otp"] = []LanePolicy{{Name: "urgent"}, {Name: "all"}}, "urgent"
		pool.MaxActive, pool.Defaults.PreferredActive = 2, new(int64(1))
		s := tell(t, pool)
		wait := func(category string) WaiterKey {
			return s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: category, MaxWait: time.Minute}).Waiter
		}
		first := s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "otp"}).Permit
		second := s.acquire(&Acquire{Pool: "p", Tenant: "c", Category: "otp"}).Permit
		older, _, urgent := wait(arrival[0]), wait(arrival[1]), wait("otp")
		s.release(first.Token)
		want(t, "the first slot goes to", s.Ended()[0].Waiter, urgent)
		s.release(second.Token)
		want(t, "with "+arrival[0]+" waiting longer, the second slot goes to", s.Ended()[0].Waiter, older)
	}
}

func TestTenantOnlyIgnoresThePoolBucketThatItNames(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "shared", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second}}})
	s.plan(in(0, "a", "k"))
	res := s.release(s.poll(1)[0].Permit.Token, func(r *Release) { r.Outcome, r.Bucket, r.TenantOnly = OutcomeThrottled, "shared", true })
	want(t, "result", *res, ReleaseResult{Result: LeaseReleased, Pool: "p", Tenant: "a", BucketIgnored: true})
}

func descriptorPool() PoolPolicy {
	return PoolPolicy{
		Name: "p", Limits: LimitsPolicy{Keys: 1}, EnvoyOptions: EnvoyOptions{DescriptorLimits: true},
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopeKey, Key: "k", Capacity: 2, Refill: 2, Period: time.Minute}},
		Envoy:   []EnvoyRule{{Name: "r", Match: map[string]string{"k": "*"}, Buckets: []string{"b"}}},
	}
}

func TestKeyedTakesAreLoggedAndRestored(t *testing.T) {
	s := NewAt(LatestLevel())
	apply := func(at time.Duration, op Op) Result {
		return s.Apply(Entry{Index: s.index + 1, T: Instant(at), Ops: []Op{op}})[0]
	}
	apply(0, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{descriptorPool()}}, ExpectedRevision: AnyRevision})
	for i, step := range []struct {
		at              time.Duration
		part            TakePart
		logged, refused bool
	}{
		{0, TakePart{Key: "a", Tokens: 3}, false, true},
		{0, TakePart{Key: "a", Tokens: 3, Overdraw: true}, true, true},
		{0, TakePart{Key: "a", Overdraw: true}, false, true},
		{0, TakePart{Key: "b", Tokens: 1}, false, true},
		{30 * time.Second, TakePart{Key: "a", Overdraw: true}, false, false},
		{30 * time.Second, TakePart{Key: "a"}, false, true},
		{2 * time.Minute, TakePart{Key: "b", Tokens: 1}, true, false}, // this log entry drops key a
	} {
		step.part.Buckets = []string{"b", DescriptorLimitBucket(time.Hour)}
		op := &Take{Pool: "p", Parts: []TakePart{step.part}}
		result, final := s.DecideTake(Instant(step.at), op)
		if !final {
			result = apply(step.at, op).(*TakeResult)
		}
		if final == step.logged || result.Refused != step.refused {
			t.Errorf("step %d: logged %v, refused %v", i, !final, result.Refused)
		}
		s = restored(t, s)
	}
}

func TestEnvoyOptionsAreValidated(t *testing.T) {
	for field, change := range map[string]func(*PoolPolicy){
		"domain":                  func(p *PoolPolicy) { p.EnvoyOptions.Domain = "other" },
		"rules[0].entries":        func(p *PoolPolicy) { p.Envoy[0].Entries = []EnvoyEntry{{Key: "k"}} },
		"rules[0].entries[0].key": func(p *PoolPolicy) { p.Envoy[0].Match, p.Envoy[0].Entries = nil, []EnvoyEntry{{}} },
		"rules[0].replaces[0]":    func(p *PoolPolicy) { p.Envoy[0].Replaces = []string{"typo"} },
		"rules[0].buckets[0]": func(p *PoolPolicy) {
			p.Envoy[0].Overdraw, p.Buckets[0].Scope, p.Buckets[0].Key = true, ScopePool, ""
		},
		"rules[0].deny_when_full": func(p *PoolPolicy) {
			p.Envoy[0].DenyWhenFull, p.Buckets[0].Scope, p.Buckets[0].Key = true, ScopePool, ""
		},
		"rules[1].buckets[0]": func(p *PoolPolicy) {
			p.Envoy = append(p.Envoy, EnvoyRule{Name: "s", Match: map[string]string{"s": "*"}, Buckets: []string{"b"}, Shadow: true})
		},
	} {
		p := descriptorPool()
		change(&p)
		if found := (Policy{Pools: []PoolPolicy{p, {Name: "other"}}}).Validate(); len(found) != 1 || !strings.HasSuffix(found[0].Field, ".envoy."+field) {
			t.Errorf("%s: got %v", field, found)
		}
	}
}

func sharing(max int64, change ...func(*BucketPolicy)) PoolPolicy {
	b := BucketPolicy{Name: "rate", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second, Share: TokenShare{Max: max, TTL: 10 * time.Second}}
	for _, f := range change {
		f(&b)
	}
	return PoolPolicy{Buckets: []BucketPolicy{b}}
}

// lease requests a token lease as one of `of` equal sidecars.
func (s *story) lease(node string, tokens, of int64) *LeaseShareResult {
	s.Helper()
	r := s.do(&LeaseShare{Pool: "p", Tenant: "a", Tokens: tokens, Node: Node{ID: node, Owned: 1, Total: of}, Nonce: 7})[0].(*LeaseShareResult)
	if r.Err != nil {
		s.Fatalf("lease: %v", r.Err)
	}
	return r
}

// Leased tokens do not refill until the lease ends, whether or not the sidecar spends them.
func TestTokensThatAreHeldDoNotRefill(t *testing.T) {
	s := tell(t, sharing(10))
	share := s.lease("n", 6, 1)
	want(t, "tokens", share.Tokens, 6)
	for range 4 {
		s.granted("a")
	}
	s.shed("a", PoolRate)
	s.wait(4 * time.Second)
	want(t, "what others took is back, and no more", s.left("", "rate"), 4)
	s.wait(3 * time.Second)
	want(t, "still", s.left("", "rate"), 4)
	s.release(share.Permit.Token, func(r *Release) { r.ActualCost = 5 })
	want(t, "what was not spent is back", s.left("", "rate"), 5)
	s.wait(2 * time.Second)
	want(t, "what was spent refills", s.left("", "rate"), 7)
}

// A token lease cannot be renewed, and counts as spent if it expires.
func TestAShareExpiresAsSpent(t *testing.T) {
	s := tell(t, sharing(10))
	token := s.lease("n", 10, 1).Permit.Token
	shed := s.shed("a", PoolRate)
	want(t, "no time alone helps", shed.RetryAfter, time.Duration(Absent))
	want(t, "but that of the share", shed.EarliestExpiry, 10*time.Second)
	s.wait(5 * time.Second)
	renewed := s.do(&Renew{Tokens: []Token{token}, TTL: time.Hour})[0].(*RenewResult)
	want(t, "renewal", renewed.Renewals[0].Result, LeaseCancelled)
	s.wait(5 * time.Second)
	want(t, "nothing is back at once", s.left("", "rate"), 0)
	s.wait(3 * time.Second)
	want(t, "it refills since", s.left("", "rate"), 3)
	want(t, "it is over", s.release(token).Result, LeaseLost)
}

// Sidecars that want more than is available get equal parts as they arrive, and one that wants less
// leaves more for the others. No node gets more than its owned fraction.
func TestSidecarsGetFairParts(t *testing.T) {
	s := tell(t, sharing(9))
	want(t, "the first may hold all", s.lease("n", 5, 1).Tokens, 5)
	want(t, "the second what is left", s.lease("m", 20, 1).Tokens, 4)
	r := s.lease("o", 3, 1)
	want(t, "the third nothing yet, and no limit blocks it", r.Shed != nil && len(r.Shed.Blocking) == 0 && r.Shed.Reason == PoolRate, true)
	want(t, "until a share ends", r.Shed.EarliestExpiry, 10*time.Second)
	s = tell(t, sharing(9))
	s.lease("n", 1, 1)
	s.lease("m", 2, 1)
	want(t, "a late sidecar gets all that the others do not want", s.lease("o", 20, 1).Tokens, 6)
	s = tell(t, sharing(9))
	want(t, "one of four holds a fourth, rounded up", s.lease("n", 20, 4).Tokens, 3)
	want(t, "and no more", s.lease("n", 1, 4).Shed != nil, true)
	s = tell(t, sharing(9))
	others := s.lease("m", 7, 1).Permit.Token
	want(t, "a large request gets what is left", s.lease("n", 20, 1).Tokens, 2)
	s.release(others, func(r *Release) { r.ActualCost = 0 })
	same := s.lease("o", 20, 1)
	want(t, "an equal request gets half, though more is left", same.Tokens, 5)
	s.release(same.Permit.Token, func(r *Release) { r.ActualCost = 0 })
	want(t, "and wants little later", s.lease("n", 1, 1).Tokens, 1)
	want(t, "which is what counts", s.lease("o", 20, 1).Tokens, 6)
}

// Lowering a capacity revokes no token lease, and forgives only the usage above the bucket's debt
// limit.
func TestAShareOutlivesItsPolicy(t *testing.T) {
	s := tell(t, sharing(10))
	token := s.lease("n", 10, 1).Permit.Token
	s.put(sharing(1, func(b *BucketPolicy) { b.Capacity = 2 }))
	s.shed("a", PoolRate)
	s.wait(3 * time.Second)
	s.shed("a", PoolRate)
	s.release(token)
	s.wait(2 * time.Second)
	s.shed("a", PoolRate)
	s.wait(time.Second)
	s.granted("a")
	s.wait(time.Second)
	token = s.lease("n", 1, 1).Permit.Token
	s.put(PoolPolicy{Buckets: []BucketPolicy{{Name: "other", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}}})
	want(t, "it can be released", s.release(token, func(r *Release) { r.ActualCost = 0 }).Result, LeaseReleased)
	want(t, "to no bucket that did not lend it", s.left("", "other"), 1)
}

// A token lease is refused unless every bucket is shared, and at most limits.shares are live at a
// time.
func TestTokenShareRefusals(t *testing.T) {
	req := &LeaseShare{Pool: "p", Tenant: "a", Tokens: 1, Node: Node{ID: "n", Owned: 1, Total: 1}}
	refused := func(what string, p PoolPolicy) {
		t.Helper()
		if err := tell(t, p).do(req)[0].(*LeaseShareResult).Err; err == nil || err.Reason != NotShared {
			t.Errorf("%s: %v, want NOT_SHARED", what, err)
		}
	}
	refused("no bucket", PoolPolicy{})
	mixed := sharing(10)
	mixed.Buckets = append(mixed.Buckets, BucketPolicy{Name: "own", Scope: ScopeTenant, Capacity: 1, Refill: 1, Period: time.Second})
	refused("a bucket without a share", mixed)
	shadow := sharing(10)
	shadow.Shadow = true
	refused("a pool in shadow mode", shadow)
	mixed.Buckets[1].Share.Max = 1
	mixed.Overrides = []TenantPolicy{{ID: "a", Buckets: map[string]BucketOverride{"own": {Blocked: true}}}}
	refused("a tenant whose bucket is blocked", mixed)
	few := sharing(10)
	few.Limits.Shares = 1
	s := tell(t, few)
	s.lease("n", 1, 1)
	shed := s.lease("m", 1, 1).Shed
	want(t, "one too many", shed.Reason, Cardinality)
	want(t, "by limits.shares", shed.Blocking[0].Name, "limits.shares")
}

// The story's check fails if a log entry leaves charges for the next one to look at.
func TestAShareBesideAOneShotWaiterLeavesNoCharge(t *testing.T) {
	p := sharing(10)
	p.MaxActive, p.Buckets = 1, append(p.Buckets, BucketPolicy{Name: "budget", Scope: ScopePool, Capacity: 10, OneShot: true})
	s := tell(t, p)
	s.granted("b")
	s.acquire(&Acquire{Pool: "p", Tenant: "c", Cost: 1, MaxWait: time.Minute})
	lease := &LeaseShare{Pool: "p", Tenant: "a", Tokens: 2, Node: Node{ID: "n", Owned: 1, Total: 1}, Buckets: NewNames([]string{"rate"})}
	want(t, "leased", s.do(lease)[0].(*LeaseShareResult).Tokens, 2)
	want(t, "waits that end", len(s.Ended()), 0)
}
