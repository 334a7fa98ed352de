package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file reports what is left in the buckets of one request.

// TakeLevel is the status of a bucket as one request sees it.
type TakeLevel struct {
	Bucket   string
	Scope    Scope
	Capacity int64
	// Refill tokens are added every Period. Both are 0 if the bucket does not refill. For a sliding bucket,
	// Refill is its capacity.
	Refill int64
	Period time.Duration
	// Left is the number of tokens that can be taken now, excluding reserves. Under fairness.protect it may be
	// fewer; see displayedReserve.
	Left int64
	// Refundable is how many more tokens a window or one_shot bucket would have if all live permits were refunded.
	Refundable int64
	// FullIn is the time until the bucket is full and not paused, rounded up to milliseconds. It is 0 if it already
	// is, and Absent if time alone does not fill it.
	FullIn time.Duration
	// NoRoom reports that a KEY bucket does not track the value and has no room for it.
	NoRoom bool
	// Money means that the amounts are millionths of a currency unit.
	Money bool
	// AllTenants marks a KEY bucket whose values all tenants share.
	AllTenants bool
	Kind       LimitKind
	// Window is the period over which the bucket allows Capacity tokens, or 0 if there is none.
	Window time.Duration
	// NextIn is the time until the next token is available. It is set only if Left is 0 and the time is less than
	// FullIn.
	NextIn time.Duration
}

// TakeLevels returns the bucket levels for each part of a Take at an instant, in the order in which the
// part names them. Unknown buckets are omitted.
func (s *State) TakeLevels(at Instant, op *Take) [][]TakeLevel {
	p := s.pools.byName(op.Pool)
	if p == nil || p.draining {
		return nil
	}
	at = max(at, s.t)
	rows := make([][]TakeLevel, len(op.Parts))
	for i := range op.Parts {
		part := &op.Parts[i]
		t := p.tenant(part.Tenant)
		l, _ := t.laneOf(part)
		for j := range part.Buckets {
			for b := range t.buckets(at).InLane(l.rank).Named(part.scopes(), part.usage(), part.Buckets[j:j+1], part.Key) {
				level := t.level(l, &b, at)
				_, isNew := b.NewKey()
				level.NoRoom = isNew && !p.roomFor(part, &b, 0)
				rows[i] = append(rows[i], level)
			}
		}
	}
	return rows
}

// level returns a bucket's status for the tenant in a lane.
func (t *tenant) level(l *lane, b *limit.Bucket, at Instant) TakeLevel {
	n := b.Numbers()
	v := TakeLevel{Bucket: b.Name(), Scope: b.Scope(), Capacity: b.Capacity(), Refill: b.Rate(), Period: n.Period, Money: b.Money(), AllTenants: b.AllTenants()}
	if !n.Blocked && !b.Paused() {
		v.Left = max(b.Available()-t.displayedReserve(l, b), 0)
	}
	v.Refundable = max(min(b.Reserved(), b.Unspent()), 0)
	v.FullIn = fullIn(b, at)
	if v.Left == 0 {
		if next := untilMillis(at, max(b.ReadyAt(1, t.displayedReserve(l, b)), at)); next > 0 && next < v.FullIn {
			v.NextIn = next
		}
	}
	v.Kind, v.Window = kindOf(b)
	return v
}

func fullIn(b *limit.Bucket, at Instant) time.Duration {
	if full := b.ReadyAt(b.Capacity(), 0); full > at {
		return untilMillis(at, full)
	}
	return 0
}

// GrantLevels returns the levels at an instant of the buckets that an Acquire is charged to:
// first the POOL buckets, then the TENANT buckets, then the KEY buckets.
func (s *State) GrantLevels(at Instant, op *Acquire) (levels []TakeLevel) {
	p := s.pools.byName(op.Pool)
	if p == nil || p.draining {
		return nil
	}
	at = max(at, s.t)
	t, u := p.tenant(op.Tenant), op.usage()
	l, _ := t.laneOf(&TakePart{Category: op.Category})
	for b := range t.buckets(at).InLane(l.rank).Buckets(limit.AllScopes, &u) {
		levels = append(levels, t.level(l, &b, at))
	}
	return levels
}
