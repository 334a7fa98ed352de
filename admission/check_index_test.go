package admission

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file is the part of check that verifies the indexes of flows, lanes and tenants.

// checkFlows checks each flow's ring of routes, counts and queue state.
func (c *census) checkFlows() {
	collection.Scan(c.fair.flows, func(i flowItem) bool {
		row := i.row
		f := row.flow
		where := "flow " + f.tenant.id + "/" + f.lane.name
		turn, n, due := uint64(0), 0, int64(0)
		for r := f.ring.front; r != nil; {
			c.equal(where+" has routes of its own in the ring", r.turns != nil && r.flow == f && r.next.prev == r, true)
			c.equal(where+" ring is in order of turns", r.turns.row.turn > turn, true)
			turn = r.turns.row.turn
			n++
			for _, q := range r.ready {
				due += q.counted
			}
			if r = r.next; r == f.ring.front {
				break
			}
		}
		c.equal(where+" ring", n, c.turning[f])
		c.equal(where+" due", f.due, due)
		c.checkOutOfService(where+" paused", f.pausedQueues, c.paused[f], f.pausedDue)
		c.checkOutOfService(where+" parked", f.parkedQueues, c.parked[f], f.parkedDue)
		c.equal(where+" heads", len(f.heads), c.turning[f])
		c.checkQueueState(where, f)
		return true
	})
}

// ownAsideReasons are those of a source that waits for its tenant's earlier work.
var ownAsideReasons = []Reason{TenantRate, TenantCap, LaneCap}

// checkQueueState checks that each source of a flow has the queue state that classify returns, and is in
// the matching index [I7].
func (c *census) checkQueueState(where string, f *flow) {
	for src := range sourceCount {
		own, where := f.row.sources[src], where+" source "+strconv.Itoa(int(src))
		to, wakeAt := c.fair.classify(f, src, nil)
		if wakeAt == logtime.Never {
			wakeAt = 0
		}
		// A set-aside in a tenant's own limit can begin or end without requeueing the tenant. The work behind it
		// is then checked at its turn, or by its wakeup.
		behind := func(state queueState, wakeAt Instant) bool {
			return wakeAt != 0 && slices.Contains(ownAsideReasons, state.reason())
		}
		latest := max(wakeAt, c.t.Add(reserve.RecheckAfter))
		stillPaused := false
		if behind(to, wakeAt) { // it may lack tokens, or be paused, for longer
			if why, at := f.tenant.rateReason(new(f.headUsage(src)), c.t); why == own.state.reason() {
				latest, stillPaused = max(latest, at), why == ProviderPaused && own.wakeAt == at
			}
		}
		rechecked := behind(own.state, own.wakeAt) && own.wakeAt <= latest || stillPaused ||
			src == fromJobs && wakeAt == parkNow && c.keyIsKept(f)
		if own.state == steppedAside && to.queued() {
			c.equal(where+" could step back in, and has a timer", own.wakeAt != 0, true)
		} else if wakeAt == parkNow && c.fair.ticketLost(f.headWaiter(src)) != ReasonNone {
			// Other tenants take a value's tokens without requeueing this one. Its waiter is then parked at its turn.
			c.equal(where+" has a turn or a timer", own.state.queued() || own.state == steppedAside || own.wakeAt != 0, true)
		} else if !f.tenant.competesWithItself() || !rechecked && (own.state != steppedAside && !own.state.queued() || !behind(to, wakeAt)) {
			c.equal(where+" queue state", own.state, to)
			if !hasWindows(f.tenant.pool) { // a window's end moves with the wall clock
				c.equal(where+" wakes after "+to.reason().String(), own.wakeAt, wakeAt)
			}
		}
		if own.wakeAt != 0 {
			_, ok := f.tenant.pool.wakeupsOf(src).Get(wakeup{own.wakeAt, f, src})
			c.equal(where+" waits for tokens", ok, true)
		}
		if !own.state.queued() || src >= queuedSources {
			continue
		}
		class := f.class(own.state.class())
		at, found := f.position(src), false
		at.Tag, at.Source = class.Tag(at.Source, at.Tag), src
		class.Scan(src, func(p position) bool {
			found = p == at
			return !found
		})
		c.equal(where+" is in the fair queue", found, true)
		c.equal(where+" tag is at or above the virtual time", at.Tag >= class.Floor(), true)
	}
	for src, a := range f.aside {
		if key := f.asideKey(source(src), c.t); a != nil || key.flow != nil {
			lines := f.class(key.class).aside
			i, found := lines.search(key.line)
			c.equal(where+" is listed as aside", found && a != nil && a.asideKey == key && lines[i].sources[a.index] == a, true)
			for b := range f.lane.buckets(c.t).Buckets(limit.PoolScope, new(f.headUsage(a.source))) {
				c.equal(where+" has what it stepped aside for", int64(b.Index()) == key.line.bucket && b.Gives(b.Charge(), f.lane.leave(&b)), false)
			}
		}
	}
	c.equal(where+" totals", f.row.totals, c.fair.totalsOf(f))
	if f.row.sources[fromJobs].state.queued() {
		oldest, _ := f.oldestDue()
		c.equal(where+" oldest due entry", oldest, c.firstInRing(f))
	}
	if f.row.totals.listed.flow != nil {
		_, ok := f.lane.oldest.Get(f.row.totals.listed)
		c.equal(where+" is listed as servable", ok, true)
	}
	unservedAs := notQueued
	for _, own := range f.row.sources[:queuedSources] {
		if own.state.queued() && f.tenant.active.Total() == 0 && unservedAs == notQueued {
			unservedAs = own.state
		}
	}
	c.equal(where+" is listed as unserved", f.unservedAs, unservedAs)
	if key := f.row.totals.entitled(); key.flow != nil {
		_, ok := f.lane.entitled.Get(key)
		c.equal(where+" is listed as entitled", ok, true)
	}
}

