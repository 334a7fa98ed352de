package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func failing(r *Release) { r.Outcome, r.Overloaded = OutcomeFailed, true }

// kill has two calls to a host fail, which pauses it for 8 s.
func (s *story) kill(tenant, host string) {
	op := toHost(host, 1, 0)
	op.Tenant = tenant
	for range 2 {
		s.release(s.acquire(op).Permit.Token, failing)
	}
}

func (s *story) pausedKeys() []PausedKey {
	list, _, _ := s.ListPausedKeys(s.t, PausedKeyFilter{Pool: "p"}, KeyPlace{}, 100)
	return list
}

// keyEvents returns the events about paused keys.
func (s *story) keyEvents() (list []string) {
	first, next := s.pool().events.Range()
	for _, e := range s.pool().events.Read(first, int(next)) {
		if e.Type == EventKeyPaused || e.Type == EventKeyResumed {
			list = append(list, fmt.Sprint(e.Type, " ", e.Tenant, " ", e.Key, " ", *e.LimitChange))
		}
	}
	return list
}

func resumeHost(host string) Pause {
	return Pause{Pool: "p", Kind: TargetKey, Name: "cap", Tenant: "a", Value: host, Resume: true}
}

func TestADeadKeyServesOneWaiterAtATimeUntilASuccess(t *testing.T) {
	s := tell(t, adaptivePool(ScopeKey, 3, 20))
	old := s.acquire(toHost("h", 1, 0)).Permit.Token
	s.kill("a", "h")
	for range 5 {
		s.acquire(toHost("h", 1, time.Minute))
	}
	s.release(old) // it started before the pause, so it is no probe
	for i, pause := range []time.Duration{8 * time.Second, 16 * time.Second} {
		s.State = restored(t, s.State)
		s.put(adaptivePool(ScopeKey, 3, int64(30+i)))
		status := KeyPause{Cause: CauseOverloaded, Failures: int64(2 + i), Left: pause}
		want(t, "listed", s.pausedKeys()[0], PausedKey{KeyPlace{"cap", "a", "h"}, "host", status})
		want(t, "explained", s.limitOf().Pause, status)
		want(t, "held", s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: "a"}).Held[0].Reason, KeyPaused)
		want(t, "a new call", s.acquire(toHost("h", 1, 0)).Shed.Reason, ProviderPaused)
		s.wait(pause - 1)
		want(t, "calls during the pause", len(s.Ended()), 0)
		s.wait(1)
		want(t, "probes", len(s.Ended()), 1)
		probe := s.Ended()[0].Result.Decision.Permit.Token
		want(t, "listed during the probe", s.pausedKeys()[0].Left, 0)
		if i == 0 {
			s.release(probe, failing)
		} else {
			s.release(probe)
		}
	}
	want(t, "calls after a success", len(s.Ended()), 3)
	want(t, "still listed", len(s.pausedKeys()), 0)
	want(t, "events", fmt.Sprint(s.keyEvents()), "[admit.key.paused a cap {0 3 3 h} admit.key.resumed a cap {3 0 1 h}]")
}

func TestCallsThatFailTogetherOrAroundASuccessKillNoKey(t *testing.T) {
	s := tell(t, adaptivePool(ScopeKey, 4, 4))
	for _, token := range s.fill() {
		s.release(token, failing)
	}
	for range 20 {
		s.call("a", overloaded) // late, but done
		s.call("a", failing)
		s.call("a", with(OutcomeFailed))
	}
	want(t, "paused keys", len(s.pausedKeys()), 0)
}

