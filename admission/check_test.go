package admission

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slab"
)

// This file defines check, which recomputes a State's derived data, and its checks of rows, due
// entries and permits. The rest are in check_index_test.go and check_wait_test.go.

// tester is what the checks need of testing.T and rapid.T.
type tester interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// check fails if any counter or index differs from a simple recount of the rows.
func check(t tester, s *State) {
	t.Helper()
	c := &census{tester: t, State: s, active: map[*flow]int64{}, queued: map[*queue]int64{}, retries: map[*queue]int64{}, claims: map[permitKey]*dueJob{}}
	c.checkRows()
	c.checkEntries()
	c.checkPermits()
	c.checkLayers()
	c.checkQueues()
	c.checkGroups()
	c.checkFlows()
	c.checkWaiters()
	c.checkLingering()
	for _, p := range s.pools.list {
		c.checkPool(p)
		c.checkLanes(p)
		c.checkTenants(p)
		c.checkMemory(p)
		c.checkQuotas(p)
		c.checkEntryKeys(p)
		c.checkHeld(p)
		c.checkCapLines(p)
	}
	c.checkAtRest()
}

// checkPrompt fails if time-driven work was deferred. Call it only if no log entry reached a work
// budget and the wall clock has not stepped back.
func checkPrompt(t tester, s *State) {
	t.Helper()
	for _, p := range s.pools.list {
		if first, ok := p.expiries.Min(); ok && first.at <= s.lease() {
			t.Errorf("pool %s: a permit that expired at %d lives at %d", p.name, first.at, s.lease())
		}
		for _, tree := range []collection.Tree[wakeup]{p.wakeups, p.waiterWakeups} {
			if first, ok := tree.Min(); ok && first.at <= s.t {
				t.Errorf("pool %s: a flow whose tokens came at %d still waits at %d", p.name, first.at, s.t)
			}
		}
		if first, ok := p.deadlines.Min(); ok && first.at <= s.lease() {
			t.Errorf("pool %s: a wait that was over at %d goes on at %d", p.name, first.at, s.lease())
		}
		if first, ok := p.reports.Min(); ok && first.at <= s.t {
			t.Errorf("pool %s: a report that was over at %d holds at %d", p.name, first.at, s.t)
		}
		if first, ok := p.nextDueAt(); ok && first <= s.w {
			t.Errorf("pool %s: what was due at %d is not known as due, now is %d", p.name, first, s.w)
		}
	}
}

// census is one recount of a state.
type census struct {
	tester
	*State
	active  map[*flow]int64       // live permits
	queued  map[*queue]int64      // queued entries, delayed ones included
	retries map[*queue]int64      // delayed entries
	claims  map[permitKey]*dueJob // claimed entries by their permit
	// offered holds the ready queues that may be served, and paused and parked the others. turning
	// counts the routes in each flow's ring.
	offered        map[*route][]*queue
	paused, parked map[*flow][]*queue
	turning        map[*flow]int
}

// equal fails unless got and want are deeply equal.
func (c *census) equal(what string, got, want any) {
	if !deepEqual(got, want) {
		c.Helper()                                                       // here, since it costs more than the comparison
		c.Errorf("%s: %v, recounted %v", strings.Clone(what), got, want) // the copy lets callers build it on the stack
	}
}

// deepEqual is reflect.DeepEqual, but faster for the types that the checks compare most.
func deepEqual(a, b any) bool {
	switch a.(type) {
	case bool, int, int64, uint64, Instant, FlowRow, QueueRow, PermitRow, WaiterRow, LayerRow, KeyRow:
		if a == b {
			return true
		}
	}
	return reflect.DeepEqual(a, b)
}

