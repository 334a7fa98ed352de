package admission

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// ledger is a caller's record of what it was granted from the one bucket of pool "p".
type ledger struct {
	*history
	bookings []*booking
	open     []*booking
}

// booking is a cost at its grant time: the estimate, or the actual cost once it is known.
type booking struct {
	at    Instant
	cost  int64
	token Token
}

func oneBucket(b BucketPolicy) Policy {
	return Policy{Pools: []PoolPolicy{{
		Name: "p", PermitTTL: time.Hour, Buckets: []BucketPolicy{b},
		Lanes: []LanePolicy{{Name: "l", Batch: BatchPolicy{Size: 3}}},
	}}}
}

func newLedger(t *rapid.T, b BucketPolicy) *ledger {
	l := &ledger{history: begin(t, NewTally(), oneBucket(b))}
	l.do(Upgrade{Level: Level2})
	return l
}

func (l *ledger) do(op Op) Result {
	return l.apply(Entry{Index: l.index + 1, T: l.t, W: l.w, Ops: []Op{op}})[0]
}

func (l *ledger) book(op Op) {
	l.do(op)
	for _, g := range l.grants {
		b := &booking{l.t, g.cost, g.Token}
		if l.bookings = append(l.bookings, b); g.lasting() {
			l.open = append(l.open, b)
		}
	}
}

// actions are what the caller does. After each, exactly available() tokens must be on offer.
func (l *ledger) actions(available func() int64) map[string]func(*rapid.T) {
	offered := func(cost int64) bool {
		return l.Decide(l.t, &Acquire{Pool: "p", Tenant: "a", Cost: cost}).Decision.Shed == nil
	}
	return map[string]func(*rapid.T){
		"acquire": func(t *rapid.T) {
			l.book(&Acquire{Pool: "p", Tenant: "a", Cost: number(t, "cost", 1, 12), RateOnly: odds(t, "rate only", 4)})
		},
		"claim a batch": func(*rapid.T) {
			l.do(&Schedule{Pool: "p", Entries: []EntrySpec{in(0, "a", "x"), in(0, "a", "y"), in(0, "a", "z")}})
			l.book(&NextDue{Pool: "p", MaxItems: 3, Batch: true})
		},
		"settle": func(t *rapid.T) {
			if len(l.open) == 0 {
				t.Skip()
			}
			i := rapid.IntRange(0, len(l.open)-1).Draw(t, "permit")
			b := l.open[i]
			l.open, b.cost = slices.Delete(l.open, i, i+1), number(t, "actual cost", 0, int(b.cost))
			l.do(&Release{Token: b.token, Outcome: one(t, "outcome", OutcomeDone, OutcomeNotStarted), ActualCost: b.cost, RetryAfter: Absent})
		},
		"wait": func(t *rapid.T) {
			l.apply(l.later(one[time.Duration](t, "ms", 1, 170, 500, 1300, 4000) * time.Millisecond))
		},
		"restart": func(t *rapid.T) { l.State = restored(t, l.State) },
		"": func(t *rapid.T) {
			if n := max(available(), 0); n > 0 && !offered(n) || offered(n+1) {
				t.Fatalf("want exactly %d tokens on offer; one more is on offer: %t", n, offered(n+1))
			}
		},
	}
}

// With every settled cost booked at its grant time, a bucket offers exactly as much as
// keeps every span within capacity + refill: no refund is too large, and none too small.
func TestRefundsAreExact(t *testing.T) {
	const capacity, perSecond, second = 20, 3, int64(time.Second)
	rapid.Check(t, func(t *rapid.T) {
		l := newLedger(t, BucketPolicy{
			Name: "b", Scope: one(t, "scope", ScopePool, ScopeTenant), Capacity: capacity, Refill: perSecond, Period: time.Second,
		})
		t.Repeat(l.actions(func() int64 {
			room, spent := int64(capacity), int64(0)
			for _, b := range slices.Backward(l.bookings) {
				spent += b.cost
				room = min(room, capacity+perSecond*int64(l.t.Sub(b.at))/second-spent)
			}
			return room
		}))
	})
}

func TestRefundsOfPermitsFromBeforeTheUpgrade(t *testing.T) {
	s := &story{T: t, State: New()}
	s.put(oneBucket(BucketPolicy{Name: "b", Scope: ScopeTenant, Capacity: 100, Refill: 1, Period: time.Second}).Pools[0])
	acquire := func(cost int64) Token { return s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: cost}).Permit.Token }
	refund := func(token Token) int64 {
		s.release(token, func(r *Release) { r.ActualCost = 0 })
		status, _ := s.TenantStatus(s.t, "p", "a")
		return status.Buckets[0].Level
	}
	covered := acquire(50)
	s.wait(time.Minute)
	recent := acquire(60)
	s.wait(10 * time.Second)
	acquire(50)
	s.do(Upgrade{Level: Level2})
	want(t, "level after a refund that time has covered", refund(covered), 0)
	want(t, "level after a refund that time has covered in part", refund(recent), 50)
}