func TestResumingAKeyServesItsWaiters(t *testing.T) {
	s := tell(t, adaptivePool(ScopeKey, 2, 20))
	s.kill("a", "h")
	s.kill("a", "other")
	for range 3 {
		s.acquire(toHost("h", 1, time.Minute))
	}
	want(t, "error", s.do(resumeHost("h"))[0].(*PauseResult).Err, nil)
	want(t, "waiters served", len(s.Ended()), 2)
	s.do(resumeHost("h"), resumeHost("unknown"))
	want(t, "paused keys", len(s.pausedKeys()), 1)
	want(t, "events", fmt.Sprint(s.keyEvents()[2:]), "[admit.key.resumed a cap {2 0 5 h}]")
	wrong := resumeHost("h")
	wrong.Name = "typo"
	want(t, "unknown bucket", s.do(wrong)[0].(*PauseResult).Err.Reason, TargetNotFound)
	s.wait(time.Hour + 8*time.Second)
	want(t, "paused keys after an idle hour", len(s.pausedKeys()), 0)
}

func TestPausedKeysArePaged(t *testing.T) {
	p := adaptivePool(ScopeKey, 1, 20)
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "b", Scope: ScopeKey, Key: "user", Capacity: 10, Refill: 10, Period: time.Minute})
	s := tell(t, p)
	var throttled []Op
	for i := range pausedKeysScanned + 1 { // all but the last pause will be over
		token := s.State.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w, Ops: []Op{&Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: userKey(fmt.Sprintf("u%05d", i))}}})
		release := &Release{Token: token[0].(*AcquireResult).Decision.Permit.Token, Outcome: OutcomeThrottled, Bucket: "b", ActualCost: Absent}
		release.RetryAfter = time.Duration(1+i/pausedKeysScanned) * time.Second
		throttled = append(throttled, release)
	}
	s.do(throttled...)
	s.kill("a", "h1")
	s.kill("a", "h2")
	s.kill("ab", "h1")
	for tenant, pages := range map[string]string{"": "[[] [b/a/u05000 cap/a/h1] [cap/a/h2 cap/ab/h1]]", "ab": "[[cap/ab/h1]]", "c": "[[]]"} {
		var got [][]string
		for after := (KeyPlace{}); got == nil || after != (KeyPlace{}); {
			var list []PausedKey
			list, after, _ = s.ListPausedKeys(s.t.Add(time.Second), PausedKeyFilter{"p", tenant}, after, 2)
			var page []string
			for _, k := range list {
				page = append(page, k.Bucket+"/"+k.Tenant+"/"+k.Value)
			}
			got = append(got, page)
		}
		want(t, "pages of tenant "+tenant, fmt.Sprint(got), pages)
	}
}

func TestOnlyTheNarrowestOfTwoKeysIsPaused(t *testing.T) {
	p := adaptivePool(ScopeKey, 1, 20)
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "regions", Scope: ScopeKey, Key: "region", Capacity: 200, Concurrent: true, AdaptiveMin: 10})
	for range 2 {
		slices.Reverse(p.Buckets)
		s := tell(t, p)
		token := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: NewKeys(map[string]string{"host": "h", "region": "eu"})}).Permit.Token
		s.release(token, with(OutcomeThrottled), func(r *Release) { r.RetryAfter = time.Second })
		want(t, "paused", fmt.Sprint(s.pausedKeys()), fmt.Sprint([]PausedKey{{KeyPlace{"cap", "a", "h"}, "host", KeyPause{Cause: CauseThrottled, Left: time.Second}}}))
	}
}

func TestALimitOfLevel4CarriesOver(t *testing.T) {
	for _, scope := range []Scope{ScopePool, ScopeTenant, ScopeKey} {
		s := tellAt(t, Level4, adaptivePool(scope, 2, 20))
		s.growTo(12)
		for range 3 {
			s.call("a", overloaded)
		}
		want(t, "each signal cuts at level 4", s.limitOf().Limit, 9)
		s.do(Upgrade{Level: Level5})
		s.State = restored(t, s.State)
		s.call("a", overloaded)
		want(t, "its stress cuts no more", s.limitOf().Limit, 9)
		s.overloadTo(8)
		want(t, "a share of signals does", s.limitOf().Limit, 8)
	}
}
