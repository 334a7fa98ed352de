package admission

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// This file has the laws and tests of Take.

// checkTake checks that a Take's result is self-consistent.
func (h *history) checkTake(op *Take, r *TakeResult) {
	if r.Err != nil {
		want(h, "an error comes with no other result", len(r.Held) == 0 && !r.Refused, true)
		return
	}
	want(h, "each part has a result", len(r.Held), len(op.Parts))
	refused := false
	for i, held := range r.Held {
		if held == nil {
			continue
		}
		h.checkShed(held)
		want(h, "a refund is not held", op.Parts[i].Tokens >= 0, true)
		refused = refused || !op.Parts[i].Shadow && !h.poolPolicy(op.Pool).Shadow
	}
	want(h, "it is refused only for a part that is not in shadow mode", r.Refused, refused)
}

// changes reports whether a Take may have changed the state.
func changes(op *Take, r *TakeResult) bool {
	for i, part := range op.Parts {
		if r.Err == nil && part.Tokens > 0 && !r.Refused && r.Held[i] == nil || part.Tokens < 0 {
			return true
		}
	}
	return false
}

// taken books a Take's charges or, if charges is false, its refunds. Refunds are booked first.
func (r *rates) taken(h *history, op *Take, res *TakeResult, charges bool) {
	p := h.poolPolicy(op.Pool)
	if p == nil {
		return
	}
	for i, part := range op.Parts {
		for _, b := range p.Buckets {
			tokens := part.Tokens
			if b.PerPermit {
				tokens = max(min(tokens, 1), -1)
			}
			switch {
			case !slices.Contains(part.Buckets, b.Name) || b.Scope == ScopeTenant && part.Tenant == "":
			case !charges && tokens < 0:
				own := r.bucket(h, op.Pool, b, part.Tenant)
				own.events = append(own.events, bucketEvent{h.t, tokens})
				own.spend(h.t, tokens)
			case charges && tokens > 0 && res.Err == nil && !res.Refused && res.Held[i] == nil:
				r.bucket(h, op.Pool, b, part.Tenant).add(h, b.Name, tokens)
			}
		}
	}
}

// DecideTake returns what a log entry with only that Take would, and a result that needs no log
// entry changes nothing. A retry succeeds at the longest retry_after of its parts, and not a
// millisecond earlier [I12].
func TestDecideTakeAgreesWithApply(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		op := h.drawTake(t)
		h.apply(h.later(0)) // runs all pending time-driven work first
		p := h.pools.byName(op.Pool)
		if p != nil && p.yieldStale(h.t, h.w) {
			return
		}
		decided, final := h.DecideTake(h.t, op)
		refusedState, results := h.whatIf(t, 0, op)
		applied := results[0].(*TakeResult)
		if op.givesBack() {
			want(t, "a refund skips the log", final && decided.Err == nil, false)
			return
		}
		if !reflect.DeepEqual(decided, applied) {
			t.Fatalf("%+v\ndecided: %+v\napplied: %+v", op, decided, applied)
		}
		if final {
			want(t, "an unlogged Take changes the state", changes(op, applied), false)
		}
		after := time.Duration(Absent)
		for _, held := range applied.Held {
			if held != nil {
				if held.RetryAfter == Absent {
					return
				}
				after = max(after, held.RetryAfter)
			}
		}
		if !applied.Refused || !p.quiet(h.t) || p.shadow || op.someWatch() {
			return
		}
		next := *h
		next.State = refusedState
		_, results = next.whatIf(t, after, op)
		if results[0].(*TakeResult).Refused {
			t.Fatalf("%+v got retry_after %s but was refused then: %+v", op, after, results[0])
		}
		_, results = next.whatIf(t, after-time.Millisecond, op)
		if !results[0].(*TakeResult).Refused {
			t.Fatalf("%+v got retry_after %s but succeeds a millisecond earlier", op, after)
		}
	})
}

func (op *Take) someWatch() bool {
	for i := range op.Parts {
		if op.Parts[i].Shadow {
			return true
		}
	}
	return false
}

func (op *Take) givesBack() bool {
	for i := range op.Parts {
		if op.Parts[i].Tokens < 0 {
			return true
		}
	}
	return false
}

// site returns p with a POOL bucket "all", a TENANT bucket "each" and a blocked bucket "shut".
func site(p PoolPolicy, change ...func(*PoolPolicy)) PoolPolicy {
	p.Buckets = []BucketPolicy{
		{Name: "all", Scope: ScopePool, Capacity: 3, Refill: 1, Period: time.Second},
		{Name: "each", Scope: ScopeTenant, Capacity: 2, Refill: 1, Period: time.Second},
		{Name: "shut", Scope: ScopePool, Blocked: true},
	}
	for _, f := range change {
		f(&p)
	}
	return p
}

func (s *story) taken(parts ...TakePart) *TakeResult {
	s.Helper()
	return s.do(&Take{Pool: "p", Parts: parts})[0].(*TakeResult)
}

func (s *story) left(tenant, bucket string) int64 {
	s.Helper()
	levels := s.TakeLevels(s.t, &Take{Pool: "p", Parts: []TakePart{{Tenant: tenant, Buckets: []string{bucket}}}})
	return levels[0][0].Left
}

