package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file is the part of check that verifies waiters, locks, dedupe keys, tracks and quotas.

// checkWaiters checks the indexes of waiters. An attached waiter is in its flow's queue, waiting
// for its lock or parked; a detached one is none of these.
func (c *census) checkWaiters() {
	type count struct{ queued, locked, parked int64 }
	flows, pools, tenants, lanes := map[*flow]*count{}, map[*pool]int64{}, map[*tenant]int64{}, map[*lane]int64{}
	locks, ids, queued := map[*lock]int64{}, 0, 0
	jobs, keys := map[*dedupeKey]int{}, map[*pool]int{}
	collection.Scan(c.waiters.rows, func(row *waiterRow) bool {
		w := row.waiter
		f := w.flow
		where := "waiter of " + f.tenant.id + "/" + f.lane.name
		c.equal(where+" has its row", w.row == row, true)
		c.equal(where+" has a known flow", f.row != nil && slices.Contains(f.tenant.flows, f), true)
		if flows[f] == nil {
			flows[f] = &count{}
		}
		pools[f.tenant.pool]++
		tenants[f.tenant]++
		lanes[f.lane]++
		_, ok := f.tenant.pool.deadlines.Get(deadline{w.ends(), w})
		c.equal(where+" has a deadline", ok, true)
		if w.requestID != "" {
			ids++
			c.equal(where+" is found by its id", c.waiters.byID.Get(requestKey{f.tenant.pool.num, f.tenant.id, w.requestID}) == w, true)
		}
		if w.dedupe != nil {
			jobs[w.dedupe]++
			c.equal(where+" is among its job's", slices.Contains(w.dedupe.waiters, w), true)
		}
		at, inQueue := c.waiters.queues.Get(w.queueKey())
		c.equal(where+" is queued", inQueue && at.waiter == w, w.queued)
		if w.queued {
			queued++
			flows[f].queued++
			c.equal(where+" that is queued has a caller attached", w.attached(), true)
		}
		_, parked := f.tenant.pool.parked.Get(deadline{row.parking.until, w})
		if c.equal(where+" is parked while a caller is attached", parked, row.parked() && w.attached()); parked {
			flows[f].parked++
			c.checkParked(where, f, row.parking)
		}
		for key, value := range w.Keys.All() {
			_, indexed := f.tenant.pool.keyWaiters.Get(keyWaiter{tenantKey{f.tenant, keyID{key, value}}, f.num, w.source(), w.seq, w})
			if c.equal(where+" is indexed by key", indexed, w.queued || parked && row.parking.Bucket == "" && !row.parking.onValue() && row.parking.reason() != LockBusy); indexed {
				keys[f.tenant.pool]++
			}
		}
		if w.lock == nil {
			c.equal(where+" without a lock is queued while a caller is attached", w.queued, w.attached() && !parked)
			return true
		}
		locks[w.lock]++
		_, open := w.lock.admitted.Get(w)
		_, held := w.lock.blocked.Get(w)
		c.equal(where+" has its lock", f.tenant.pool.locks.Get(w.lock.name) == w.lock, true)
		c.equal(where+" is let in by its lock if it is queued", open, w.queued)
		c.equal(where+" waits for its lock if it is not", held, w.attached() && !w.queued && !parked)
		c.equal(where+" has its lane's rank at its lock", !open && !held || w.lockRank == f.lockRank(), true)
		if held {
			flows[f].locked++
		}
		return true
	})
	c.equal("waiters by id", c.waiters.byID.Len(), ids)
	c.equal("queues", c.waiters.queues.Len(), queued)
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" waiting", p.waiting, pools[p])
		c.equal("pool "+p.name+" deadlines", int64(p.deadlines.Len()), pools[p])
		c.equal("pool "+p.name+" waiters by key", p.keyWaiters.Len(), keys[p])
		c.equal("pool "+p.name+" unchecked charges", len(p.charged), 0)
		if p.waiterCosts != nil {
			c.equal("pool "+p.name+" waiter costs", int64(p.waiterCosts.Len()), 2*pools[p]*int64(len(p.oneShotMeters)))
		}
		for _, l := range p.lanes {
			c.equal("lane "+l.name+" waiters", l.waiters, lanes[l])
		}
		for _, t := range p.tenants.Unordered() {
			c.equal("tenant "+t.id+" waiting", t.waiting, tenants[t])
			for _, f := range t.flows {
				want := flows[f]
				if want == nil {
					want = &count{}
				}
				c.equal("flow "+t.id+" queued", f.queued[0]+f.queued[1], want.queued)
				c.equal("flow "+t.id+" waits for locks", f.locked, want.locked)
				c.equal("flow "+t.id+" waits for keys", f.parked, want.parked)
				c.checkHeads(f)
			}
		}
		c.checkKeys(p, locks, jobs)
	}
}

// checkHeads checks the first waiter that a flow caches for each of its queues.
func (c *census) checkHeads(f *flow) {
	for src := fromWaiters; src <= fromRateWaiters; src++ {
		var first *waiter
		collection.Ascend(c.waiters.queues, waiterQueueKey{flow: f.num, source: src}, func(q waiterQueueKey) bool {
			if q.flow == f.num && q.source == src {
				first = q.waiter
			}
			return false
		})
		c.equal("a flow knows its first waiter", f.headWaiter(src) == first, true)
	}
}

