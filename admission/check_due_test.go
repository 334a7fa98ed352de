package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slab"
)

// This file is the part of check that verifies the indexes of due queues, routes and groups.

// checkQueues checks that each due queue is either ready, with a row, or in its lane's dormant
// index.
func (c *census) checkQueues() {
	c.offered, c.paused, c.parked = map[*route][]*queue{}, map[*flow][]*queue{}, map[*flow][]*queue{}
	dormant, counting := map[*lane]int{}, map[*lane]int{}
	ready, queues := 0, map[*route]int{}
	for q := range c.everyQueue {
		f := q.route.flow
		where := "queue " + f.tenant.id + "/" + f.lane.name + "/" + q.route.name + "/" + q.group
		c.equal(where+" is of a known route", c.due.routes.Get(routeKey{f, q.route.name}) == q.route, true)
		c.equal(where+" queued", q.queued, c.queued[q])
		c.equal(where+" retries", q.retries, c.retries[q])
		c.equal(where+" is needed", q.queued > 0, true)
		_, paused := c.due.pausedGroups.Get(pausedGroup{f.tenant, q.group})
		c.equal(where+" is in a paused group", q.inPausedGroup(), paused)
		c.equal(where+" is paused by a group", q.paused() && q.owner == nil, false)
		queues[q.route]++
		queued, anyQueued := c.due.queued.firstFrom(slab.Cursor{}, q.start())
		if q.row == nil {
			dormant[f.lane]++
			c.equal(where+" timer", q.timer, c.soonest(q, queued, anyQueued))
			_, ok := f.lane.dormant.Get(q.timer)
			c.equal(where+" is dormant", ok, true)
			c.equal(where+" has no due entry counted", q.counted, int64(0))
			continue
		}
		ready++
		found, ok := c.due.dueQueues.Get(q.row.item())
		c.equal(where+" has its row", ok && found.row == q.row, true)
		c.checkReady(where, q, queued, anyQueued)
		if q.timer.queue != nil {
			counting[f.lane]++
		}
		c.equal(where+" knows its first entry", q.first.export(), c.due.jobs.job(queued.ref).export())
		switch {
		case q.paused():
			c.equal(where+" is parked while it is paused", q.row.parking.parked(), false)
			c.paused[f] = append(c.paused[f], q)
		case q.parked():
			c.checkParked(where, f, q.row.parking)
			c.parked[f] = append(c.parked[f], q)
		default:
			c.offered[q.route] = append(c.offered[q.route], q)
		}
	}
	c.equal("ready queues", c.due.dueQueues.Len(), ready)
	c.checkRoutes(queues)
	for _, p := range c.pools.list {
		for _, l := range p.lanes {
			c.equal("lane "+p.name+"/"+l.name+" dormant", l.dormant.Len(), dormant[l])
			c.equal("lane "+p.name+"/"+l.name+" queues being counted", l.counting.Len(), counting[l])
		}
	}
}

// everyQueue yields the ungrouped queues, then the grouped ones, and checks the key of each.
func (c *census) everyQueue(yield func(*queue) bool) {
	for key, r := range c.due.routes.Unordered() {
		if r.plain == nil {
			continue
		}
		c.equal("route "+key.name+" knows its own", r.plain.route == r && r.plain.group == "", true)
		if !yield(r.plain) {
			return
		}
	}
	for key, q := range c.due.otherQueues.Unordered() {
		c.equal("queue "+key.route+"/"+key.group+" is keyed by its names", key, q.name())
		if !yield(q) {
			return
		}
	}
}

// checkRoutes checks that a route's head is that of its earliest servable queue, and that exactly
// one of those queues stores the route's turn.
func (c *census) checkRoutes(queues map[*route]int) {
	c.turning = map[*flow]int{}
	for key, r := range c.due.routes.Unordered() {
		where := "route " + r.flow.tenant.id + "/" + r.flow.lane.name + "/" + r.name
		c.equal(where+" is keyed by its names", key, routeKey{r.flow, r.name})
		c.equal(where+" queues", r.queues, queues[r])
		c.equal(where+" is needed", r.queues > 0, true)
		offered := c.offered[r]
		c.equal(where+" ready queues", len(r.ready), len(offered))
		c.equal(where+" is in a ring", r.next != nil, len(offered) > 0)
		if len(offered) == 0 {
			c.equal(where+" has no head and no turn", r.head == place{} && r.turns == nil, true)
			continue
		}
		c.turning[r.flow]++
		first := slices.MinFunc(offered, func(a, b *queue) int { return a.head.compare(b.head) })
		c.equal(where+" serves the first", r.ready[0] == first, true)
		c.equal(where+" is headed by", r.head, first.head)
		c.equal(where+" is in heads", r.flow.heads[r.top] == r, true)
		c.equal(where+" is no older than the first of heads", r.head.compare(r.flow.heads[0].head) >= 0, true)
		for _, q := range offered {
			c.equal(where+" has its ready queues in place", r.ready[q.at] == q, true)
			c.equal(where+" has one turn", q.row.turn != 0, q == r.turns)
		}
	}
}

// checkOutOfService checks a flow's heap of paused or parked queues, and their count of due entries.
func (c *census) checkOutOfService(where string, heap, queues []*queue, due int64) {
	c.equal(where+" queues", len(heap), len(queues))
	for _, q := range queues {
		c.equal(where+" queue has no turn", q.row.turn, uint64(0))
		c.equal(where+" queue is in its place", heap[q.at] == q, true)
		c.equal(where+" queue is no older than the first", q.head.compare(heap[0].head) >= 0, true)
		due -= q.counted
	}
	c.equal(where+" due entries that no queue has", due, int64(0))
}

