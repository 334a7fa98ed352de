package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file explains what is ahead of work in the line for an all_tenants value; see fair_value.go.

// maxTurnsAhead bounds the tenants that lineOnValue counts.
const maxTurnsAhead = 10_000

// aheadOnValue returns the other work that gets the bucket's next tokens, or nil if that is the checked work itself.
func (c *limitCheck) aheadOnValue(b *limit.Bucket) *Reservation {
	v := &c.pool.values
	line := v.lineOf(b)
	_, w, ok := v.firstWork(line)
	if !ok || w.seq == c.need.keyOrder() || w.flow().lane.rank > c.flow.lane.rank {
		held := v.firstHold(line)
		w, ok = held.keyedWork, held.until != logtime.Never && held.seq != c.need.keyOrder()
	}
	if !ok {
		return nil
	}
	u := w.usage()
	tokens, _ := b.ChargeFor(&u)
	return c.describeAside(w.flow(), &u, bucketLimit(b, tokens, 0), b.ReadyAt(tokens, 0))
}

// lineOnValue returns the tenants whose turns come before the checked work's, if a value's line holds it.
func (c *limitCheck) lineOnValue() (at LineState, waits bool) {
	v, f := &c.pool.values, c.flow
	if len(v.byValue) == 0 {
		return at, false
	}
	for b := range f.buckets(c.now).Buckets(limit.KeyScope, &c.need.Usage) {
		if !b.AllTenants() || !f.behindOnValue(&c.need, &b, b.Charge()) {
			continue
		}
		line := v.lineOf(&b)
		for _, l := range c.pool.lanes[:f.lane.rank+1] {
			if in := line.in(l); in != nil {
				at.addTurns(v, in, f)
			}
		}
		return at, true
	}
	return at, false
}

// addTurns adds a lane's waiting turns that come before the flow's.
func (l *LineState) addTurns(v *valueLines, in *laneLine, f *flow) {
	collection.Ascend(v.waiting, &turn{turnID: turnID{in: in}}, func(t *turn) bool {
		if t.in != in || (t.tenant == f.tenant && in.lane == f.lane) || l.Due+l.Waiting >= maxTurnsAhead {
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
		l.Due, l.Waiting = l.Due+min(ahead.Due, 1), l.Waiting+min(ahead.Waiting, 1)
		if len(l.First) < aheadShown {
			l.First = append(l.First, ahead)
		}
		return true
	})
}
