package admission

import (
	"fmt"
	"maps"
)

// checkValueLines recounts the lines for all_tenants values and the keepers from the rows of the work.
func (c *census) checkValueLines(p *pool) {
	v := &p.values
	var all []keyedWork
	for q := range c.everyQueue {
		if q.row != nil && q.route.flow.lane.pool == p {
			all = append(all, q.work())
		}
	}
	for _, at := range p.deadlines.Items() {
		if w := at.waiter; w.attached() {
			all = append(all, w.work())
		}
		c.equal("a waiter with a ticket is queued", at.waiter.row.ticket.Key == "" || at.waiter.queued, true)
	}
	type seatID struct {
		turn   *turn
		flow   *flow
		source source
	}
	seats, kept, keepers := map[seatID]lineSeat{}, map[*laneLine]map[keptIn]int64{}, map[*tenant]int{}
	parked, holds, holdsIn, claims := 0, 0, map[*laneLine]int{}, map[*turn]int{}
	for _, w := range all {
		f, ticket, key := w.flow(), w.ticket(), w.ticket().Key
		if ticket.Missed && w.parking().forKey() || ticket.Kept != "" {
			keepers[f.tenant]++
		}
		if w.parking().onValue() {
			c.equal("parked work has no ticket", key, "")
			key = w.parking().key
		} else if key == "" {
			continue
		}
		value, _ := w.keys().Get(key)
		line := v.byValue[keyID{key, value}]
		if line == nil {
			c.equal("work for "+value+" has a line", false, true)
			continue
		}
		id := seatID{v.turns[turnID{line.in(f.lane), f.tenant}], f, w.source()}
		seat := seats[id]
		seat.flow, seat.source = f, w.source()
		if ticket.Key == "" {
			seat.parked++
			parked++
		} else {
			c.equal("a source has one ticket for "+value, seat.ticket, uint64(0))
			seat.ticket = w.seq
		}
		seats[id] = seat
		if ticket.Kept != "" {
			holds++
			holdsIn[line.in(f.lane)]++
			if w.queue != nil && !ticket.Yields {
				claims[id.turn]++
			}
		}
		for bucket, n := range ticket.Kept.All() {
			of := kept[line.in(f.lane)]
			putIn(&of, keptIn{bucket, ticket.Yields}, of[keptIn{bucket, ticket.Yields}]+n)
			kept[line.in(f.lane)] = of
		}
	}
	rows, waiting, counted := len(v.turns), map[*laneLine]int{}, 0
	for _, t := range v.turns {
		waits := false
		for _, seat := range t.seats {
			c.equal("a seat of "+t.tenant.id, seat, seats[seatID{t, seat.flow, seat.source}])
			waits = waits || seat.waits()
			counted++
		}
		c.equal("a turn has work", len(t.seats) > 0, true)
		c.equal("whether a turn waits", t.waiting, waits)
		if _, listed := v.waiting.Get(t); listed {
			waiting[t.in]++
		}
		_, claiming := v.claiming.Get(t)
		c.equal("claims of a turn", t.claims, claims[t])
		c.equal("whether a turn is claiming", claiming, t.claims > 0)
		c.checkTurnRow(v, t.row())
	}
	for _, l := range v.byValue {
		rows += 1 + len(l.lanes)
		c.checkTurnRow(v, l.row())
		for _, in := range l.lanes {
			own := maps.Clone(in.kept)
			maps.DeleteFunc(own, func(_ keptIn, n int64) bool { return n == 0 })
			c.equal("kept tokens", fmt.Sprint(own), fmt.Sprint(kept[in]))
			c.equal("holds of a lane", in.holds, holdsIn[in])
			c.equal("waiting turns", in.waiting, waiting[in])
			c.checkTurnRow(v, in.row())
		}
		next := v.firstHold(l).until
		if _, w, ok := v.firstWork(l); ok {
			next = min(next, l.tokensAt(w, c.t))
		}
		c.equal(fmt.Sprintf("the timer of the line for %s, %d, is no later than %d", l.value, l.at, next), l.at <= next, true)
	}
	c.equal("seats", counted, len(seats))
	c.equal("rows of lines", v.rows.Len(), rows)
	c.equal("work in lines", v.parked.Len(), parked)
	c.equal("claiming turns", v.claiming.Len(), len(claims))
	c.equal("holds", v.holds.Len(), holds)
	c.equal("unsettled lines", len(v.changed)+len(v.emptied), 0)
	for _, t := range p.tenants.Unordered() {
		c.equal("keepers of "+t.id, t.keepers, keepers[t])
	}
}

func (c *census) checkTurnRow(v *valueLines, want TurnRow) {
	stored, _ := v.rows.Get(want)
	c.equal("a row of a line", stored, want)
}
