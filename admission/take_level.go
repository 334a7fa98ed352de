package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// TakeLevel is how a bucket stands for who takes of it.
type TakeLevel struct {
	Bucket   string
	Scope    Scope
	Capacity int64
	// Refill tokens come back in each Period; both are 0 where it never refills.
	Refill int64
	Period time.Duration
	// Left are the tokens that may be taken now, what the lane leaves aside.
	Left int64
	// FullIn is the time until it is full again, in whole milliseconds, rounded up; 0 if
	// it is, and Absent if time alone does not fill it.
	FullIn time.Duration
	// NoRoom reports that a KEY bucket does not track the value and has no room for it.
	NoRoom bool
}

// TakeLevels shows how the buckets of each part of a Take stand at an instant, in the
// order in which the part names them. Those that the pool does not have are left out.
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
			for b := range t.buckets(at).Named(part.scopes(), part.usage(), part.Buckets[j:j+1], part.Key) {
				level := t.level(l, &b, at)
				keys, isNew := b.NewKey()
				level.NoRoom = isNew && !p.roomFor(part, keys)
				rows[i] = append(rows[i], level)
			}
		}
	}
	return rows
}

// level describes a bucket to the tenant in a lane.
func (t *tenant) level(l *lane, b *limit.Bucket, at Instant) TakeLevel {
	n := b.Numbers()
	v := TakeLevel{Bucket: b.Name(), Scope: b.Scope(), Capacity: n.Capacity, Refill: n.Refill, Period: n.Period}
	if !n.Blocked && !b.Paused() {
		v.Left = max(b.Available()-t.displayedReserve(l, b), 0)
	}
	if full := b.ReadyAt(n.Capacity, 0); full > at {
		v.FullIn = untilMillis(at, full)
	}
	return v
}

// GrantLevels returns the levels at an instant of the buckets that an Acquire is charged to:
// first the POOL buckets, then the TENANT buckets, then the KEY buckets.
func (s *State) GrantLevels(at Instant, op *Acquire) (levels []TakeLevel) {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return nil
	}
	at = max(at, s.t)
	t, u := p.tenant(op.Tenant), op.usage()
	l, _ := t.laneOf(&TakePart{Category: op.Category})
	for b := range t.buckets(at).Buckets(limit.AllScopes, &u) {
		levels = append(levels, t.level(l, &b, at))
	}
	return levels
}