// checkRows checks that the trees hold the current row of every tenant and flow.
func (c *census) checkRows() {
	collection.Scan(c.tenants, func(i tenantItem) bool {
		row := i.row
		c.equal("tenant "+row.id+" has its row", row.tenant.row == row && row.pool.tenants.Get(row.id) == row.tenant, true)
		c.equal("tenant "+row.id+" has a pool", c.pools.names[row.pool.name] == row.pool, true)
		return true
	})
	collection.Scan(c.fair.flows, func(i flowItem) bool {
		row := i.row
		where := "flow " + row.tenant.id + "/" + row.lane.name
		c.equal(where+" has its row", row.flow.row == row && slices.Contains(row.tenant.flows, row.flow), true)
		c.equal(where+" has a tenant", row.tenant.pool.tenants.Get(row.tenant.id) == row.tenant, true)
		c.equal(where+" has a lane", row.tenant.pool.lane(row.lane.name) == row.lane, true)
		return true
	})
	n := 0
	for _, p := range c.pools.list {
		for _, t := range p.tenants.Unordered() {
			n += len(t.flows)
		}
	}
	c.equal("flows", c.fair.flows.Len(), n)
}

// checkEntries checks that each due entry is queued, claimed or dead, and is in the matching index
// [I5].
func (c *census) checkEntries() {
	entries, dead := map[*pool]int64{}, map[*pool]int64{}
	tenants, lanes, retrying := map[*tenant]int64{}, map[*lane]int64{}, map[*lane]int{}
	categories := map[*pool]map[string]int64{}
	codes := map[tenantCode]bool{}
	queued, delayed, kinds, records := 0, 0, map[jobKind]bool{}, map[*queue]uint32{}
	for _, e := range c.due.jobs.list() {
		f := e.flow()
		where := "entry " + f.tenant.id + "/" + e.key
		c.equal(where+" is found by its name", c.due.jobs.seek(new(slab.Cursor), e.storedAs()), e.ref)
		c.equal(where+" is packed unless it is claimed", e.packed, e.state != jobClaimed)
		kinds[jobKind{f.tenant, e.category}] = true
		for _, a := range e.history() {
			codes[tenantCode{f.tenant, a.FailureCode}] = true
		}
		if e.packed {
			records[e.queue]++
		}
		c.equal(where+" has a known flow", f.row != nil && slices.Contains(f.tenant.flows, f), true)
		c.equal(where+" is dead or redriven if it is an occurrence", e.occurrence == 0 || e.state == jobDead || e.extra.redriven, true)
		c.equal(where+" is not dead if it recurs", e.recur == nil || e.state != jobDead, true)
		p := f.tenant.pool
		entries[p]++
		tenants[f.tenant]++
		lanes[f.lane]++
		if categories[p] == nil {
			categories[p] = map[string]int64{}
		}
		categories[p][e.category]++
		switch e.state {
		case jobQueued:
			c.queued[e.queue]++
			if e.delayed {
				delayed++
				c.retries[e.queue]++
			} else {
				queued++
			}
			c.checkQueued(where, e)
			if e.tried() {
				retrying[f.lane]++
				c.equal(where+" is among its lane's retries", f.lane.retrying.treeFor(e).has(e, treeKey{at: e.retryPlace()}), true)
			}
		case jobClaimed:
			c.claims[e.claim] = e
			c.equal(where+" is claimed by a live permit that names it", c.holds(e), true)
		case jobDead:
			dead[p]++
			key := treeKey{at: place{seq: e.seq}}
			c.equal("dead letter "+e.key+" expires", p.expiringDead.has(e, key), !e.stopsOrder())
			c.equal(where+" is among the dead letters", p.deadLetters.has(e, key), true)
			c.equal(where+" shares its queue", c.due.deadQueues.Get(e.queue.name()).queue == e.queue, true)
		default:
			c.Errorf("%s is in no state: %d", where, e.state)
		}
	}
	maps.DeleteFunc(codes, func(c tenantCode, _ bool) bool { return c.code == "" })
	c.equal("failure codes", c.due.jobs.codes.Len(), len(codes))
	c.equal("kinds of jobs", c.due.jobs.kinds.Len(), len(kinds))
	c.equal("rows of jobs", c.due.jobs.rows.Len(), len(c.claims))
	c.equal("queues that records name", c.due.jobs.queues.Len(), len(records))
	c.equal("settings without a record", len(records) == 0 && c.due.jobs.settings.Len() > 0, false)
	for q, n := range records {
		c.equal("records that name a queue", q.records, n)
	}
	for _, q := range c.due.deadQueues.Unordered() {
		c.equal("dead letters from a queue", q.letters, int64(max(records[q.queue], 1)))
	}
	c.equal("entries queued", c.due.queued.Len(), queued)
	c.equal("entries delayed", c.due.delayed.Len(), delayed)
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" entries", p.jobs, entries[p])
		c.equal("pool "+p.name+" dead", int64(p.deadLetters.Len()), dead[p])
		c.equal("pool "+p.name+" categories", p.categoryUse, maps.Collect(maps.All(categories[p])))
		for _, l := range p.lanes {
			c.equal("lane "+l.name+" entries", l.jobs, lanes[l])
			c.equal("lane "+l.name+" retries", l.retrying.failed.Len()+l.retrying.throttled.Len(), retrying[l])
		}
		for _, t := range p.tenants.Unordered() {
			c.equal("tenant "+t.id+" entries", t.jobs, tenants[t])
		}
	}
}

