package admission

import (
	"testing"
	"time"
)

// Allocations are counted, not timed, so the limits hold on every machine.
func TestAllocationsPerDecision(t *testing.T) {
	keyed := marketing
	keyed.Buckets = append([]BucketPolicy{
		{Name: "per-user", Scope: ScopeKey, Key: "user", Capacity: 1 << 30, Refill: 1, Period: time.Hour},
	}, marketing.Buckets...)
	full := marketing
	full.MaxActive = 10
	acquire := func() *Acquire { return &Acquire{Pool: "p", Tenant: "tenant-7", Category: "otp", Cost: 1} }
	applying := func(s *bench, passed time.Duration, op Op) func() {
		ops := []Op{op}
		return func() { s.apply(passed, ops...) }
	}
	for _, c := range []struct {
		name   string
		policy PoolPolicy
		most   float64
		step   func(*bench) func()
	}{
		{"grant", marketing, 4, func(s *bench) func() { return applying(s, time.Microsecond, acquire()) }},
		{"grants to many tenants", marketing, 4, func(s *bench) func() {
			op, names := acquire(), s.crowd(100)
			apply := applying(s, time.Microsecond, op)
			return func() {
				op.Nonce++
				op.Tenant = names[op.Nonce%uint64(len(names))]
				apply()
			}
		}},
		{"grant and expiry", marketing, 5, func(s *bench) func() { return applying(s, time.Second, acquire()) }},
		{"grant with a key", keyed, 9, func(s *bench) func() {
			op := acquire()
			op.Keys = NewKeys(map[string]string{"user": "ana"})
			return applying(s, time.Microsecond, op)
		}},
		{"grant with a request ID", marketing, 17, func(s *bench) func() {
			op := acquire()
			op.RequestID = "id"
			return applying(s, time.Hour, op)
		}},
		{"take", keyed, 11, func(s *bench) func() {
			part := TakePart{Tenant: "tenant-7", Buckets: []string{"provider", "fair-use", "per-user"}, Key: "ana", Tokens: 1}
			return applying(s, time.Microsecond, &Take{Pool: "p", Parts: []TakePart{part}})
		}},
		{"ten claims", marketing, 51, func(s *bench) func() {
			s.blast(20_000, 10)
			return applying(s, time.Microsecond, &NextDue{Pool: "p", MaxItems: 10})
		}},
		{"refusal without a log entry", full, 2, func(s *bench) func() {
			op := acquire()
			for range full.MaxActive {
				s.apply(0, op)
			}
			return func() { s.Decide(s.t, op) }
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newBench(c.policy)
			s.crowd(100)
			if got := testing.AllocsPerRun(1000, c.step(s)); got > c.most {
				t.Errorf("%v allocations, want at most %v", got, c.most)
			}
		})
	}
}