// firstInRing returns when the oldest entry of the routes in the ring came due.
func (c *census) firstInRing(f *flow) (oldest Wall) {
	oldest = 1<<63 - 1
	for r := f.ring.front; r != nil; {
		if first := r.ready[0].head.first; first < oldest {
			oldest = first
		}
		if r = r.next; r == f.ring.front {
			break
		}
	}
	return oldest
}

// checkLanes checks each lane's totals against its flows.
func (c *census) checkLanes(p *pool) {
	rates, waiterRates, reports, leases := 0, 0, 0, 0
	for rank, l := range p.lanes {
		where := "lane " + p.name + "/" + l.name
		c.equal(where+" rank", l.rank, rank)
		c.equal(where+" is of its pool", l.pool == p, true)
		c.equal(where+" reserves", len(l.leaveTokens), p.buckets.Len(ScopePool))
		counted := &lane{}
		listed, entitled := 0, 0
		for _, t := range p.tenants.Unordered() {
			for f := range t.flowsIn(l) {
				counted.depth += f.row.totals.depth
				if f.row.lease.Pins() {
					counted.pinned++
				}
				counted.kept += f.row.totals.kept
				if f.row.totals.listed.flow != nil {
					listed++
				}
				if f.row.totals.entitled().flow != nil {
					entitled++
				}
				for src := range sourceCount {
					at := f.row.sources[src]
					if at.wakeAt != 0 && p.wakeupsOf(src) == p.wakeups {
						rates++
					} else if at.wakeAt != 0 {
						waiterRates++
					}
				}
				if f.row.reportedUntil != 0 {
					reports++
				}
			}
		}
		c.equal(where+" depth", l.depth, counted.depth)
		c.equal(where+" pinned", l.pinned, counted.pinned)
		leases += int(l.pinned)
		c.equal(where+" kept", l.kept, counted.kept)
		c.equal(where+" oldest", l.oldest.Len(), listed)
		c.equal(where+" entitled", l.entitled.Len(), entitled)
		busy := slices.DeleteFunc(slices.Clone(l.tracks), func(tr *track) bool {
			return tr.queued == [classCount]int{} && tr.held == [reasonCount]heldCount{} && tr.open == [classCount]openCount{}
		})
		c.equal(where+" has its busy tracks", slices.Equal(l.busy, busy), true)
		for _, tr := range l.tracks {
			c.checkTrack(where+"/"+tr.name, tr)
			counted.depth -= tr.depth
			for k := range classCount {
				own := &tr.classes[k]
				var prev *flow
				for f := own.unserved.first; f != nil; prev, f = f, f.unserved.next {
					linked := f.track == tr && f.unservedAs == queuedAs(k) && f.unserved.prev == prev && slices.Contains(f.tenant.flows, f)
					c.equal(where+" links its unserved flows in order", linked && (prev == nil || prev.unserved.since <= f.unserved.since), true)
				}
				c.equal(where+" last unserved flow", own.unserved.last == prev, true)
				counted.positions[k] += tr.queued[k]
				c.equal(where+" positions", tr.queued[k], own.Len(fromJobs)+own.Len(fromWaiters)+own.Len(fromRateWaiters))
			}
		}
		c.equal(where+" positions", l.positions, counted.positions)
		c.equal(where+" depth that no track has", counted.depth, int64(0))
	}
	c.equal("pool "+p.name+" leases", p.leases.Len(), leases)
	c.equal("pool "+p.name+" rates", p.wakeups.Len(), rates)
	c.equal("pool "+p.name+" rates of waiters", p.waiterWakeups.Len(), waiterRates)
	c.equal("pool "+p.name+" reports", p.reports.Len(), reports)
}

