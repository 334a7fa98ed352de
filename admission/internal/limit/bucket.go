package limit

import (
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// Bucket is one token bucket at an instant, together with what one usage is charged in it.
// It holds a copy of the state, so it is valid only until the bucket is written through
// another value. A write to the TENANT bucket of a tenant without an Account is dropped.
type Bucket struct {
	spec *spec
	// state is advanced to now.
	state     state
	now       logtime.Instant
	charge    int64
	perPermit bool
	lanes     uint8 // as in View

	// home is where a POOL or TENANT bucket is stored, and account numbers the tenant of the latter.
	home    *state
	account uint64
	// key locates a KEY bucket.
	key keyRef
}

// Available returns the tokens that the bucket holds. It is negative while the bucket is in debt.
func (b *Bucket) Available() int64 {
	return b.Capacity() - b.state.used - b.state.pace.withheld(b.spec, b.now)
}

// ReadyAt returns when the bucket will give n tokens and still hold leave, if nothing else takes
// any. That is at most now if it does already, and Never if time alone does not help.
func (b *Bucket) ReadyAt(n, leave int64) logtime.Instant {
	if b.spec.blocked || b.Adaptive() && b.Available()-leave < n {
		return logtime.Never
	}
	at := b.state.readyAt(b.spec, n, leave)
	if until := b.lanePausedUntil(); until > b.now {
		return max(at, until)
	}
	return at
}

// Accumulates reports whether holding others back brings ReadyAt nearer. That is true of a
// refilling, sliding or concurrent bucket, but not of a window, a one_shot bucket or one that is paused or blocked.
func (b *Bucket) Accumulates() bool { return b.Refills() && !b.spec.blocked && !b.Paused() }

// RefillsBefore reports whether the bucket would give n tokens above leave before an instant even if
// others emptied it now.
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

// Take charges n tokens. The caller has checked that the bucket gives them.
func (b *Bucket) Take(n int64) {
	b.open()
	b.add(n, b.now)
	b.store()
}

// add charges n tokens that were spent at an instant.
func (b *Bucket) add(n int64, at logtime.Instant) {
	switch {
	case b.spec.sliding:
		b.state.book(b.spec, n, at, b.now)
	case b.spec.concurrent:
		b.state.hold(n)
	default:
		b.state.used += n
	}
}

// Untracked is the fence to Settle a grant that had no OpenRefund. Its refund is limited only
// by the current deficit.
const Untracked = 0

// Settle corrects the charge of the grant with that fence and time to its actual cost. An overspend puts the
// bucket in debt, by at most its capacity unless it slides. A refund leaves out what has come back since the grant.
func (b *Bucket) Settle(actual, fence int64, granted logtime.Instant) {
	b.open()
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
}

// Shortage is why a bucket does not give an amount.
type Shortage uint8

// The shortages.
const (
	None Shortage = iota
	// Temporary ends with time, a permit or a sidecar's lease, if the amount fits the capacity.
	Temporary
	// Exhausted and Blocked last until the policy changes.
	Exhausted
	Blocked
)

// Shortage returns why the bucket lacks n tokens above leave. It ignores pauses.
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

// Gives reports whether n tokens can be taken now, leaving leave.
func (b *Bucket) Gives(n, leave int64) bool { return b.Shortage(n, leave) == None && !b.Paused() }

// TooSmall reports whether n tokens above leave are more than the bucket holds when it is full.
func (b *Bucket) TooSmall(n, leave int64) bool { return !b.spec.blocked && n > b.spec.capacity-leave }

// CostCeiling returns the highest cost that a one_shot bucket can still give, after refunds, if there is such a limit.
func (b *Bucket) CostCeiling(leave int64) (cost int64, ok bool) {
	left := b.Unspent() - leave
	return left, b.spec.oneShot && !(b.spec.perPermit && left > 0)
}

// Charge returns the tokens that the usage takes, or took if the bucket came from View.Charged.
func (b *Bucket) Charge() int64 { return b.charge }

// PerPermit reports whether the charge is 1 for each permit, whatever its cost.
func (b *Bucket) PerPermit() bool { return b.perPermit }

// ChargeFor returns what another usage takes of the bucket, if the bucket applies to it.
func (b *Bucket) ChargeFor(u *Usage) (n int64, applies bool) {
	return b.ScaledIn(latest, b.spec.charge(u), u), b.spec.applies(u) && !u.excludes(b.spec)
}

// ChargeIn returns what a grant of that generation would have taken with another usage.
func (b *Bucket) ChargeIn(g Generation, u *Usage) int64 {
	terms := b.spec.termsIn(g)
	return b.ScaledIn(g, terms.charge(u), u)
}

// Name returns the bucket's name in the policy.
func (b *Bucket) Name() string { return b.spec.name }

// Scope returns whose bucket it is.
func (b *Bucket) Scope() policy.Scope { return b.spec.scope }

// Index returns its position among the pool's buckets of the same scope.
func (b *Bucket) Index() int { return b.spec.index }

// Meter returns the name of the cost that it charges, or "".
func (b *Bucket) Meter() string { return b.spec.meter }

// Key returns the name of the request key that selects a KEY bucket.
func (b *Bucket) Key() string { return b.spec.key }

// Capacity returns the tokens that it holds when it is full.
func (b *Bucket) Capacity() int64 {
	if b.Adaptive() {
		return b.adaptiveCapacity()
	}
	return b.spec.capacity
}

// Refills reports whether tokens come back bit by bit, at least while work waits for them. They do not in a
// one_shot bucket, or a window that cannot be paced.
func (b *Bucket) Refills() bool {
	return b.spec.refill > 0 || b.spec.sliding || b.spec.concurrent || b.spec.paceable()
}

// Protectable reports whether the bucket delivers its whole rate while half of it is kept in reserve.
// A sliding bucket would deliver half.
func (b *Bucket) Protectable() bool { return b.spec.refill > 0 }

// Rate returns the tokens that come back in each period while the bucket is in full use, or 0.
func (b *Bucket) Rate() int64 {
	if b.spec.sliding {
		return b.spec.capacity
	}
	return b.spec.refill
}

// Fixed reports whether the bucket is a window or one_shot allowance.
func (b *Bucket) Fixed() bool { return b.spec.fixed() }

// Windowed reports whether its tokens come back at calendar boundaries.
func (b *Bucket) Windowed() bool { return b.spec.calendar != nil }

// Window returns the bucket's calendar, if it has one, and the end of the current window. That is 0 until a log entry
// has carried it.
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

// Numbers returns the configuration in force, with a tenant's override, for display.
func (b *Bucket) Numbers() policy.BucketOverride { return b.spec.numbers() }

// Overdraw charges n tokens that may not be there, down to a debt of one capacity.
func (b *Bucket) Overdraw(n int64) {
	b.open()
	counted := b.state.debtRoom(b.spec, n)
	b.add(counted, b.now)
	b.state.noteExcess(b.spec, n-counted)
	b.store()
}

// Credit returns n tokens that belong to no grant, at most until the bucket is full.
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

// Refilled returns the level of a bucket that held that many tokens at an earlier instant and has only
// refilled since. Pauses do not count: they do not stop the provider's own refill.
func (b *Bucket) Refilled(level int64, since logtime.Instant) int64 {
	if b.spec.sliding {
		return b.slidingRefilled(level, since)
	}
	then := state{used: max(b.spec.capacity-level, 0), at: since, window: b.state.window}
	then.advance(b.spec, b.now)
	return max(b.spec.capacity-then.used, level)
}

// Observe lowers the bucket to the level that the provider reported for a grant of that time, and
// reports whether that changed it. It creates no debt.
func (b *Bucket) Observe(level int64, granted logtime.Instant) (lowered bool) {
	b.open()
	// Lent tokens are still to be spent, on top of what the provider has seen.
	if used := b.spec.capacity - level + b.state.lent; used > b.state.used {
		b.add(max(min(used, b.spec.capacity)-b.state.used, 0), granted)
		b.state.rem, lowered = 0, true
	}
	b.store()
	return lowered
}

// Skip is for a bucket that a release reaches and does not change. A KEY bucket's row is
// rewritten as of now all the same, which shows in snapshots and so must not change.
func (b *Bucket) Skip() {
	if b.spec.keys != nil {
		b.open()
		b.store()
	}
}

// open prepares a write. It trims the refund layers to the current deficit, which must happen
// before the deficit grows, or its low point is lost.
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

// Brim returns the most that can be kept from a charge of n tokens without losing any to a full bucket.
func (b *Bucket) Brim(n int64) int64 {
	if b.Bursts() {
		return b.spec.capacity
	}
	return b.Capacity() - n
}
