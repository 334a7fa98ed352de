package admission

import "slices"

// checkTrack checks what is counted for a track over its demands.
func (c *census) checkTrack(where string, tr *track) {
	p, counted := tr.lane.pool, &track{}
	c.equal(where+" is at its index", p.tracks[tr.index] == tr, true)
	var inOrder [classCount][orderedSources]int
	for _, t := range p.tenants.rows {
		d := t.demandOn(tr)
		if d.row == nil {
			continue
		}
		counted.demands++
		counted.count(&d.row.standing, 1)
		for src := range orderedSources {
			if at := d.row.seats[src].seat; at.ordered() {
				inOrder[at.class()][src]++
			}
		}
		for k, tag := range d.row.tags {
			c.equal(where+" top is the highest tag", tag >= 0 && tag <= max(tr.classes[k].top, tr.classes[k].floor), true)
		}
	}
	c.equal(where+" demands", tr.demands, counted.demands)
	c.equal(where+" held", tr.held, counted.held)
	c.equal(where+" open", tr.open, counted.open)
	for k := range tr.classes {
		for src, order := range tr.classes[k].orders {
			c.equal(where+" order", order.Len(), inOrder[k][src])
		}
		c.equal(where+" is at rest", tr.classes[k].stirred, false)
	}
}

// checkQuotas checks the indexes of keys, deadlines and protection.
func (c *census) checkQuotas(p *pool) {
	where := "pool " + p.name
	var weight, parked, costly int64
	for _, t := range p.tenants.rows {
		if t.active > 0 {
			weight += t.share.weight
		}
		for _, d := range t.demands {
			parked += d.keyWaiters
			c.equal(where+" has the track of each demand", slices.Contains(d.lane.tracks, d.track), true)
		}
	}
	c.equal(where+" weight of holders", p.holderWeight, weight)
	c.equal(where+" parked waiters", int64(p.parked.Len()), parked)
	c.equal(where+" parked waiters by tenant", int64(p.parkedByTenant.Len()), parked)
	deadlines := 0
	for _, i := range c.entries.Items() {
		e := i.row
		if e.demand().lane.pool != p {
			continue
		}
		if e.terms().costly() {
			costly++
		}
		if e.state == entryQueued && e.deadline() != 0 {
			deadlines++
			found, _ := p.entryDeadlines.Get(entryDeadline{at: e.deadline(), seq: e.seq})
			c.equal(where+" knows the deadline of "+e.key, found.entry == e, true)
		}
	}
	c.equal(where+" costly entries", p.costlyEntries, costly)
	c.equal(where+" entry deadlines", p.entryDeadlines.Len(), deadlines)
	for _, b := range p.keyed {
		c.equal(where+" checks of "+b.name, b.checks.Len(), b.rows.Len())
		for _, row := range b.rows.Items() {
			_, ok := b.checks.Get(keyCheck{row.checkAt, row.hash})
			c.equal(where+" will check each key", ok, true)
			state := row.state(b.bucketSpec)
			if b.calendar != nil { // a window keeps what was used under a higher capacity
				state.usedLimit = state.used
			}
			c.checkBucket(where+" key of "+b.name, b.bucketSpec, &state, nil)
		}
	}
}