// checkTenants checks a pool's totals and indexes against its tenants.
func (c *census) checkTenants(p *pool) {
	unconfigured, wanting, idle, evictable := int64(0), 0, 0, 0
	mostEntries, mostWaiting, editions := int64(0), int64(0), map[*tenantConfigs]int{}
	for id, t := range p.tenants.Unordered() {
		where := "tenant " + p.name + "/" + id
		found, ok := c.tenants.Get(tenantItem{num: t.num})
		c.equal(where+" is known", ok && found.row == t.row && t.id == id && t.pool == p, true)
		config := *p.configWithTopUps(id, t.row.periods)
		if own := t.config.own; own != nil && config.own != nil && policy.TenantsEqual(*own, *config.own) {
			config.own = own // a cleared map may be nil or empty
		}
		if t.current() || len(t.row.periods) == 0 { // the top-up of a removed bucket is not resolved again
			c.equal(where+" config", *t.config, config)
		}
		editions[p.edition(t.row.edition)]++
		named, ok := p.named.Get(t)
		c.equal(where+" is named", ok && named == t, true)
		c.equal(where+" buckets", len(t.row.account.Rows()), len(inScope(p.configsFor(id).policy.Buckets, ScopeTenant)))
		if p.configsFor(id).overrides[id] == nil && p.runtimeOverrides[id] == nil && !t.row.evictable {
			unconfigured++
		}
		wants := 0
		reports := int64(0)
		for _, f := range t.flows {
			if f.row.totals.wants {
				wants++
			}
			if f.row.reportedUntil != 0 {
				reports++
			}
		}
		c.equal(where+" reports", t.reports, reports)
		c.equal(where+" wants", t.wanting, wants)
		if wants > 0 {
			wanting++
			_, ok := p.wanting.Get(t.wantKey())
			c.equal(where+" is wanting", ok, true)
		}
		mostEntries, mostWaiting = max(mostEntries, t.jobs), max(mostWaiting, t.waiting)
		switch c.checkIdle(where, t); {
		case t.row.evictable:
			evictable++
		case t.row.idleAt != 0:
			idle++
		}
		for b := range t.buckets(c.t).All(limit.TenantScope) {
			c.equal(where+" bucket "+b.Name()+" lent", b.Lent(), c.lentOf(&b, t.shares))
		}
	}
	for _, was := range p.outgoing {
		c.equal("pool "+p.name+" counts the tenants of an outgoing edition", was.tenants == editions[was] && was.tenants > 0, true)
	}
	c.equal("pool "+p.name+" named", p.named.Len(), p.tenants.Len())
	overrides := 0
	collection.Scan(c.overrides, func(r *overrideRow) bool {
		if r.pool == p {
			overrides++
			c.equal("pool "+p.name+" runtime override of "+r.tenant.ID, p.runtimeOverrides[r.tenant.ID] == r, true)
		}
		return true
	})
	c.equal("pool "+p.name+" runtime overrides", len(p.runtimeOverrides), overrides)
	c.equal("pool "+p.name+" unconfigured tenants", p.unconfigured, unconfigured)
	c.equal("pool "+p.name+" wanting", p.wanting.Len(), wanting)
	c.equal("pool "+p.name+" idle", p.idle.Len(), idle)
	c.equal("pool "+p.name+" evictable", p.evictable.Len(), evictable)
	c.equal("pool "+p.name+" most entries of a tenant", p.mostJobs.most, mostEntries)
	c.equal("pool "+p.name+" most waiting of a tenant", p.mostWaiting.most, mostWaiting)
}