func part(tenant string, tokens int64, buckets ...string) TakePart {
	return TakePart{Tenant: tenant, Tokens: tokens, Buckets: buckets}
}

// Either all parts are charged or none is. Parts for the same bucket are summed.
func TestATakeIsAllOrNothing(t *testing.T) {
	s := tell(t, site(PoolPolicy{}))
	if r := s.taken(part("", 1, "all"), part("a", 2, "each")); r.Refused {
		t.Fatalf("refused: %+v", r)
	}
	r := s.taken(part("", 1, "all"), part("a", 1, "each"))
	want(t, "refused", r.Refused, true)
	want(t, "the part that fits is not held", r.Held[0] == nil, true)
	want(t, "the other waits for a token", r.Held[1].RetryAfter, time.Second)
	want(t, "nothing was taken", s.left("", "all"), 2)
	r = s.taken(part("", 1, "all"), part("", 1, "all"), part("b", 1, "all"))
	want(t, "the third asks for the sum", r.Refused && r.Held[1] == nil && r.Held[2].Blocking[0].Asked == 3, true)
	want(t, "it is too much for the moment alone", r.Held[2].Reason, PoolRate)
	want(t, "two are there", s.taken(part("", 1, "all"), part("", 1, "all")).Refused, false)
	r = s.taken(part("", 2, "all"), part("", 2, "all"))
	want(t, "a sum that no bucket holds", r.Held[1].Reason, NeverGrantable)
}

// A Take of 0 tokens only checks, and a refund fills a bucket at most to its capacity.
func TestTakeOfZeroTokensOnlyChecks(t *testing.T) {
	s := tell(t, site(PoolPolicy{}))
	s.taken(part("a", 2, "each"))
	want(t, "there is none to ask for", s.taken(part("a", 0, "each")).Refused, true)
	want(t, "b has some", s.taken(part("b", 0, "each")).Refused, false)
	want(t, "a check registers no tenant", s.pools.byName("p").tenants.Len(), 1)
	s.taken(part("a", -50, "each"))
	want(t, "full again", s.left("a", "each"), 2)
	s.taken(part("", -1, "all"), part("a", 5, "each"))
	want(t, "what comes back comes back beside a refusal", s.left("", "all"), 3)
}

// A shadow part never refuses the Take, is charged only if its tokens are available, and is checked
// after the other parts.
func TestShadowPartNeverRefusesTake(t *testing.T) {
	s := tell(t, site(PoolPolicy{}))
	shadow := part("a", 2, "all")
	shadow.Shadow = true
	r := s.taken(shadow, part("b", 2, "all"))
	want(t, "not refused", r.Refused, false)
	want(t, "only the shadow part is held", r.Held[0] != nil && r.Held[1] == nil, true)
	want(t, "one is left", s.left("", "all"), 1)
	shut := part("a", 1, "shut")
	shut.Shadow = true
	r = s.taken(shut)
	want(t, "blocked in vain", !r.Refused && r.Held[0].Reason == Blocked, true)
}

// Token reservations, lane reserves and pauses block a Take as they block an Acquire.
func TestATakeKeepsTheLaws(t *testing.T) {
	s := tell(t, site(PoolPolicy{
		Lanes:      []LanePolicy{{Name: "high"}, {Name: "low", LeaveTokens: map[string]int64{"all": 1}}},
		Categories: map[string]string{"urgent": "high"},
	}, func(p *PoolPolicy) { p.Buckets = p.Buckets[:2] }))
	s.taken(part("", 2, "all"))
	r := s.taken(part("", 1, "all"))
	want(t, "a token is left for the lane above", r.Refused && r.Held[0].Reason == PoolRate, true)
	urgent := part("", 1, "all")
	urgent.Category = "urgent"
	want(t, "which takes it", s.taken(urgent).Refused, false)
	s.do(&Acquire{Pool: "p", Tenant: "w", Category: "urgent", Cost: 2, MaxWait: time.Minute})
	s.wait(time.Second)
	r = s.taken(urgent)
	want(t, "the waiter has reserved it", r.Refused && r.Held[0].RetryAfter == Absent, true)
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"})
	want(t, "a paused tenant", s.taken(part("a", 1, "each")).Held[0].Reason, Paused)
}

// A Take with more new tenants than new_tenants_per_second gets no retry_after, because it can
// never succeed.
func TestTakeWithTooManyNewTenantsHasNoRetryAfter(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: perSecond(ScopeTenant, 9), Limits: LimitsPolicy{NewTenantsPerSecond: 2}})
	r := s.taken(part("a", 1, "rate"), part("b", 1, "rate"), part("c", 1, "rate"))
	if h := r.Held[2]; h == nil || h.Reason != Cardinality || h.RetryAfter != Absent {
		t.Errorf("the third: %+v, want CARDINALITY without a time", h)
	}
}

// An evictable tenant does not count as new, so it fits in the same Take as a new one.
func TestEvictableTenantIsNotNewInTake(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: perSecond(ScopeTenant, 1), Limits: LimitsPolicy{NewTenantsPerSecond: 1}})
	s.taken(part("a", 1, "rate"))
	s.wait(time.Second)
	want(t, "a is known for having been here alone", s.pools.byName("p").tenant("a").row.evictable, true)
	r := s.taken(part("a", 1, "rate"), part("b", 1, "rate"))
	want(t, "refused", r.Refused, false)
}
