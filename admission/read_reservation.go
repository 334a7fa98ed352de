package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file finds the work that an Explanation names as having tokens or a slot set aside.

// Reservation is a waiter or a job that has tokens, or a slot, set aside.
type Reservation struct {
	Tenant, Lane string
	Cost         int64
	// TokensIn is the time until the work has its tokens if nothing else takes any, or Absent if time alone does not
	// help.
	TokensIn time.Duration
	// Before reports whether the work is ahead of the subject of the query, and blocks it.
	Before bool
	// MinShare is the min_share of Lane if the work is ahead of a higher lane because its own is owed that share. Otherwise it is 0.
	MinShare int64
	// Limit, Scope and AllTenants name the bucket or the cap, and Amount is how much of it is set aside.
	Limit      string
	Scope      Scope
	AllTenants bool
	Amount     int64
}

// explain runs the check for the work at a source's position, and returns what is set aside ahead of it.
func (c *limitCheck) explain(src source) *Reservation {
	var polls []*poll
	if src == fromJobs {
		polls = append(polls, c.pool.readerPoll(c.flow, c.now))
	}
	c.findAhead(polls)
	c.run()
	return c.reservation()
}

// reservation returns the queued work that blocks the checked request by having tokens or a slot set aside. It
// looks at the tenant's own buckets first, then at the tenant's slots, then at the pool. If no set-aside blocks
// the request, it returns the first work that is saving up tokens in a POOL bucket that the request needs, or nil.
func (c *limitCheck) reservation() *Reservation {
	for _, find := range []func() *Reservation{c.ownTokensAhead, c.ownSlotAhead, c.poolAhead} {
		if r := find(); r != nil {
			r.Before = true
			if l := c.pool.lane(r.Lane); l.owed() && l.rank > c.flow.lane.rank && !r.AllTenants {
				r.MinShare = l.minShare.percent
			}
			return r
		}
	}
	return c.firstAccumulating()
}

func (c *limitCheck) ownTokensAhead() (r *Reservation) {
	for b := range c.flow.buckets(c.now).Buckets(limit.AllScopes&^limit.PoolScope, &c.need.Usage) {
		if b.Charge() == 0 || !c.behindAside(&b, b.Charge()) {
			continue
		}
		if b.AllTenants() {
			return c.aheadOnValue(&b)
		}
		c.flow.scanOwnTokens(&c.need, &b, c.now, func(h ownHead) {
			if r == nil || h.flow.lane.rank < c.pool.lane(r.Lane).rank {
				r = c.describeAside(h.flow, &h.usage, bucketLimit(&b, h.amount, 0), b.ReadyAt(h.amount, 0))
			}
		})
		return r
	}
	return nil
}

func (c *limitCheck) ownSlotAhead() (r *Reservation) {
	for _, own := range c.flow.tenantCaps() {
		if r != nil || c.need.Slotless || c.flow.capAside(&c.need, own.Rank, c.now) < own.Room(&c.flow.tenant.active) {
			continue
		}
		slot := Limit{Name: string(own.Kind), Scope: ScopeTenant, Asked: 1}
		if w, ok := c.flow.slotKeeperAhead(&c.need, own.Rank, c.now); ok {
			return c.describeAside(w.flow(), new(w.usage()), slot, logtime.Never)
		}
		for _, k := range c.flow.tenant.slotKeepers(c.now) {
			if k.holds(c.flow, &c.need, own.Rank) && (r == nil || k.flow.lane.rank < c.pool.lane(r.Lane).rank) {
				u := k.flow.headUsage(k.source)
				at, _ := k.flow.narrowTokensAt(&u, c.now)
				r = c.describeAside(k.flow, &u, slot, at)
			}
		}
	}
	return r
}

func (c *limitCheck) poolAhead() *Reservation {
	lacksSlot := !c.need.Slotless && !c.asides.slotFor(c.rank)
	for _, h := range c.asides.ahead {
		ahead := c.asides.before(h.rank)
		if h.keeps.Overlaps(c.behind) {
			return c.describeHead(&h, &ahead, h.keeps.And(c.behind))
		}
		if h.slots > 0 && lacksSlot {
			slots := Limit{Name: "max_active", Scope: ScopePool, Asked: min(h.slots, h.takersBefore(c.rank, true))}
			return c.describeAside(h.Flow, &h.usage, slots, ahead.readyAt(&h, c.now, logtime.Never))
		}
	}
	return nil
}

func (c *limitCheck) firstAccumulating() (r *Reservation) {
	var takes limit.Mask
	for b := range c.pool.buckets.View(c.now).Buckets(limit.PoolScope, &c.need.Usage) {
		if b.Charge() > 0 {
			takes.Add(&b)
		}
	}
	var ahead setAsides
	c.state.walk(c.pool, nil, &ahead, c.now, func(h head) bool {
		r = c.describeHead(&h, &ahead, h.lacks.And(h.keeps).And(takes))
		return r == nil
	})
	return r
}

// describeHead describes the tokens that are set aside for the waiter or job h. It picks the first POOL bucket
// that h uses among those in the mask, and returns nil if there is none.
func (c *limitCheck) describeHead(h *head, ahead *setAsides, in limit.Mask) *Reservation {
	for b := range c.pool.buckets.View(c.now).Buckets(limit.PoolScope, &h.usage) {
		if in.Has(&b) {
			return c.describeAside(h.Flow, &h.usage, bucketLimit(&b, b.Charge(), 0), ahead.readyAt(h, c.now, logtime.Never))
		}
	}
	return nil
}

// describeAside builds the Reservation for a waiter or job of the flow f, whose usage is u. l names the bucket or the
// cap, and l.Asked is how many tokens or slots are set aside in it. tokensAt is when the waiter or job will have its
// tokens, or Never.
func (c *limitCheck) describeAside(f *flow, u *limit.Usage, l Limit, tokensAt Instant) *Reservation {
	r := &Reservation{Tenant: f.tenant.id, Lane: f.lane.name, Cost: u.Cost, Limit: l.Name, Scope: l.Scope, AllTenants: l.AllTenants, Amount: l.Asked}
	if tokensAt > c.now {
		r.TokensIn = untilMillis(c.now, tokensAt)
	}
	return r
}
