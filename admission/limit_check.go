package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the token-bucket part of a limitCheck. acquire_check.go has the rest.

// checkKeyRoom checks that limits.keys has room for a new request's or job's key. Waiters are exempt, because
// limits.waiting bounds them.
func (c *limitCheck) checkKeyRoom(b *limit.Bucket) {
	switch f := c.flow; {
	case c.need.seq == notWaiting && c.pool.keysFull(b):
		c.noRoomForKey(b)
	case c.full && !c.need.single && !c.pool.keysFull(b) && f.jobKeysFull(b): // only an explanation checks a job that is parked
		standing := f.jobStanding()
		c.add(Cardinality, standing.limit(restPart, b.NewKeyBytes()), logtime.Never)
	}
}

// leave returns how many tokens the request must leave in a bucket when it takes n: those set aside for work ahead
// or, in a POOL bucket, the reserves for higher lanes and other tenants if that is more.
func (c *limitCheck) leave(b *limit.Bucket, n int64) int64 {
	switch {
	case b.Scope() == ScopePool:
		return c.asides.leave(c.rank, b, n, c.need.noWait)
	case !c.contested(b) || b.AllTenants():
		return 0
	}
	return c.sums.tokens(c.flow, &c.need, b, maxAsked, c.now) // maxAsked, not n, to get the exact sum
}

// contested reports whether some of a bucket's tokens may be set aside for queued work. That is never so for the
// KEY bucket of a Take, unless it has all_tenants: its keys belong to no tenant, and so no queued work needs them.
func (c *limitCheck) contested(b *limit.Bucket) bool {
	if b.Scope() == ScopePool {
		return c.asides.buckets.Has(b)
	}
	if b.AllTenants() {
		return c.pool.values.lineOf(b) != nil
	}
	return c.flow.tenant.jobs+c.flow.tenant.waiting > 0 && (c.part == nil || b.Scope() != ScopeKey)
}

// bucket checks one bucket. The request must leave the lane's reserve, the tenant's fair-share reserve, and
// what is set aside for the work ahead.
func (c *limitCheck) bucket(b *limit.Bucket, asked int64) {
	if asked == 0 && c.part == nil && !c.need.seesPause(b) {
		return
	}
	leave, rate := c.flow.lane.leave(b), rateReasonOf(b)
	own := leave + c.flow.reserve(b, asked)
	behind := c.contested(b) && c.behindAside(b, asked)
	reserved := c.flow.lane.reserved(b)
	if !behind && !c.full && b.Gives(asked, own) && (leave == reserved || !b.TooSmall(asked, reserved)) {
		return
	}
	final, windowAt := c.final, c.windowAt
	why, readyAt := NeverGrantable, logtime.Never
	if b.TooSmall(asked, reserved) {
		own = max(own, reserved)
		c.noteTooSmall(b.Capacity() - reserved)
	} else {
		why = refusal(b, asked, leave, rate)
		if why == ReasonNone && own > leave {
			why = refusal(b, asked, own, FairShare)
		}
		if why != ReasonNone {
			readyAt = b.ReadyAt(asked, own)
		}
		if b.Windowed() && b.Shortage(asked, leave) == limit.Temporary {
			c.windowAt = max(c.windowAt, readyAt)
			behind = behind && b.Refills() // otherwise, what is set aside now will be gone by then
		}
		if behind {
			why, readyAt = firstReason(why, rate), logtime.Never // it depends on when the work ahead is served
			c.behind.Add(b)
			if b.Scope() != ScopePool { // in a POOL bucket it would reveal another tenant's cost
				own = c.leave(b, asked)
			}
		}
		c.noteLoan(b, why, asked, leave)
		if _, first := b.Holders(); why == rate {
			c.expires = min(c.expires, first)
		}
	}
	c.consult(why, bucketLimit(b, asked, own), readyAt)
	if c.full {
		last := &c.consulted[len(c.consulted)-1]
		last.Adaptive = adaptiveLimit(b, c.now)
		if why != ReasonNone && why != NeverGrantable {
			if at := b.ReadyAt(asked, leave); at > c.now && at != logtime.Never {
				last.ReadyIn = untilMillis(c.now, at)
			}
		}
	}
	if why != ReasonNone && b.AwaitsRefund(asked, leave) { // a refund may still help, so allow waiting
		c.final, c.windowAt = final, windowAt
	}
}