// checkQueued checks that a queued entry is in either the queued or the delayed index, not both.
func (c *census) checkQueued(where string, e *dueJob) {
	c.equal(where+" is in the queue of its names", c.due.queueOf(e.queue.name()) == e.queue, true)
	c.equal(where+" is delayed only for a retry", !e.delayed || e.due > e.first, true)
	c.equal(where+" is queued", c.due.queued.has(e, e.queue.key(e.place())), !e.delayed)
	c.equal(where+" is delayed", c.due.delayed.has(e, e.queue.key(place{e.due, e.seq})), e.delayed)
}

// checkPermits recounts the slots in use, and checks what each permit holds [I4, I5].
func (c *census) checkPermits() {
	lanes, tenants, pools := map[*lane]int64{}, map[*tenant]int64{}, map[*pool]int64{}
	claims, trackClaims, seated := map[*lane]int64{}, map[*track]int64{}, map[*flow]int64{}
	expiries, shares, tenantShares := map[*pool]int{}, map[*pool]int{}, map[*tenant]int{}
	claimed, graces, stopping := 0, map[*pool]int{}, map[*pool]int{}
	nodes := map[nodeHolding]int64{}
	fences := map[int64]bool{}
	collection.Scan(c.permits.live, func(i permitItem) bool {
		p, f := i.row, i.row.flow
		where := "permit " + p.token.String()
		c.equal(where+" is keyed by its token", i.permitKey, p.token.key())
		c.equal(where+" has a known flow", f.row != nil && slices.Contains(f.tenant.flows, f), true)
		if p.TakesTenantSlot() {
			c.active[f]++
			lanes[f.lane]++
			if p.job != "" || p.batch {
				claims[f.lane]++
				trackClaims[f.track]++
			}
			tenants[f.tenant]++
			pools[f.tenant.pool]++
		}
		if p.seated() {
			seated[f]++
		}
		expiries[f.tenant.pool]++
		if p.shareAsked > 0 {
			shares[f.tenant.pool]++
			tenantShares[f.tenant]++
			_, listed := f.tenant.pool.shares.Get(p.expiry())
			_, own := f.tenant.shares.Get(p.expiry())
			c.equal(where+" is among the shares", listed && own, true)
		}
		_, expires := f.tenant.pool.expiries.Get(p.expiry())
		c.equal(where+" will expire", expires, true)
		if end := p.holdUntil.Add(StopGrace); p.overdue {
			c.equal(where+" is overdue after its grace, without a slot", p.holdUntil != 0 && end <= c.lease() && p.Slotless && p.node == "", true)
		} else if p.holdUntil != 0 && end < p.expires {
			graces[f.tenant.pool]++
			_, listed := f.tenant.pool.graceEnds.Get(expiry{end, i.permitKey})
			c.equal(where+" will be overdue", listed, true)
		}
		if c.permits.whyStopping(p) != 0 {
			stopping[f.tenant.pool]++
		}
		c.equal(where+" has lost its slot only if it is overdue", !p.lostSlot || p.overdue, true)
		c.equal(where+" fills its lock only if it is cancelled", !p.exclusive || p.cancelled && p.lock != "", true)
		c.equal(where+" holds a slot", p.slot != nil, p.TakesTenantSlot() || p.seated())
		if p.slot != nil {
			c.equal(where+" holds a slot of its flow", f.slots[p.slot.index] == p.slot, true)
			c.equal(where+" holds it as long as it lives", p.slot.ends, p.expires)
			c.equal(where+" ends no sooner than the first", f.slots[0].ends <= p.slot.ends, true)
		}
		_, held := f.lane.slots.Get(p.expiry())
		c.equal(where+" holds a slot of its lane", held, p.TakesTenantSlot() || p.endsCall())
		if l := f.tenant.lockFor(p.lock); l != nil {
			_, held = l.permits.Get(p.expiry())
			c.equal(where+" is among its lock's", held, true)
		}
		if p.dedupeKey != "" {
			c.equal(where+" does its job", f.tenant.dedupeKeyFor(p.dedupeKey).permit, i.permitKey)
		}
		c.equal(where+" has a fence of its own", !fences[p.fence] && p.fence <= int64(c.epoch)<<fenceBits|c.grants, true)
		fences[p.fence] = true
		if p.node != "" {
			nodes[nodeHolding{pool: f.tenant.pool.num, node: p.node, tenant: f.tenant}]++
		}
		c.equal(where+" of a batch has parts", p.batch, c.permits.firstPart(p) != nil)
		if p.job != "" && !p.cancelled {
			claimed++
			c.equal(where+" holds the claim of its entry", c.claims[i.permitKey] != nil, true)
		}
		return true
	})
	claimed += c.checkParts(fences)
	for _, l := range c.checkCalls(fences, tenants) {
		lanes[l]++
		claims[l]++
		pools[l.pool]++
	}
	c.equal("claims", len(c.claims), claimed)
	c.equal("nodes", c.permits.nodes.Len(), len(nodes))
	for key, n := range nodes {
		now, _ := c.permits.nodes.Get(key)
		c.equal("permits of "+key.tenant.id+" on node "+key.node, now.held, n)
	}
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" active", p.active.Total(), pools[p])
		debt := int64(0)
		for _, t := range p.tenants.Unordered() {
			debt += t.debt()
		}
		c.equal("pool "+p.name+" debt", p.debt, debt)
		c.equal("pool "+p.name+" expiries", p.expiries.Len(), expiries[p])
		c.equal("pool "+p.name+" stopping permits", p.stopping.Len(), stopping[p])
		c.equal("pool "+p.name+" ends of grace", p.graceEnds.Len(), graces[p])
		c.equal("pool "+p.name+" shares", p.shares.Len(), shares[p])
		for _, l := range p.lanes {
			c.equal("lane "+l.name+" active", p.active.In(l.rank), lanes[l])
			var held [classCount]int64
			for _, t := range p.tenants.Unordered() {
				for k, n := range t.slotsIn(l) {
					held[k] += n
				}
			}
			c.equal("lane "+l.name+" slots by class", l.classSlots, held)
			for _, tr := range l.tracks {
				c.equal("track "+tr.name+" claims", tr.slotClaims, trackClaims[tr])
			}
			c.equal("lane "+l.name+" claims", l.claims, claims[l])
			c.equal("lane "+l.name+" slots", int64(l.slots.Len()), lanes[l])
		}
		for _, t := range p.tenants.Unordered() {
			c.equal("tenant "+t.id+" active", t.active.Total(), tenants[t])
			if c.equal("tenant "+t.id+" has shares", t.shares != nil, tenantShares[t] > 0); t.shares != nil {
				c.equal("tenant "+t.id+" shares", t.shares.Len(), tenantShares[t])
			}
			for _, f := range t.flows {
				c.equal("flow "+t.id+"/"+f.lane.name+" active", f.active, c.active[f])
				c.checkOwnSums(f)
				inLane := int64(0)
				for other := range t.flowsIn(f.lane) {
					inLane += other.active
				}
				c.equal("tenant "+t.id+" active in "+f.lane.name, t.permitSlots(f.lane), inLane)
				c.equal("flow "+t.id+"/"+f.lane.name+" slots", int64(len(f.slots)), f.active+seated[f])
			}
		}
	}
}