// checkIdle checks that a tenant is due for eviction if and only if nothing keeps it, and not
// before its buckets are full. An evictable tenant must be equivalent to a new one.
func (c *census) checkIdle(where string, t *tenant) {
	if !t.current() { // it is checked again when it is updated
		return
	}
	full := t.row.account.FullAt(t.config.numbers)
	kept := t.permits > 0 || t.jobs > 0 || t.waiting > 0 || t.reports > 0 || t.row.paused || t.pausedGroups > 0 || len(t.row.periods) > 0 || full == logtime.Never
	// A window that has no known end yet keeps the check from before, which forgetIdle cancels.
	stale := full == logtime.Never && t.row.account.FullLate(t.config.numbers, c.t) && !t.row.evictable
	c.equal(where+" will be forgotten", t.row.idleAt != 0 && !stale, !kept)
	if kept {
		c.equal(where+" is evictable", t.row.evictable, false)
		return
	}
	c.equal(where+" is full before it is forgotten", t.row.idleAt >= full || hasWindows(t.pool), true)
	place, index := idleKey{t.row.idleAt, t}, t.pool.idle
	if t.row.evictable {
		index = t.pool.evictable
		c.equal(where+" is unconfigured, not ahead of the virtual time, and has full buckets", t.unconfigured() && !t.keepsTurn() && full <= c.t, true)
	}
	_, ok := index.Get(place)
	c.equal(where+" is where its row says", ok, true)
}

// checkPool checks the pool's own buckets.
func (c *census) checkPool(p *pool) {
	c.equal("pool "+p.name+" is under its name", c.pools.names[p.name] == p, true)
	c.equal("pools by name", len(c.pools.names), len(c.pools.list))
	for b := range p.buckets.View(c.t).All(limit.PoolScope) {
		c.equal("bucket "+p.name+"/"+b.Name()+" lent", b.Lent(), c.lentOf(&b, p.shares))
	}
}

func hasWindows(p *pool) bool { return len(slices.Collect(p.buckets.Windows())) > 0 }

func (c *census) lentOf(b *limit.Bucket, shares collection.Tree[expiry]) (lent int64) {
	if shares == nil {
		return 0
	}
	for _, e := range shares.Items() {
		if p := c.permits.get(e.permit); p.holdsOf(b) {
			lent += p.Cost
		}
	}
	return lent
}

// checkMemory checks that released permits and request IDs are indexed, and expire oldest first.
func (c *census) checkMemory(p *pool) {
	var ended, endedQueue []uint64
	for _, i := range c.permits.ended.Items() {
		if i.row.pool == p {
			ended = append(ended, i.row.seq)
		}
	}
	slices.Sort(ended)
	for e := range p.ended.All {
		endedQueue = append(endedQueue, e.seq)
	}
	c.equal("pool "+p.name+" released permits", endedQueue, ended)
	var live int64
	requests := slices.Collect(p.seen.Snapshot().Grants)
	for _, r := range requests {
		if slices.ContainsFunc(unpackGrant(r.Result).tokens, func(t Token) bool { return c.permits.lookup(t).permit != nil }) {
			live++
		}
	}
	c.equal("pool "+p.name+" request ids", p.seen.Requests(), len(requests))
	roomAmong := func(rows int64) bool { return p.seen.Grants.Accepts("", occupancy.Limit{Rows: rows}, 0) }
	c.equal("pool "+p.name+" counts its live request ids", !roomAmong(live) && roomAmong(live+1), true)
	if !c.featureLevel.has(evictRequestIDs) {
		slices.SortFunc(requests, func(a, b idempotency.Request) int { return cmp.Compare(a.Seq, b.Seq) })
		for i, r := range requests {
			c.equal("pool "+p.name+" end of a request id", p.seen.Grants.RoomAt(len(requests)-i), r.At.Add(idempotency.Window))
		}
	}
}

// requestIDs counts the request IDs that all pools store.
func (s *State) requestIDs() (n int) {
	for _, p := range s.pools.list {
		n += len(slices.Collect(p.seen.Snapshot().Grants))
	}
	return n
}

// checkAtRest checks that no flow is dirty and no round is open between log entries.
func (c *census) checkAtRest() {
	c.equal("dirty flows", len(c.fair.dirty), 0)
	for _, p := range c.pools.list {
		for _, l := range p.sharing {
			owed, _ := l.owing()
			c.equal("what lane "+l.name+" is owed", l.minShare.owed, owed)
		}
	}
	c.equal("classes with an open round", len(c.fair.inRound), 0)
	collection.Scan(c.fair.flows, func(i flowItem) bool {
		row := i.row
		c.equal("flow "+row.tenant.id+"/"+row.lane.name+" is dirty or skipped", row.dirty || row.skipped, false)
		return true
	})
}