// checkKeys checks locks and dedupe keys against the permits that hold them [I4].
func (c *census) checkKeys(p *pool, waiting map[*lock]int64, jobs map[*dedupeKey]int) {
	held, exclusive, live := map[lockName]int64{}, map[lockName]int64{}, map[dedupeName]int64{}
	collection.Scan(c.permits.live, func(i permitItem) bool {
		if t := i.row.flow.tenant; t.pool == p {
			if i.row.lock != "" {
				held[lockName{t, i.row.lock}]++
			}
			if i.row.exclusive {
				exclusive[lockName{t, i.row.lock}]++
			}
			if i.row.dedupeKey != "" {
				live[dedupeName{t.id, i.row.dedupeKey}]++
			}
		}
		return true
	})
	for name, l := range p.locks.Unordered() {
		where := "lock " + name.tenant.id + "/" + name.key
		c.equal(where+" is under its name", l.name, name)
		c.equal(where+" holders", l.active, held[name])
		c.equal(where+" exclusive holders", l.exclusive, exclusive[name])
		c.equal(where+" permits", int64(l.permits.Len()), held[name])
		c.equal(where+" waiters", l.waiters, waiting[l])
		c.equal(where+" is needed", l.active > 0 || l.waiters > 0, true)
		room := max(p.lockMax-l.taken(), 0)
		c.equal(where+" lets in as many as have room", int64(l.admitted.Len()), min(room, int64(l.admitted.Len()+l.blocked.Len())))
		last, some := l.admitted.Max()
		first, others := l.blocked.Min()
		c.equal(where+" lets in the first", !some || !others || lockLess(last, first), true)
		delete(held, name)
	}
	c.equal("locks of permits that are not known", len(held), 0)
	done := 0
	for name, j := range p.dedupeKeys.Unordered() {
		where := "job " + name.tenant + "/" + name.key
		c.equal(where+" is live", j.live, live[name] > 0)
		c.equal(where+" is live once", live[name] <= 1, true)
		c.equal(where+" waiters", len(j.waiters), jobs[j])
		c.equal(where+" is needed", j.live || j.done != nil || len(j.waiters) > 0, true)
		if j.done != nil {
			done++
		}
		delete(live, name)
	}
	c.equal("jobs of permits that are not known", len(live), 0)
	c.equal("pool "+p.name+" jobs done", p.dones.Len(), done)
}

// checkTrack checks a track's totals against its flows.
func (c *census) checkTrack(where string, tr *track) {
	p, counted := tr.lane.pool, &track{lane: &lane{}}
	c.equal(where+" is at its index", p.tracks[tr.index] == tr, true)
	var inOrder [classCount][queuedSources]int
	for _, t := range p.tenants.Unordered() {
		f := t.flowOn(tr)
		if f.row == nil {
			continue
		}
		counted.flows++
		counted.count(&f.row.totals, 1)
		if f.row.sources[fromJobs].state.queued() {
			counted.dueDepth += f.due
		}
		for src := range queuedSources {
			if at := f.row.sources[src].state; at.queued() {
				inOrder[at.class()][src]++
			}
		}
		for k, tag := range f.row.tags {
			c.equal(where+" top is the highest tag", tag >= 0 && tag <= max(tr.classes[k].Top(), tr.classes[k].Floor()), true)
		}
	}
	c.equal(where+" flows", tr.flows, counted.flows)
	c.equal(where+" due depth", tr.dueDepth, counted.dueDepth)
	c.equal(where+" held", tr.held, counted.held)
	c.equal(where+" open", tr.open, counted.open)
	for k := range tr.classes {
		queue := tr.classes[k].Queue
		for src := range queuedSources {
			c.equal(where+" fair queue length", queue.Len(src), inOrder[k][src])
		}
		c.equal(where+" is between rounds", queue.BeginRound(), true)
	}
}

// checkQuotas checks the indexes of keys, deadlines and protection.
func (c *census) checkQuotas(p *pool) {
	where := "pool " + p.name
	var weight, parked, costly int64
	for _, t := range p.tenants.Unordered() {
		if t.active.Total() > 0 && p.protectsSlots() {
			weight += t.config.weight
		}
		for _, f := range t.flows {
			parked += f.parked
			c.equal(where+" has the track of each flow", slices.Contains(f.lane.tracks, f.track), true)
		}
	}
	c.equal(where+" weight of holders", p.holderWeight, weight)
	for _, l := range p.lanes {
		var counted [classCount]holders
		for _, t := range p.tenants.Unordered() {
			for k, n := range t.slotsIn(l) {
				if h, w := counted[k], t.config.weight; n > 0 && p.protectsSlots() {
					counted[k] = holders{h.tenants + 1, h.slots + n, h.weight + w, h.squares + n*n*squareUnit/w}
				}
			}
		}
		c.equal(where+" holders of lane "+l.name, l.holders, counted)
	}
	c.equal(where+" parked waiters", int64(p.parked.Len()), parked)
	c.checkWaking(p)
	deadlines, oversized := 0, 0
	for _, e := range c.due.jobs.list() {
		if e.flow().lane.pool != p {
			continue
		}
		if e.terms().costly() {
			costly++
		}
		if e.state == jobQueued && c.due.oversized(e) {
			oversized++
		}
		if e.state == jobQueued && e.deadline() != 0 {
			deadlines++
			c.equal(where+" knows the deadline of "+e.key, p.jobDeadlines.has(e, treeKey{at: place{e.deadline(), e.seq}}), true)
		}
	}
	c.equal(where+" costly entries", p.costlyJobs, costly)
	c.equal(where+" oversized entries", p.oversized.Len(), oversized)
	c.equal(where+" entry deadlines", p.jobDeadlines.Len(), deadlines)
}
