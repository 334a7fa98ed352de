package admission

import (
	"fmt"
	"testing"
	"time"
)

func adaptivePool(scope Scope, least, most int64) PoolPolicy {
	p := cappedPool(scope, most)
	p.Buckets[0].AdaptiveMin, p.PermitTTL, p.Events.Enabled = least, 24*time.Hour, true
	return p
}

func overloaded(r *Release) { r.Overloaded = true }

// limitOf returns what Explain says of the adaptive bucket that tenant a's calls to host h meet.
func (s *story) limitOf() AdaptiveLimit {
	e, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: *toHost("h", 1, 0)})
	for _, l := range e.Limits {
		if l.Name == "cap" {
			return l.Adaptive
		}
	}
	return AdaptiveLimit{}
}

func (s *story) fill() (held []Token) {
	for d := s.acquire(toHost("h", 1, 0)); d.Granted(); d = s.acquire(toHost("h", 1, 0)) {
		held = append(held, d.Permit.Token)
	}
	return held
}

// growTo has calls succeed in the full bucket until it has that limit.
func (s *story) growTo(limit int64) {
	for round := 0; round < 100 && s.limitOf().Limit < limit; round++ {
		for _, token := range s.fill() {
			if s.limitOf().Limit < limit {
				s.release(token)
			} else {
				s.release(token, with(OutcomeFailed))
			}
		}
	}
}

// overloadTo has calls report overload until the limit has fallen that far, and returns how many it took.
func (s *story) overloadTo(limit int64) (signals int) {
	for ; signals < 1000 && s.limitOf().Limit > limit; signals++ {
		s.call("a", overloaded)
	}
	return signals
}

func (s *story) call(tenant string, change ...func(*Release)) {
	op := toHost("h", 1, 0)
	op.Tenant = tenant
	s.release(s.acquire(op).Permit.Token, change...)
}

// inEveryScope runs a test on a bucket of 2 to 20 that has grown to 8.
func inEveryScope(t *testing.T, test func(*testing.T, *story, Scope)) {
	for _, scope := range []Scope{ScopePool, ScopeTenant, ScopeKey} {
		t.Run(fmt.Sprint(scope), func(t *testing.T) {
			s := tell(t, adaptivePool(scope, 2, 20))
			want(t, "at first", s.limitOf(), AdaptiveLimit{Limit: 2, Min: 2, Max: 20})
			s.growTo(8)
			test(t, s, scope)
		})
	}
}

func TestAdaptiveLimitFollowsReleases(t *testing.T) {
	inEveryScope(t, func(t *testing.T, s *story, scope Scope) {
		for range 10 {
			s.call("a")
			s.call("a", with(OutcomeFailed))
		}
		want(t, "after light use", s.limitOf().Limit, 8)
		for range 50 {
			s.call("a", overloaded)
			for range 5 {
				s.call("a")
			}
		}
		want(t, "after one signal in six calls", s.limitOf().Limit, 8)
		want(t, "signals for a cut with 7 idle slots", s.overloadTo(7), 12)
		s.wait(time.Second)
		want(t, "overloaded", s.limitOf(), AdaptiveLimit{7, 2, 20, CauseOverloaded, 8, time.Second, KeyPause{}})
		first, next := s.pools.list[0].events.Range()
		event := s.pools.list[0].events.Read(max(first, next-1), 1)[0]
		want(t, "event", *event.LimitChange, LimitChange{Limit: 7, Previous: 8, Cause: CauseOverloaded, KeyValue: map[Scope]string{ScopeKey: "h"}[scope]})
		want(t, "event of the whole pool", event.Tenant == "", scope == ScopePool)
		for _, token := range s.fill() {
			s.release(token, with(OutcomeThrottled))
		}
		want(t, "one round of refusals", s.limitOf(), AdaptiveLimit{6, 2, 20, CauseThrottled, 7, 0, KeyPause{}})
		s.call("a") // or a key would be considered dead
		s.call("a", with(OutcomeThrottled), func(r *Release) { r.RetryAfter = time.Second })
		want(t, "with retry_after", s.acquire(toHost("h", 1, 0)).Shed.Reason, ProviderPaused)
		s.wait(time.Second)
		want(t, "after the pause", len(s.fill()), 6)
	})
}

