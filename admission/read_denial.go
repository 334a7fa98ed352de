package admission

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file picks the one limit that best explains a refusal to the tenant.

// LimitKind is what a limit restricts.
type LimitKind uint8

// The kinds of limit. Each usually blocks a request for longer than the kind before it.
const (
	KindOther LimitKind = iota
	KindConcurrency
	KindRate
	KindQuota
)

// windowLengths are nominal (a month is always 30 days), so that a RateLimit-Policy header does not change with
// the month.
var windowLengths = [...]time.Duration{
	policy.WindowMinute: time.Minute, policy.WindowHour: time.Hour, policy.WindowDay: 24 * time.Hour,
	policy.WindowWeek: 7 * 24 * time.Hour, policy.WindowMonth: 30 * 24 * time.Hour,
}

// kindOf returns a bucket's TakeLevel.Kind and TakeLevel.Window.
func kindOf(b *limit.Bucket) (LimitKind, time.Duration) {
	const longest = 100 * 365 * 24 * time.Hour
	calendar, _ := b.Window()
	switch n := b.Numbers(); {
	case n.Blocked:
		return KindOther, 0
	case b.Concurrent():
		return KindConcurrency, 0
	case calendar.Window == policy.WindowMinute:
		return KindRate, time.Minute
	case b.Fixed():
		return KindQuota, windowLengths[calendar.Window]
	case !b.IsRate(): // a long sliding window
		return KindQuota, n.Period
	default:
		return KindRate, time.Duration(mulDiv(int64(n.Period), n.Capacity, max(b.Rate(), 1), int64(longest)))
	}
}

// Cause returns the blocking limit that best explains the refusal. buckets is the request's GrantLevels. Longer-lasting
// kinds win: an exhausted monthly quota is chosen over an exhausted per-minute rate, because waiting for the minute
// would not help.
func (s *Shed) Cause(buckets []TakeLevel) (Limit, LimitKind) {
	if len(s.Blocking) == 0 {
		return Limit{RetryAfter: Absent}, KindOther
	}
	rank := func(l *Limit) int {
		kind := l.kind(buckets)
		if kind == KindOther && (s.Reason == Paused || s.Reason == Blocked || s.Reason == Duplicate) {
			return math.MaxInt
		}
		if l.Scope == ScopeTenant || (l.Scope == ScopeKey && !l.AllTenants) {
			return 2*int(kind) + 1
		}
		return 2 * int(kind)
	}
	cause := slices.MaxFunc(s.Blocking, func(a, b Limit) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(a.blocksFor(), b.blocksFor()))
	})
	return cause, cause.kind(buckets)
}

func (l *Limit) blocksFor() time.Duration {
	if l.RetryAfter == Absent {
		return math.MaxInt64
	}
	return l.RetryAfter
}

func (l *Limit) kind(buckets []TakeLevel) LimitKind {
	for _, b := range buckets {
		switch {
		case b.Bucket != l.Name || b.Scope != l.Scope:
		case b.Kind == KindQuota && !l.full(): // the quota is paused, not exhausted
			return KindOther
		default:
			return b.Kind
		}
	}
	switch slots.Kind(l.Name) {
	case slots.MaxActive, slots.LaneMaxActive, slots.LeaveSlots, slots.PreferredActive, "lock_key":
		return KindConcurrency
	}
	return KindOther
}
