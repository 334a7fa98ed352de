package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the token-bucket part of a limitCheck. acquire_check.go has the rest.

// buckets checks the buckets of the given scopes.
func (c *limitCheck) buckets(scopes limit.Scopes) {
	view := c.flow.tenant.buckets(c.now)
	if part := c.part; part != nil {
		for b := range view.Named(scopes&part.scopes(), &c.need.Usage, part.Buckets, part.Key) {
			c.takeBucket(&b)
		}
		return
	}
	for b := range view.Buckets(scopes, &c.need.Usage) {
		c.bucket(&b, b.Charge())
		if c.need.seq == notWaiting && c.pool.keysFull(&b) { // limits.waiting bounds the waiters instead
			c.noRoomForKey(&b)
		}
	}
}

// leave returns the tokens that the need must leave in a bucket when it takes n.
func (c *limitCheck) leave(b *limit.Bucket, n int64) int64 {
	switch {
	case b.Scope() == ScopePool:
		return c.asides.leave(c.rank, b, n, c.need.noWait)
	case !c.contested(b):
		return 0
	}
	return c.flow.ownAside(&c.need, b, c.now)
}

// contested reports whether anything may be set aside in a bucket. A Take's keys belong to no tenant.
func (c *limitCheck) contested(b *limit.Bucket) bool {
	if b.Scope() == ScopePool {
		return c.asides.buckets.Has(b)
	}
	return c.flow.tenant.entries+c.flow.tenant.waiting > 0 && (c.part == nil || b.Scope() != ScopeKey)
}

// bucket checks one bucket. The request must leave the lane's reserve, the tenant's fair-share reserve, and
// what is set aside for the work ahead.
func (c *limitCheck) bucket(b *limit.Bucket, asked int64) {
	if !c.pool.featureLevel.has(setAside) {
		c.legacyBucket(b, asked)
		return
	}
	if asked == 0 && c.part == nil && !c.need.seesPause(b) {
		return
	}
	leave, rate := c.flow.lane.leave(b), rateReasonOf(b)
	own := leave + c.flow.reserve(b, asked)
	final, windowAt := c.final, c.windowAt
	why, readyAt := NeverGrantable, logtime.Never
	if b.TooSmall(asked, leave) {
		c.noteTooSmall(b.Capacity() - leave)
	} else {
		if why = refusal(b, asked, leave, rate); why == ReasonNone && own > leave {
			why = refusal(b, asked, own, FairShare)
		}
		if why != ReasonNone {
			readyAt = b.ReadyAt(asked, own)
		}
		if b.Windowed() && b.Shortage(asked, leave) == limit.Temporary {
			c.windowAt = max(c.windowAt, readyAt) // whatever is set aside now will be gone by then
		} else if c.contested(b) && c.behindAside(b, asked, own) {
			why, readyAt = firstReason(why, rate), logtime.Never // it depends on when the work ahead is served
			c.behind.Add(b)
			if b.Scope() != ScopePool { // in the pool it would show another tenant's cost
				own = c.leave(b, asked)
			}
		}
		c.noteLoan(b, why, asked, leave)
	}
	c.consult(why, bucketLimit(b, asked, own), readyAt)
	if why != ReasonNone && b.AwaitsRefund(asked, leave) { // so this bucket ends no wait
		c.final, c.windowAt = final, windowAt
	}
}

// behindAside reports whether more than own is set aside in a bucket, and it has too little above that.
func (c *limitCheck) behindAside(b *limit.Bucket, asked, own int64) bool {
	all := c.leave(b, asked)
	return all > own && b.Shortage(asked, all) != limit.None
}

// seesPause reports whether a paused or blocked bucket refuses the need although it takes nothing of it. A
// rate-only dry run for nothing at all is how sidecars ask whether they must return their token shares.
func (n *need) seesPause(b *limit.Bucket) bool {
	return n.rateOnly && n.noWait && n.Cost == 0 && n.Costs == "" && (b.Paused() || b.Shortage(0, 0) == limit.Blocked)
}

// noteTooSmall records a bucket that can never give more than most.
func (c *limitCheck) noteTooSmall(most int64) {
	if c.maxGrantable == Absent || most < c.maxGrantable {
		c.maxGrantable = most
	}
}

// noteLoan records when a token share ends, if a bucket refuses the request until then.
func (c *limitCheck) noteLoan(b *limit.Bucket, why Reason, asked, leave int64) {
	if why != ReasonNone && b.AwaitsLoan(asked, leave) {
		c.expires = min(c.expires, c.state.permits.firstShare(c.flow.tenant, b))
	}
}

func bucketLimit(b *limit.Bucket, asked, reserve int64) Limit {
	return Limit{
		Name: b.Name(), Scope: b.Scope(), Capacity: b.Capacity(), Used: b.Capacity() - b.Available(), Asked: asked, Reserve: reserve, Refundable: b.Reserved(),
	}
}

// takeBucket checks a bucket for one part of a Take, on top of what earlier parts take.
func (c *limitCheck) takeBucket(b *limit.Bucket) {
	asked, before := b.Charge(), c.take.before(c.flow.tenant, c.part, b)
	if c.part.Overdraw && c.part.Tokens == 0 {
		asked = 0
	}
	c.bucket(b, asked+before)
	_, isNew := b.NewKey()
	if isNew && c.part.WhenFull == FullDeny && before == 0 && !c.pool.roomFor(c.part, b, c.take.newKeys[b.Name()]) {
		c.noRoomForKey(b)
	}
}

func (c *limitCheck) noRoomForKey(b *limit.Bucket) {
	keys, _ := b.NewKey()
	c.add(Cardinality, Limit{Name: "limits.keys", Scope: ScopePool, Capacity: c.pool.limits.Keys, Used: keys, Asked: 1}, logtime.Never)
}