func TestAdaptiveLimitSurvives(t *testing.T) {
	inEveryScope(t, func(t *testing.T, s *story, scope Scope) {
		held := s.acquire(toHost("h", 1, 0)).Permit
		s.wait(2 * time.Hour)
		s.put(adaptivePool(scope, 1, 30))
		s.release(held.Token)
		s.wait(59 * time.Minute)
		s.do(TermStart{})
		s.State = restored(t, s.State)
		want(t, "a long call, an edit, a failover and a restore", s.limitOf().Limit, 8)
		s.put(adaptivePool(scope, 1, 5))
		want(t, "a lower capacity", s.limitOf(), AdaptiveLimit{5, 1, 5, CausePolicy, 8, 0, KeyPause{}})
		s.wait(time.Hour)
		want(t, "forgotten after an idle hour", s.limitOf().Limit == 1, scope != ScopePool)
		want(t, "keys", s.pools.list[0].buckets.MostKeys(), 0)
	})
}

func TestWorkAboveAnAdaptiveLimitRunsAlone(t *testing.T) {
	inEveryScope(t, func(t *testing.T, s *story, _ Scope) {
		want(t, "above the capacity", s.acquire(toHost("h", 21, 0)).Shed.MaxGrantable, 20)
		held := s.acquire(toHost("h", 1, 0)).Permit
		want(t, "beside other work", s.acquire(toHost("h", 15, time.Minute)).Permit, Permit{})
		want(t, "passing it", len(s.fill()), 0)
		s.release(held.Token)
		want(t, "alone", s.Ended()[0].Result.Decision.Granted(), true)
		want(t, "joining it", len(s.fill()), 0)
	})
}

func TestOneTenantCannotLowerASharedLimit(t *testing.T) {
	s := tell(t, adaptivePool(ScopePool, 1, 20))
	s.growTo(8)
	for i := range 20 {
		s.call("a")
		s.call("broken", with(OutcomeThrottled))
		s.call(fmt.Sprint("untrusted", i), overloaded, func(r *Release) { r.TenantOnly = true })
		s.State = restored(t, s.State)
	}
	want(t, "limit", s.limitOf().Limit, 8)
	want(t, "signals of the healthy tenant that cut it", s.overloadTo(7) < 20, true)
}

func TestAFailingTenantsFirstCutIsRetracted(t *testing.T) {
	s := tell(t, adaptivePool(ScopePool, 1, 20))
	s.growTo(8)
	fail := func(calls int) {
		for range calls {
			s.call("broken", overloaded)
		}
	}
	fail(12)
	want(t, "before another tenant succeeds", s.limitOf().Limit, 7)
	for range 8 {
		s.call("a")
		fail(100)
	}
	for _, token := range s.fill() {
		s.release(token)
	}
	want(t, "after a round", s.limitOf().Limit, 14)
	s.wait(10 * time.Second)
	fail(100)
	want(t, "once the healthy tenant has left", s.limitOf().Limit, 1)
}

func TestThrottledReleaseChoosesBetweenRateAndAdaptiveBuckets(t *testing.T) {
	p := adaptivePool(ScopeKey, 1, 20)
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "rate", Scope: ScopePool, Capacity: 1000, Refill: 1, Period: time.Second})
	s := tell(t, p)
	s.growTo(4)
	s.call("a", with(OutcomeThrottled), func(r *Release) { r.RetryAfter = time.Second })
	want(t, "another host", s.acquire(toHost("other", 1, 0)).Shed, nil)
	s.wait(time.Second)
	for range 20 {
		s.wait(time.Minute)
		s.call("a", with(OutcomeThrottled), func(r *Release) { r.Bucket = "rate" })
	}
	want(t, "limit", s.limitOf().Limit, 4)
	s.shed("b", ProviderPaused)
}

func TestAdaptiveLimitDoublesAtTheStartAndAfterAnOutage(t *testing.T) {
	s := tell(t, adaptivePool(ScopePool, 1, 100))
	for range 2 {
		for limit := 1; limit <= 16; limit *= 2 {
			held := s.fill()
			want(t, "calls in a round", len(held), limit)
			for _, token := range held {
				s.release(token)
			}
		}
		for range 100 {
			s.call("a", with(OutcomeThrottled))
		}
	}
}
