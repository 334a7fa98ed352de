package admission

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// These tests cover permits: release outcomes, renewal, expiry, settlement and the permit token's
// format.

// The first three NOT_STARTED releases of an entry cost no attempt; the fourth counts as a failure.
func TestNotStartedIsFreeThreeTimes(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.plan(in(0, "a", "k"))
	for range 4 {
		claims := s.poll(1)
		want(t, "claims", len(claims), 1)
		want(t, "attempt", claims[0].Attempt, 1)
		s.release(claims[0].Permit.Token, with(OutcomeNotStarted))
	}
	dead, err := s.Snapshot().ListDead("p", DeadFilter{}, DeadPlace{}, 9)
	if err != nil || len(dead) != 1 || dead[0].History[0].Outcome != OutcomeFailed {
		t.Errorf("dead: %+v, %v", dead, err)
	}
}

// A throttled entry is due again at once and loses no attempt. The named bucket pauses for all
// tenants.
func TestThrottledEntriesStayDue(t *testing.T) {
	s := tell(t, PoolPolicy{
		Buckets: []BucketPolicy{
			{Name: "one", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second},
			{Name: "two", Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Second},
		},
		Retry: RetryPolicy{MaxAttempts: 1},
	})
	s.plan(in(0, "a", "k"))
	token := s.poll(1)[0].Permit.Token
	s.release(token, with(OutcomeThrottled), func(r *Release) { r.Bucket, r.RetryAfter = "two", 3*time.Second })
	shed := s.shed("b", ProviderPaused)
	want(t, "blocking limits", len(shed.Blocking), 1)
	want(t, "blocking limit", shed.Blocking[0].Name, "two")
	want(t, "retry after", shed.RetryAfter, 3*time.Second)
	s.wait(3 * time.Second)
	claims := s.poll(1)
	want(t, "claims after the pause", len(claims), 1)
	want(t, "attempt", claims[0].Attempt, 1)
}

// In the log entry in which a permit expires, a release succeeds and its slot is granted again, but
// a renewal is too late.
func TestTheMomentOfExpiry(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, PermitTTL: time.Second})
	p := s.granted("a")
	s.shed("b", PoolCap)
	e := Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: s.w, Ops: []Op{
		&Acquire{Pool: "p", Tenant: "b", Cost: 1},
		&Renew{Tokens: []Token{p.Token}},
		&Release{Token: p.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent},
	}}
	results := s.entry(e)
	want(t, "renewed at its time", results[1].(*RenewResult).Renewals[0].Result, LeaseLost)
	want(t, "released at its time", results[2].(*ReleaseResult).Result, LeaseReleased)
	want(t, "the slot is given out", results[0].(*AcquireResult).Decision.Shed == nil, true)
}

// Time without a leader does not count against a permit's TTL, but buckets refill during it.
func TestAGapWithoutALeader(t *testing.T) {
	s := tell(t, PoolPolicy{
		PermitTTL: 10 * time.Second,
		Buckets:   []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Minute}},
	})
	p := s.granted("a")
	s.wait(4 * time.Second)
	s.do(TermStart{Gap: time.Hour})
	want(t, "cluster time", s.t, Instant(time.Hour+4*time.Second))
	s.release(s.granted("a").Token) // refilled
	r := s.do(&Renew{Tokens: []Token{p.Token}, TTL: time.Second})[0].(*RenewResult)
	want(t, "time left", r.Renewals[0], Renewal{Result: LeaseRenewed, ExpiresIn: 6 * time.Second})
	at, _ := s.State.Deadline()
	want(t, "deadline", at, s.t.Add(6*time.Second))
	s.wait(6*time.Second - 1)
	want(t, "permits before the end", s.permits.live.Len(), 1)
	s.wait(1)
	want(t, "permits after it", s.permits.live.Len(), 0)
}

// A renewal never shortens a lease, and does not change the permit's own TTL.
func TestRenewalsOnlyAddTime(t *testing.T) {
	s := tell(t, PoolPolicy{PermitTTL: 10 * time.Second})
	p := s.granted("a")
	renew := func(ttl time.Duration) Renewal {
		return s.do(&Renew{Tokens: []Token{p.Token}, TTL: ttl})[0].(*RenewResult).Renewals[0]
	}
	want(t, "with a shorter ttl", renew(time.Second), Renewal{Result: LeaseRenewed, ExpiresIn: 10 * time.Second})
	want(t, "with a longer ttl", renew(time.Minute), Renewal{Result: LeaseRenewed, ExpiresIn: time.Minute})
	s.wait(55 * time.Second)
	want(t, "with the permit's own", renew(0), Renewal{Result: LeaseRenewed, ExpiresIn: 10 * time.Second})
}

