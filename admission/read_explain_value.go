package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file explains what is ahead of work in the line for an all_tenants value; see fair_value.go.

// aheadOnValue returns the other work that gets the bucket's next tokens, or nil if that is the checked work itself.
func (c *limitCheck) aheadOnValue(b *limit.Bucket) *Reservation {
	v := &c.pool.values
	line := v.lineOf(b)
	_, w, ok := v.firstWork(line)
	if !ok || w.seq == c.need.keyOrder() || (w.flow().lane.rank > c.flow.lane.rank && !line.owes(w.flow().lane)) {
		held := v.firstHold(line)
		w, ok = held.keyedWork, held.until != logtime.Never && held.seq != c.need.keyOrder()
	}
	if !ok {
		return nil
	}
	u := w.usage()
	tokens, _ := b.ChargeFor(&u)
	r := c.describeAside(w.flow(), &u, bucketLimit(b, tokens, 0), b.ReadyAt(tokens, 0))
	if l := w.flow().lane; l.rank > c.flow.lane.rank && line.owes(l) {
		r.MinShare = l.minShare.percent
	}
	return r
}

// lineOnValue returns the tenants whose turns come before the checked work's, if a value's line holds it. A turn
// covers jobs and waiters alike, so all count as the checked work's kind.
func (c *limitCheck) lineOnValue() (at LineState, waits bool) {
	v, f := &c.pool.values, c.flow
	if len(v.byValue) == 0 {
		return at, false
	}
	for b := range f.buckets(c.now).Buckets(limit.KeyScope, &c.need.Usage) {
		if !b.AllTenants() || !f.behindOnValue(&c.need, &b, b.Charge(), c.now) {
			continue
		}
		line, ahead := v.lineOf(&b), int64(0)
		for _, l := range c.pool.lanes[:f.lane.rank+1] {
			if in := line.in(l); in != nil {
				ahead += v.turnsBefore(in, f)
				at.appendTurns(v, in, f)
			}
		}
		if c.need.single {
			at.Waiting = ahead
		} else {
			at.Due = ahead
		}
		return at, true
	}
	return at, false
}

// turnsBefore counts the other tenants' waiting turns in a lane that come before the flow's.
func (v *valueLines) turnsBefore(in *laneLine, f *flow) int64 {
	switch own := v.turns[turnID{in, f.tenant}]; {
	case own == nil:
		return int64(in.waiting)
	case in.lane == f.lane:
		return collection.Rank(v.waiting, own, turnLess) - collection.Rank(v.waiting, in.front(), turnLess)
	case own.waiting:
		return int64(in.waiting - 1)
	}
	return int64(in.waiting)
}

// appendTurns appends the tenants that turnsBefore counts to First, until it is full.
func (l *LineState) appendTurns(v *valueLines, in *laneLine, f *flow) {
	left := v.turnsBefore(in, f)
	collection.Ascend(v.waiting, in.front(), func(t *turn) bool {
		if left == 0 || len(l.First) == aheadShown {
			return false
		}
		if t.tenant == f.tenant {
			return true
		}
		ahead := Ahead{Tenant: t.tenant.id, Entitled: t.seats[0].flow.kind() == entitled}
		for _, seat := range t.seats {
			if seat.source == fromJobs {
				ahead.Due += int64(seat.parked)
			} else {
				ahead.Waiting += int64(seat.parked)
			}
		}
		l.First, left = append(l.First, ahead), left-1
		return true
	})
}