// checkParked checks that work which is parked on a bucket is indexed, and that the bucket is still too low.
func (c *census) checkParked(where string, f *flow, at parking) {
	if at.Bucket == "" {
		return
	}
	t, key := f.tenant, at.keyOf(f, nil, nil)
	_, ok := t.pool.parkedByNeed.Get(key)
	c.equal(where+" is indexed by its need", ok, true)
	for b := range t.buckets(c.t).All(limit.PoolScope | limit.TenantScope) {
		if b.Name() == at.Bucket && !b.Windowed() { // a window can end before the log says so
			c.equal(where+" does not fit", b.Available() < at.Need, true)
		}
	}
}

// soonest returns the timer that q should have: the earliest of first (if ok) and its delayed
// entries.
func (c *census) soonest(q *queue, first treeItem, ok bool) queueDue {
	at := queueDue{}
	if ok {
		at = queueDue{first.at, q}
	}
	for ref := range c.due.delayed.From(slab.Cursor{}) {
		if d := c.due.delayed.keyOf(ref); d.queue == q.handle && (at.queue == nil || d.at.compare(at.at) < 0) {
			at = queueDue{d.at, q}
		}
	}
	return at
}

func (c *census) checkReady(where string, q *queue, queued treeItem, anyQueued bool) {
	counted := int64(0)
	next, anyNext := treeItem{}, false
	for ref := range c.due.queued.From(slab.Cursor{}) {
		if s := c.due.queued.keyOf(ref); s.queue == q.handle {
			if s.at.compare(q.row.countedTo) <= 0 {
				counted++
			} else if !anyNext {
				next, anyNext = treeItem{s.at, ref}, true
			}
		}
	}
	c.equal(where+" due", q.counted, counted)
	c.equal(where+" next timer", q.timer, c.soonest(q, next, anyNext))
	if q.timer.queue != nil {
		_, ok := q.route.flow.lane.counting.Get(q.timer)
		c.equal(where+" is being counted", ok, true)
	}
	c.equal(where+" has a head", anyQueued, true)
	c.equal(where+" is headed by", q.head, queued.at)
}

// checkGroups checks the index of each group's queues, and the counts of paused groups.
func (c *census) checkGroups() {
	counted, ready, lagging := map[*group]group{}, map[*group]int{}, 0
	for q := range c.everyQueue {
		g := q.owner
		c.equal("a queue knows its group "+q.group, g == c.due.grouped.Get(groupKey{q.route.flow.tenant, q.group}) && (g == nil) == (q.group == ""), true)
		if g == nil {
			continue
		}
		counted[g] = group{queues: counted[g].queues + 1, queued: counted[g].queued + q.queued}
		if q.row != nil {
			ready[g]++
			heap := *g.ready(q.paused())
			c.equal("group "+q.group+" has its queue in place", (*queue)(heap[q.sibling]) == q && q.head.compare(heap[0].head) >= 0, true)
		}
	}
	c.equal("groups", c.due.grouped.Len(), len(counted))
	for key, g := range c.due.grouped.Unordered() {
		c.equal("group "+key.name+" queues and jobs", [2]int64{g.queues, g.queued}, [2]int64{counted[g].queues, counted[g].queued})
		c.equal("group "+key.name+" ready queues", len(g.active)+len(g.stopped), ready[g])
		_, listed := c.due.laggingGroups.Get(pausedGroup(key))
		c.equal("group "+key.name+" is listed as lagging", listed, len(g.lagging()) > 0)
		if listed {
			lagging++
		}
	}
	c.equal("lagging groups", c.due.laggingGroups.Len(), lagging)
	c.checkGroupProgress()
	tenants, pools := map[*tenant]int{}, map[*pool]int64{}
	collection.Scan(c.due.pausedGroups, func(g pausedGroup) bool {
		tenants[g.tenant]++
		pools[g.tenant.pool]++
		c.equal("paused group "+g.name+" is of a known tenant", g.tenant.pool.tenants.Get(g.tenant.id) == g.tenant, true)
		return true
	})
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" paused groups", p.pausedGroups.Total(), pools[p])
		for _, t := range p.tenants.Unordered() {
			c.equal("tenant "+t.id+" paused groups", t.pausedGroups, tenants[t])
			c.equal("tenant "+t.id+" paused groups in the pool's count", p.pausedGroups.Held(t.id), int64(tenants[t]))
		}
	}
}

// checkGroupProgress recounts each group's jobs by state.
func (c *census) checkGroupProgress() {
	counted := map[groupKey]GroupProgress{}
	for _, e := range c.due.jobs.list() {
		key := groupKey{e.flow().tenant, e.queue.group}
		if key.name == "" {
			continue
		}
		g := counted[key]
		switch e.state {
		case jobQueued:
			g.Queued++
		case jobClaimed:
			g.Running++
		case jobDead:
			g.Dead++
		}
		counted[key] = g
	}
	c.equal("groups with jobs", c.due.groupTallies.Len(), len(counted))
	for key, want := range counted {
		want.Name = key.name
		_, want.Paused = c.due.pausedGroups.Get(pausedGroup(key))
		c.equal("group "+key.name+" progress", c.due.progress(key.tenant, key.name), want)
	}
}
