package limit

import (
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// Bucket is one token bucket at one instant, together with the charge of one request in it. It holds a copy of the
// bucket's state, so it becomes stale when the same bucket is written through another Bucket. A write to a TENANT
// bucket of a tenant without an Account is dropped.
type Bucket struct {
	spec *spec
	// state is advanced to now.
	state     state
	now       logtime.Instant
	charge    int64
	perPermit bool
	lanes     uint8 // see View.lanes

	// home points to the stored state of a POOL or TENANT bucket. account is the tenant's number for a TENANT bucket.
	home    *state
	account uint64
	// key locates a KEY bucket.
	key keyRef
}

// Available returns the tokens that the bucket holds. It is negative while the bucket is in debt.
func (b *Bucket) Available() int64 {
	return b.Capacity() - b.state.used - b.state.pace.withheld(b.spec, b.now)
}

// ReadyAt returns when n tokens can be taken with leave tokens remaining, if nothing else takes any. The result is at
// most now if they can be taken already, and Never if time alone does not help.
func (b *Bucket) ReadyAt(n, leave int64) logtime.Instant {
	if b.spec.blocked || (b.Adaptive() && b.Available()-leave < n) {
		return logtime.Never
	}
	at := b.state.readyAt(b.spec, n, leave)
	if until := b.lanePausedUntil(); until > b.now {
		return max(at, until)
	}
	return at
}

// Accumulates reports whether holding other requests back lets tokens build up for a waiting one. That is true of a
// refilling, sliding or concurrent bucket, and of a window that can be paced (see pace.go). It is false for other
// windows, a one_shot bucket, and a bucket that is paused or blocked.
func (b *Bucket) Accumulates() bool { return b.Refills() && !b.spec.blocked && !b.Paused() }

// RefillsBefore reports whether n tokens could be taken before at, with leave tokens remaining, even if other
// requests emptied the bucket now.
func (b *Bucket) RefillsBefore(n, leave int64, at logtime.Instant) bool {
	if c := b.spec.calendar; c != nil {
		return b.Accumulates() && c.endsAt < at && max(c.endsAt.Add(b.spec.timeFor(n+leave)), b.ReadyAt(n, leave)) < at
	}
	if b.spec.sliding {
		freed := b.state.freedAt(b.spec.period, n+leave+max(b.state.used-b.spec.capacity, 0))
		return b.Accumulates() && max(min(freed, b.now.Add(b.spec.period)), b.ReadyAt(n, leave)) < at
	}
	empty := b.state
	empty.used, empty.rem, empty.at = max(empty.used, b.spec.capacity), 0, b.now
	return b.Accumulates() && empty.readyAt(b.spec, n, leave) < at
}

// Take charges n tokens. It does not check that they are available.
func (b *Bucket) Take(n int64) {
	b.open()
	b.add(n, b.now)
	b.store()
}

// add charges n tokens that were spent at an instant.
func (b *Bucket) add(n int64, at logtime.Instant) {
	switch {
	case b.spec.sliding:
		b.state.chargeRecord(b.spec, n, at, b.now)
	case b.spec.concurrent:
		b.state.hold(n)
	default:
		b.state.used += n
	}
}

// Untracked is passed to Settle in place of a permit's fence (its sequence number) for a charge that OpenRefund does
// not track. Unless the bucket slides, its refund is limited only by the used tokens that are not leased.
const Untracked = 0

// Settle corrects a grant's charge to its actual cost. fence is the permit's sequence number, and granted is its
// grant time. An overspend can put the bucket in debt, up to state.debtLimit unless the bucket slides. A refund
// leaves out the tokens that have come back since the grant. A concurrent bucket is not corrected.
// Settle returns the tokens that it has refunded.
func (b *Bucket) Settle(actual, fence int64, granted logtime.Instant) (refunded int64) {
	b.open()
	before := b.state.used + b.state.excess
	switch {
	case b.spec.concurrent:
	case b.spec.sliding:
		b.settleSliding(actual, fence, granted)
	case actual > b.charge:
		b.state.overdraw(b.spec, actual-b.charge)
	case fence == Untracked:
		b.state.credit(b.charge - actual)
	default:
		b.refund(fence, b.charge-actual)
	}
	b.store()
	return max(before-b.state.used-b.state.excess, 0)
}

// Shortage is why an amount cannot be taken from a bucket.
type Shortage uint8

// The shortages.
const (
	None Shortage = iota
	// Temporary ends with time, or when a permit or a token lease ends, provided that the amount fits the capacity.
	Temporary
	// Exhausted (a one_shot bucket has too little left) and Blocked do not end with time. They need a change of
	// settings, or for Exhausted a refund, credit or reset.
	Exhausted
	Blocked
)

// Shortage returns why n tokens cannot be taken with leave tokens remaining, or None if they can. It ignores pauses.
func (b *Bucket) Shortage(n, leave int64) Shortage {
	switch {
	case b.spec.blocked:
		return Blocked
	case b.Available()-leave >= n:
		return None
	case b.spec.oneShot:
		return Exhausted
	}
	return Temporary
}

// Gives reports whether n tokens can be taken now, with leave tokens remaining.
func (b *Bucket) Gives(n, leave int64) bool { return b.Shortage(n, leave) == None && !b.Paused() }

// TooSmall reports whether even a full bucket could not give n tokens with leave tokens remaining. It is false for a
// blocked bucket.
func (b *Bucket) TooSmall(n, leave int64) bool { return !b.spec.blocked && n > b.spec.capacity-leave }

// CostCeiling returns the highest cost that a one_shot bucket can still grant, assuming that all live permits are
// refunded. ok is false if the bucket sets no such ceiling.
func (b *Bucket) CostCeiling(leave int64) (cost int64, ok bool) {
	left := b.Unspent() - leave
	return left, b.spec.oneShot && !(b.spec.perPermit && left > 0)
}

// Charge returns the tokens that the request takes from this bucket. If the Bucket came from View.Charged, it returns
// what the grant took.
func (b *Bucket) Charge() int64 { return b.charge }

// PerPermit reports whether the bucket charges by the permit, whatever its cost.
func (b *Bucket) PerPermit() bool { return b.perPermit }

// ChargeFor returns what another usage takes of the bucket, if the bucket applies to it.
func (b *Bucket) ChargeFor(u *Usage) (n int64, applies bool) {
	return b.ScaledIn(latest, b.spec.charge(u), u), b.spec.applies(u) && !u.excludes(b.spec, b.spec.perPermit)
}

// ChargeIn returns what a grant of that Generation would have been charged here for the usage u.
func (b *Bucket) ChargeIn(g Generation, u *Usage) int64 {
	terms := b.spec.termsIn(g)
	return b.ScaledIn(g, terms.charge(u), u)
}

// Name returns the bucket's name in the policy.
func (b *Bucket) Name() string { return b.spec.name }

// Scope returns whose bucket it is.
func (b *Bucket) Scope() policy.Scope { return b.spec.scope }

// Index returns the bucket's position among the pool's buckets of the same scope.
func (b *Bucket) Index() int { return b.spec.index }

// Meter returns the name of the cost that the bucket charges, or "".
func (b *Bucket) Meter() string { return b.spec.meter }

// Key returns the name of the request key that selects a KEY bucket.
func (b *Bucket) Key() string { return b.spec.key }

// Capacity returns the tokens that the bucket holds when it is full.
func (b *Bucket) Capacity() int64 {
	if b.Adaptive() {
		return b.adaptiveCapacity()
	}
	return b.spec.capacity
}

// Refills reports whether tokens come back gradually, at least while work waits for them. They do not in a one_shot
// bucket, or in a calendar window that cannot be paced (see pace.go).
func (b *Bucket) Refills() bool {
	return b.spec.refill > 0 || b.spec.sliding || b.spec.concurrent || b.spec.paceable()
}

// Protectable reports whether fairness.protect can apply to a POOL bucket. protect keeps half of the capacity in
// reserve, and only a refilling bucket still delivers its whole rate then. A sliding bucket would deliver half.
func (b *Bucket) Protectable() bool { return b.spec.refill > 0 }

// Rate returns the tokens that come back in each period while the bucket is in full use. It is 0 unless the bucket
// has a refill or slides.
func (b *Bucket) Rate() int64 {
	if b.spec.sliding {
		return b.spec.capacity
	}
	return b.spec.refill
}

// Fixed reports whether the bucket is a window or one_shot allowance.
func (b *Bucket) Fixed() bool { return b.spec.fixed() }

// Windowed reports whether the bucket's tokens come back at calendar boundaries.
func (b *Bucket) Windowed() bool { return b.spec.calendar != nil }

// Window returns the bucket's calendar, if it has one, and the end of the current window. The end is 0 until a log
// entry has carried the window's Boundary.
func (b *Bucket) Window() (_ policy.Calendar, end logtime.Wall) {
	c := b.spec.calendar
	if c == nil {
		return policy.Calendar{}, 0
	}
	if b.now < c.endsAt {
		end = c.End
	}
	return c.Calendar, end
}

// Numbers returns the configuration in force, with a tenant's override applied.
func (b *Bucket) Numbers() policy.BucketOverride { return b.spec.numbers() }

// Overdraw charges n tokens whether or not they are available. The debt is limited by state.debtLimit, normally to
// one capacity.
func (b *Bucket) Overdraw(n int64) {
	b.open()
	counted := b.state.debtRoom(b.spec, n)
	b.add(counted, b.now)
	b.state.noteExcess(b.spec, n-counted)
	b.store()
}

// Credit returns n tokens that belong to no grant, at most until the bucket is full. It does not change a concurrent
// bucket.
func (b *Bucket) Credit(n int64) {
	b.open()
	if spent := b.state.used + b.state.excess - b.state.lent; n > spent {
		b.releaseWithheld(n - spent)
	}
	if b.spec.sliding {
		b.creditSliding(n)
	} else if !b.spec.concurrent {
		b.state.credit(n)
	}
	b.store()
}

// Refilled returns the current level of a bucket that held level tokens at since, and has only refilled after that. It
// ignores pauses, because they do not stop the provider's own refill.
func (b *Bucket) Refilled(level int64, since logtime.Instant) int64 {
	if b.spec.sliding {
		return b.slidingRefilled(level, since)
	}
	then := state{used: max(b.spec.capacity-level, 0), at: since, window: b.state.window}
	then.advance(b.spec, b.now)
	return max(b.spec.capacity-then.used, level)
}

// Observe lowers the bucket to the level that the provider reported for a call granted at that time, and reports
// whether the bucket changed. It creates no debt.
func (b *Bucket) Observe(level int64, granted logtime.Instant) (lowered bool) {
	b.open()
	// Leased tokens have yet to be spent, so they count on top of the usage that the provider has seen.
	if used := b.spec.capacity - level + b.state.lent; used > b.state.used {
		b.add(max(min(used, b.spec.capacity)-b.state.used, 0), granted)
		b.state.rem, lowered = 0, true
	}
	b.store()
	return lowered
}

// Skip is called for a bucket that a release visits but does not change. It still rewrites a KEY bucket's row as of
// now. That is visible in snapshots, so it must stay for old logs to replay the same.
func (b *Bucket) Skip() {
	if b.spec.keys != nil {
		b.open()
		b.store()
	}
}

// open prepares a write that changes the usage. It trims the refund layers (see refund.go) to the tokens that are
// still used. That must happen before the usage grows, or the lowest usage since each grant, which bounds its refund,
// is lost.
func (b *Bucket) open() {
	if b.spec.keys != nil {
		b.state.layered = b.spec.keys.layered.Get(b.key.name)
	}
	b.trimLayers()
}

// store writes the state back.
func (b *Bucket) store() {
	if b.home != nil {
		*b.home = b.state
	} else if b.spec.keys != nil {
		b.spec.keys.store(b)
	}
}

// Brim returns the most tokens that a request with a charge of n may be made to leave for earlier work. With more,
// the bucket would fill up and waste its refill while that request waits.
func (b *Bucket) Brim(n int64) int64 {
	if b.Bursts() {
		return b.spec.capacity
	}
	return b.Capacity() - n
}
