package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file enumerates the limits that apply to a request or job. Decisions, queue states and reports all use it,
// so they agree. It ignores what is set aside for earlier work; see fair_aside.go.

// limitKinds is a set of kinds of limits.
type limitKinds uint16

// The kinds, in the order in which a Shed lists them.
const (
	dedupeGate limitKinds = 1 << iota
	tenantPause
	lanePause
	batchGate
	// claimGate holds jobs while their tenant has no memory for more claims; see memory_claim.go.
	claimGate
	tenantSlots
	poolSlots
	// protectedSlots is max_active minus the slots that fairness.protect withholds from a request that does not wait.
	protectedSlots
	// usableSlots is the slots left by the pool's caps and by reported demand. It never refuses by itself:
	// limitCheck compares it with the slots that are set aside for earlier work.
	usableSlots
	// reportedSlots is max_active minus the slots reserved for reported demand.
	reportedSlots
	lockGate
	laneYield
	poolTokens
	tenantTokens
	keyTokens

	allLimits = keyTokens<<1 - 1
	allTokens = poolTokens | tenantTokens | keyTokens
	allSlots  = tenantSlots | poolSlots | protectedSlots | usableSlots | reportedSlots
	// sharedLimits are the same for all tenants of a lane's class.
	sharedLimits = poolSlots | usableSlots | reportedSlots | laneYield | poolTokens
)

// limitList iterates over the limits that apply to a request or job. Its methods describe the current limit.
// A limit is a bucket, a cap on slots, or a gate, which is either open or closed.
//
//	var l limitList
//	for l.start(f, n, allLimits, now); l.next(); {
//		why = firstReason(why, l.reason())
//	}
type limitList struct {
	lane  *lane
	class classKind
	flow  *flow // nil for sharedLimits alone
	// sums is an optional cache; see ownSums. Set it before calling start.
	sums *ownSums
	// kind is the kind of the current limit, or allTokens for any bucket. left are the kinds not yet visited, and
	// closed the gates that refuse.
	kind, left, closed limitKinds
	// cap is the current limit if it is a slot cap. caps are the remaining caps of the same kind.
	cap     slots.Cap
	caps    []slots.Cap
	buckets limit.Cursor
}

// start positions l before the first limit of the given kinds that applies to n in flow f. Apart from sums, l
// must be zero.
func (l *limitList) start(f *flow, n *need, kinds limitKinds, now Instant) {
	t := f.tenant
	l.flow = f
	l.startShared(f.lane, f.kind(), n, kinds)
	l.gate(kinds&tenantPause, t.paused(), true)
	l.gate(kinds&lanePause, f.lane.stopped(), true)
	l.gate(kinds&batchGate, f.lane.batch.Only, n.single)
	l.gate(kinds&claimGate, !n.single && f.claimsHeld(), true)
	if kinds&dedupeGate != 0 && n.dedupeKey != "" {
		live, done := t.duplicate(n.dedupeKey, now)
		l.gate(dedupeGate, true, live || done)
	}
	if kinds&lockGate != 0 && n.lock != "" {
		l.gate(lockGate, true, f.lockBusy(n, l.sums, now))
	}
	if n.TakesTenantSlot() && t.hasCaps() {
		l.left |= kinds & tenantSlots
	}
	if !n.Slotless && n.noWait && t.pool.protectsSlots() {
		l.left |= kinds & protectedSlots
	}
	l.buckets.Start(f.buckets(now), kinds.scopes(), &n.Usage)
}

// startTrack is like start, but for no particular tenant. It lists the sharedLimits that apply to the smallest
// possible request in the track.
func (l *limitList) startTrack(tr *track, k classKind, rateOnly bool, kinds limitKinds, now Instant) {
	n := need{Usage: *tr.oneItem()}
	n.Slotless = rateOnly
	l.startShared(tr.lane, k, &n, kinds)
	l.buckets.Start(tr.lane.buckets(now), kinds.scopes(), &n.Usage)
}

func (l *limitList) startShared(in *lane, k classKind, n *need, kinds limitKinds) {
	l.lane, l.class = in, k
	l.gate(kinds&laneYield, in.yield != nil || in.yielding, in.yielding)
	if n.TakesPoolSlot() && in.pool.caps.Max() > 0 {
		l.left |= kinds & sharedLimits & allSlots
	}
}

func (l *limitList) gate(kind limitKinds, applies, closed bool) {
	if applies {
		l.left |= kind
		if closed {
			l.closed |= kind
		}
	}
}

