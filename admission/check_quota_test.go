package admission

import "slices"

// checkTrack checks what is counted for a track over its demands.
func (c *census) checkTrack(where string, tr *track) {
	p, counted := tr.lane.pool, &track{}
	c.equal(where+" is at its index", p.tracks[tr.index] == tr, true)
	var inOrder [classCount][queuedSources]int
	for _, t := range p.tenants.Unordered() {
		f := t.flowOn(tr)
		if f.row == nil {
			continue
		}
		counted.flows++
		counted.count(&f.row.totals, 1)
		for src := range queuedSources {
			if at := f.row.sources[src].state; at.queued() {
				inOrder[at.class()][src]++
			}
		}
		for k, tag := range f.row.tags {
			c.equal(where+" top is the highest tag", tag >= 0 && tag <= max(tr.classes[k].Top(), tr.classes[k].Floor()), true)
		}
	}
	c.equal(where+" demands", tr.flows, counted.flows)
	c.equal(where+" held", tr.held, counted.held)
	c.equal(where+" open", tr.open, counted.open)
	for k := range tr.classes {
		queue := tr.classes[k].Queue
		for src := range queuedSources {
			c.equal(where+" order", queue.Len(src), inOrder[k][src])
		}
		c.equal(where+" is between rounds", queue.BeginRound(), true)
	}
}

// checkQuotas checks the indexes of keys, deadlines and protection.
func (c *census) checkQuotas(p *pool) {
	where := "pool " + p.name
	var weight, parked, costly int64
	for _, t := range p.tenants.Unordered() {
		if t.active > 0 {
			weight += t.config.weight
		}
		for _, f := range t.flows {
			parked += f.parked
			c.equal(where+" has the track of each demand", slices.Contains(f.lane.tracks, f.track), true)
		}
	}
	c.equal(where+" weight of holders", p.holderWeight, weight)
	c.equal(where+" parked waiters", int64(p.parked.Len()), parked)
	c.equal(where+" parked waiters by tenant", int64(p.parkedByTenant.Len()), parked)
	deadlines := 0
	for _, i := range c.due.entries.Items() {
		e := i.row
		if e.flow().lane.pool != p {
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
}