// holds reports whether a live permit or batch part holds the claim on e.
func (c *census) holds(e *dueJob) bool {
	ref := permitRef{permit: c.permits.get(e.claim)}
	if part := c.permits.part(e.claim); part != nil {
		ref = permitRef{c.permits.get(part.permit), part}
	}
	return ref.permit != nil && !ref.cancelled() && ref.job() == e.key && ref.occurrence() == e.occurrence && ref.permit.flow.tenant == e.flow().tenant
}

// checkParts checks that every part belongs to a batch, and counts the claims.
func (c *census) checkParts(fences map[int64]bool) (claimed int) {
	collection.Scan(c.permits.parts, func(i partItem) bool {
		part := i.row
		where := "part " + part.token.String()
		c.equal(where+" is keyed by its token", i.permitKey, part.token.key())
		p := c.permits.get(part.permit)
		c.equal(where+" is of a batch", p != nil && p.batch && p.job == "", true)
		c.equal(where+" has a fence of its own", !fences[part.fence], true)
		fences[part.fence] = true
		if !part.cancelled {
			claimed++
			c.equal(where+" holds the claim of its entry", c.claims[i.permitKey] != nil, true)
		}
		return true
	})
	return claimed
}

// checkLingering checks which flows wait for a full batch, and until when.
func (c *census) checkLingering() {
	lingering := map[*pool]int{}
	collection.Scan(c.fair.flows, func(i flowItem) bool {
		row := i.row
		if row.lingersUntil == 0 {
			return true
		}
		f := row.flow
		where := "flow " + f.tenant.id + "/" + f.lane.name
		lingering[f.tenant.pool]++
		_, ok := f.tenant.pool.lingering.Get(lingerEnd{f.row.lingersUntil, f})
		c.equal(where+" will stop waiting for a batch", ok, true)
		oldest, found := f.oldestDue()
		c.equal(where+" waits for its oldest", found && f.row.lingersUntil == oldest.Add(f.lane.batch.Linger), true)
		c.equal(where+" has no whole batch", f.due < f.lane.batch.Size, true)
		return true
	})
	for _, p := range c.pools.list {
		c.equal("pool "+p.name+" lingering", p.lingering.Len(), lingering[p])
	}
}