// scopes converts the bucket kinds in k to limit.Scopes. It relies on both having their bits in the same order.
func (k limitKinds) scopes() limit.Scopes { return limit.Scopes(k / poolTokens) }

// next moves to the next limit, and reports whether there is one.
func (l *limitList) next() bool {
	for len(l.caps) == 0 {
		if l.left == 0 {
			l.kind = allTokens
			return l.buckets.Next()
		}
		l.kind = l.left & -l.left
		l.left &^= l.kind
		switch p := l.lane.pool; l.kind {
		case tenantSlots:
			l.caps = l.flow.tenantCaps()
		case poolSlots:
			l.caps = p.caps.For(l.lane.rank)
		case protectedSlots:
			l.cap = p.caps.Keeping(slots.MaxActive, l.flow.slotReserve())
			if l.cap.Reserve > 0 && p.freeSlots() > 0 {
				return true
			}
		case reportedSlots:
			l.cap = p.caps.Keeping(slots.PreferredActive, p.keptFor(l.lane, l.class))
			if l.cap.Reserve > 0 {
				return true
			}
		default:
			return true
		}
	}
	l.cap, l.caps = l.caps[0], l.caps[1:]
	return true
}

// bucket returns the limit if it is a bucket, and otherwise nil.
func (l *limitList) bucket() *limit.Bucket {
	if l.kind != allTokens {
		return nil
	}
	return &l.buckets.Bucket
}

// asked returns how much of the current limit the work takes. If that is 0, the limit does not block the work.
func (l *limitList) asked() int64 {
	if b := l.bucket(); b != nil {
		return b.Charge()
	}
	return 1
}

// room returns how much of the limit the work's lane may take.
func (l *limitList) room() int64 {
	switch b := l.bucket(); {
	case b != nil:
		return b.Available() - l.lane.leave(b)
	case l.kind == usableSlots:
		return l.lane.usableSlots(l.class)
	case l.kind == tenantSlots:
		return l.cap.Room(&l.flow.tenant.active)
	case l.kind&allSlots != 0:
		return l.cap.Room(&l.lane.pool.active)
	case l.kind&l.closed != 0:
		return 0
	}
	return slots.Unlimited
}

// reason returns why the limit refuses the work, or ReasonNone.
func (l *limitList) reason() Reason {
	switch b := l.bucket(); {
	case b != nil && b.Charge() > 0:
		return refusal(b, b.Charge(), l.lane.leave(b), rateReasonOf(b))
	case b != nil, l.kind == usableSlots, l.room() > 0:
		return ReasonNone
	}
	return l.shortReason()
}

// shortReason returns the reason for which the limit refuses when it has too little room.
func (l *limitList) shortReason() Reason {
	switch l.kind {
	case dedupeGate:
		return Duplicate
	case tenantPause, lanePause:
		return Paused
	case batchGate:
		return BatchOnly
	case claimGate:
		return TenantCap
	case tenantSlots:
		return tenantCapReason(l.cap)
	case poolSlots, usableSlots:
		return PoolCap
	case protectedSlots:
		return FairShare
	case reportedSlots:
		return ReclaimWait
	case lockGate:
		return LockBusy
	case laneYield:
		return LaneYield
	}
	return rateReasonOf(l.bucket())
}

// readyAt returns when the current limit will admit the work if nothing else happens, or Never.
func (l *limitList) readyAt() Instant {
	if b := l.bucket(); b != nil {
		return b.ReadyAt(b.Charge(), l.lane.leave(b))
	}
	return logtime.Never
}

// perishable reports whether unused capacity of the current limit is lost rather than saved up, as with slots
// and concurrent buckets. Such a limit has no predictable ready time.
func (l *limitList) perishable() bool { return l.bucket() == nil || l.bucket().Concurrent() }

// stage returns the position of the current limit in the order in which waiting work sets limits aside; see
// limit.Stage. It applies to buckets and the pool's slots.
func (l *limitList) stage() limit.Stage {
	if b := l.bucket(); b != nil {
		return b.Stage()
	}
	return limit.SlotStage
}

// stuck reports whether the limit refuses the work, and setting other limits aside meanwhile would not help it.
func (l *limitList) stuck() bool {
	if b := l.bucket(); b != nil && b.Accumulates() {
		return b.Charge() > 0 && b.TooSmall(b.Charge(), l.lane.reserved(b))
	}
	return l.reason() != ReasonNone
}

// firstReason goes through the rest of the list, and returns the reason that takes precedence.
func (l *limitList) firstReason() (why Reason) {
	for l.next() {
		why = firstReason(why, l.reason())
	}
	return why
}
