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

// bucket checks one bucket. The request must leave the lane's reserve and the tenant's fair-share reserve.
func (c *limitCheck) bucket(b *limit.Bucket, asked int64) {
	leave, reserve := c.flow.lane.leave(b), c.flow.reserve(b, asked)
	why, readyAt := NeverGrantable, logtime.Never
	if b.TooSmall(asked, leave) {
		if most := b.Capacity() - leave; c.maxGrantable == Absent || most < c.maxGrantable {
			c.maxGrantable = most
		}
	} else {
		if why = refusal(b, asked, leave, rateReasonOf(b)); why == ReasonNone && reserve > 0 {
			why = refusal(b, asked, leave+reserve, FairShare)
		}
		if reserved := c.reservedBy(b); reserved != ReasonNone {
			why = firstReason(why, reserved)
		} else if why != ReasonNone {
			readyAt = b.ReadyAt(asked, leave+reserve)
		}
		if why != ReasonNone && b.AwaitsLoan(asked, leave) {
			c.expires = min(c.expires, c.state.permits.firstShare(c.flow.tenant, b))
		}
	}
	if why != ReasonNone && b.Mask()&^c.pool.buckets.Selective() != 0 {
		c.commonShort++
	}
	c.consult(why, Limit{
		Name: b.Name(), Scope: b.Scope(), Capacity: b.Capacity(), Used: b.Capacity() - b.Available(), Asked: asked, Reserve: leave + reserve,
	}, readyAt)
}

// reservedBy returns why the bucket refuses a waiter ahead of this request, if it does. The request then
// has no predictable ready time.
func (c *limitCheck) reservedBy(b *limit.Bucket) (why Reason) {
	switch {
	case b.Scope() == ScopeTenant && c.ownShort != nil:
		if n, applies := b.ChargeFor(&c.ownShort.Usage); applies {
			why = refusal(b, n, 0, TenantRate)
		}
	case b.Scope() == ScopePool:
		if c.reserver != nil {
			why = lacks(*c.reserver, b)
		}
		for _, h := range c.reservers {
			if h.lacks&b.Mask() != 0 {
				why = firstReason(why, lacks(h.position, b))
			}
		}
	}
	return why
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