// checkLayers checks that every refund layer belongs to a releasable grant and an existing bucket,
// which bounds their number, and lets the buckets check their own invariants.
func (c *census) checkLayers() {
	live := map[int64]bool{}
	for _, p := range c.permits.live.Items() {
		live[p.row.fence] = true
	}
	for _, p := range c.pools.list {
		for _, shared := range p.calls.Items() {
			live[shared.fence] = true
		}
	}
	for _, e := range c.permits.ended.Items() {
		live[e.row.openFence] = true
	}
	for _, p := range c.pools.list {
		found, stored := 0, 0
		verify := func(v limit.View, scopes limit.Scopes) {
			n, err := v.Verify(scopes)
			c.equal("buckets of pool "+p.name, err, nil)
			found += n
		}
		verify(p.buckets.View(c.t), limit.AllScopes)
		for _, t := range p.tenants.Unordered() {
			verify(t.buckets(c.t), limit.TenantScope)
		}
		for l := range p.buckets.Snapshot(p.name).Layers {
			c.equal("a layer's permit is live", live[l.Fence] || (l.Tenant != 0 && !p.buckets.Has(ScopeTenant, l.Bucket)), true)
			stored++
		}
		c.equal("layers", stored, found)
		c.equal("level 1 has no layers", found == 0 || c.featureLevel >= Level2, true)
	}
}