// Settlement adjusts only the buckets that charged the permit, in the way they charged it. It skips
// a bucket added later, even under an old name.
func TestSettlementTouchesOnlyWhatWasCharged(t *testing.T) {
	bucket := func(name string, perPermit bool) BucketPolicy {
		return BucketPolicy{Name: name, Scope: ScopePool, Capacity: 10, Refill: 1, Period: time.Hour, PerPermit: perPermit}
	}
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{bucket("stays", false), bucket("goes", false), bucket("counts", true)}})
	p := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 6}).Permit
	s.put(PoolPolicy{Buckets: []BucketPolicy{bucket("stays", false), bucket("counts", true)}})
	s.put(PoolPolicy{Buckets: []BucketPolicy{bucket("stays", false), bucket("goes", false), bucket("counts", true), bucket("new", false)}})
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Cost: 4})
	s.release(p.Token, func(r *Release) { r.ActualCost = 1 })
	levels := map[string]int64{}
	for _, b := range s.Health(s.t, s.w, "p")[0].Buckets {
		levels[b.Bucket] = b.Level
	}
	want(t, "levels", fmt.Sprint(levels), fmt.Sprint(map[string]int64{"stays": 5, "goes": 6, "counts": 8, "new": 6}))
}

// A log entry expires at most MaxExpiries permits. The rest stay live until a later one.
func TestExpiryIsBounded(t *testing.T) {
	s := tell(t, PoolPolicy{PermitTTL: time.Second})
	s.quick = true
	var acquires []Op
	for range MaxExpiries + 10 {
		acquires = append(acquires, &Acquire{Pool: "p", Tenant: "a", Cost: 1})
	}
	s.do(acquires...)
	s.wait(time.Second)
	want(t, "permits after one entry", s.permits.live.Len(), 10)
	check(t, s.State)
	s.wait(0)
	want(t, "permits after two", s.permits.live.Len(), 0)
}

// Frequent log entries each expire a few permits, and one pool's mass expiry does not delay another's.
func TestExpiryIsPaced(t *testing.T) {
	s := NewAt(LatestLevel())
	ops := []Op{ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Name: "a"}, {Name: "b"}}}}}
	ask := func(pool string) Op { return &Acquire{Pool: pool, Tenant: "t", Cost: 1, TTL: time.Second} }
	for range MaxExpiries {
		ops = append(ops, ask("a"))
	}
	s.Apply(Entry{Index: 1, Ops: append(ops, ask("b"))})
	s.Apply(Entry{Index: 2, T: Instant(995 * time.Millisecond)})
	s.Apply(Entry{Index: 3, T: Instant(time.Second), Ops: []Op{ask("b")}})
	want(t, "expired in each pool", [2]int64{s.pools.byName("a").expired, s.pools.byName("b").expired}, [2]int64{16 + 1 + 25, 1})
}

// Every permit token round-trips through its string form, which is URL-safe.
func TestTokensRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		token := Token{
			Epoch: rapid.Uint16().Draw(t, "epoch"), Index: rapid.Uint64().Draw(t, "index"),
			Position: rapid.Uint32().Draw(t, "position"), Nonce: rapid.Uint64().Draw(t, "nonce"),
		}
		printed := token.String()
		if len(printed) != 31 || strings.Trim(printed, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			t.Fatalf("printed as %q", printed)
		}
		if back, err := ParseToken(printed); err != nil || back != token {
			t.Fatalf("%q is read as %+v, %v", printed, back, err)
		}
	})
}

// ParseToken rejects anything but the canonical string form.
func TestParseTokenRefusesGarbage(t *testing.T) {
	good := Token{Epoch: 1, Index: 2, Position: 3, Nonce: math.MaxUint64}.String()
	for what, s := range map[string]string{
		"nothing":           "",
		"short":             good[:30],
		"long":              good + "A",
		"padded":            good + "=",
		"another version":   "AgAAAAAAAAAAAAIAAAADAAAAAAAAAAA",
		"another alphabet":  good[:30] + "+",
		"a line break":      good[:15] + "\n" + good[15:30],
		"bits that are not": good[:30] + "9",
		"not ASCII":         good[:29] + "é",
	} {
		if token, err := ParseToken(s); err == nil {
			t.Errorf("%s: %q is read as %+v", what, s, token)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(Token{Index: 7, Position: 1, Nonce: 3}.String())
	f.Fuzz(func(t *testing.T, s string) {
		if token, err := ParseToken(s); err == nil && token.String() != s {
			t.Errorf("%q is read as %+v, which prints as %q", s, token, token.String())
		}
	})
}