// behindAside reports whether a bucket has too few tokens for the request after those set aside for work ahead.
func (c *limitCheck) behindAside(b *limit.Bucket, asked int64) bool {
	if b.Scope() == ScopePool {
		return c.asides.holdBack(c.rank, b, asked, c.need.noWait)
	}
	if b.AllTenants() {
		return !c.firstOnValue(b) && c.flow.behindOnValue(&c.need, b, asked, c.now)
	}
	aside := c.sums.tokens(c.flow, &c.need, b, asked, c.now)
	return aside > 0 && c.contested(b) && b.Shortage(asked, aside) != limit.None
}

// firstOnValue reports whether the request is the first waiter in the line of an all_tenants bucket, and no ticket holds
// tokens from it.
func (c *limitCheck) firstOnValue(b *limit.Bucket) bool {
	if !c.need.single || c.need.seq == notWaiting {
		return false
	}
	line := c.pool.values.lineOf(b)
	if line == nil || line.kept(b, c.flow.lane.rank, false) > 0 {
		return false
	}
	_, first, ok := c.pool.values.firstWork(line)
	return ok && first.waiter != nil && first.seq == c.need.seq
}

// seesPause reports whether a paused or blocked bucket refuses a request although the request takes no tokens
// from it. That applies only to a rate-only request with no cost and no wait, which a client can send as a
// dry run to learn whether it must return its leased tokens.
func (n *need) seesPause(b *limit.Bucket) bool {
	return n.Slotless && n.noWait && n.Cost == 0 && n.Costs == "" && (b.Paused() || b.Shortage(0, 0) == limit.Blocked)
}

// noteTooSmall records a bucket that can never give more than most.
func (c *limitCheck) noteTooSmall(most int64) {
	if c.maxGrantable == Absent || most < c.maxGrantable {
		c.maxGrantable = most
	}
}

// noteLoan lowers c.expires to the expiry of the bucket's first token lease, if the request cannot fit until
// leased tokens are returned.
func (c *limitCheck) noteLoan(b *limit.Bucket, why Reason, asked, leave int64) {
	if why != ReasonNone && b.AwaitsLoan(asked, leave) {
		c.expires = min(c.expires, c.state.permits.firstShare(c.flow.tenant, b))
	}
}

func bucketLimit(b *limit.Bucket, asked, reserve int64) Limit {
	holders, _ := b.Holders()
	return Limit{
		Name: b.Name(), Scope: b.Scope(), Capacity: b.Capacity(), Used: b.Capacity() - b.Available() + b.Excess(), Asked: asked, Reserve: reserve,
		Holders: holders, Refundable: b.Reserved(), Money: b.Money(), AllTenants: b.AllTenants(),
	}
}

// takeBuckets checks the buckets that a part of a Take names.
func (c *limitCheck) takeBuckets() {
	for b := range c.flow.buckets(c.now).Named(c.part.scopes(), &c.need.Usage, c.part.Buckets, c.part.Key) {
		c.bucket(&b, c.takeAsks(&b))
		c.checkTakeKeyRoom(&b)
	}
}

// takeAsks returns what a part of a Take asks of a bucket, plus what earlier parts take from it.
func (c *limitCheck) takeAsks(b *limit.Bucket) int64 {
	before := c.take.before(c.flow.tenant, c.part, b)
	if c.part.Overdraw && c.part.Tokens == 0 {
		return before
	}
	return before + b.Charge()
}

func (c *limitCheck) checkTakeKeyRoom(b *limit.Bucket) {
	_, isNew := b.NewKey()
	if isNew && c.part.WhenFull == FullDeny && c.take.before(c.flow.tenant, c.part, b) == 0 && !c.pool.roomFor(c.part, b, c.take.newKeys[b.Name()]) {
		if c.pool.roomForKeys(b, c.take.newKeys[b.Name()]+1) {
			standing := c.pool.memory.check("", nil)
			c.add(Cardinality, standing.limit(restPart, b.NewKeyBytes()), logtime.Never)
		} else {
			c.noRoomForKey(b)
		}
	}
}

func (c *limitCheck) noRoomForKey(b *limit.Bucket) {
	keys, _ := b.NewKey()
	c.add(Cardinality, Limit{Name: "limits.keys", Scope: ScopePool, Capacity: c.pool.limits.Keys, Used: keys, Asked: 1}, logtime.Never)
}
