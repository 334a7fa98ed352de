package admission

import "slices"

// reclaims is the law that while an entitled tenant has demand in a lane, there are no borrowed
// grants in that lane and no grants below it, except in a lane with a min_share [I9]. Grants only use up
// capacity, so demand that is left after a log entry existed throughout its dispatch.
//
// Demand is attached waiters, and due entries that a poll in this log entry could still claim given
// its lanes, limits, node and cycle. It excludes work that the tenant's own limits hold, and work
// in a yielding or paused lane. Demand that needs a slot does not block grants that need none.
type reclaims struct{}

// leftOver is demand that a log entry did not serve.
type leftOver struct {
	tenant, lane string
	slotless     bool
}

func (reclaims) see(h *history, e Entry, results []Result) {
	if h.w < h.highest { // due entries cannot be recounted after the wall clock steps back
		return
	}
	for _, p := range h.pools.list {
		r := h.recount(p.name)
		grants := slices.DeleteFunc(slices.Clone(h.grants), func(g given) bool { return g.Pool != p.name || g.shared || g.turnless() })
		classes := h.classesOf(r.policy, grants)
		for _, d := range r.leftEntitled(e, results) {
			h.tally["entitled demand left over"]++
			for i, g := range grants {
				below := rankOf(r.policy, g.Lane) - rankOf(r.policy, d.lane)
				inItsWay := g.takesSlot() || d.slotless
				if inItsWay && (below > 0 && !hasMinShare(r.policy, g.Lane) || below == 0 && classes[i] == borrowing) {
					h.Errorf("%s was granted in %s, class %d, while %s is entitled to more in %s: %+v", g.Tenant, g.Lane, classes[i], d.tenant, d.lane, g.op)
				}
			}
		}
	}
}

func hasMinShare(p *PoolPolicy, lane string) bool {
	return slices.ContainsFunc(p.Lanes, func(l LanePolicy) bool { return l.Name == lane && l.MinShare > 0 })
}

// leftEntitled returns the demand of entitled tenants that the log entry did not serve.
func (r *recount) leftEntitled(e Entry, results []Result) (left []leftOver) {
	if r.policy.Shadow {
		return nil
	}
	for key, w := range r.h.waits {
		row := r.h.waiters.get(key)
		if w.op.Pool != r.policy.Name || !row.attached() || w.op.LockKey != "" || r.lostWait(w.op.Tenant) {
			continue
		}
		lane := row.flow.lane.name
		if r.wants(w.op.Tenant, lane, w.op.Cost, w.op.RateOnly) && r.firstOfItsOwn(key, w, lane) {
			left = append(left, leftOver{w.op.Tenant, lane, w.op.RateOnly})
		}
	}
	due, _ := r.due()
	for key := range due {
		setAside := r.pool.featureLevel.has(orderWithinTenant) && r.lostWait(key[0]) // its tokens were kept for that request during dispatch
		if !setAside && !r.onlyBehindRuns(key) && r.wants(key[0], key[1], 1, false) && r.askedFor(key, e, results) {
			left = append(left, leftOver{tenant: key[0], lane: key[1]})
		}
	}
	return left
}

// onlyBehindRuns reports whether every due entry of the tenant and lane, outside paused groups, waits for another run
// of its key.
func (r *recount) onlyBehindRuns(key [2]string) bool {
	return !slices.ContainsFunc(r.h.due.jobs.list(), func(e *dueJob) bool {
		f := e.flow()
		_, paused := r.h.due.pausedGroups.Get(pausedGroup{f.tenant, e.queue.group})
		return f.tenant.pool == r.pool && key == [2]string{f.tenant.id, f.lane.name} && e.state == jobQueued &&
			max(e.first, e.due) <= r.h.w && !paused && !r.h.due.keyRuns(f.tenant, e.key)
	})
}

// wants reports whether the tenant is entitled to a permit of that cost, and only the pool's slots
// or tokens could block it.
func (r *recount) wants(tenant, lane string, cost int64, rateOnly bool) bool {
	if !isEntitled(r.policy, r.active, tenant, lane) || r.pool.lane(lane).yielding {
		return false
	}
	t := r.pool.tenant(tenant)
	if t.competesWithItself() && slices.Contains(ownAsideReasons, t.flow(r.pool.lane(lane)).row.totals.held) {
		return false // its tokens or slots may be set aside for its earlier work, which the scheduling laws check
	}
	why := r.reasonFor(tenant, lane, cost)
	return why == ReasonNone || why == PoolCap || why == PoolRate
}

// lostWait reports whether a wait of the tenant ended without a permit. It still blocked the
// requests behind it during dispatch.
func (r *recount) lostWait(tenant string) bool {
	return slices.ContainsFunc(r.h.Ended(), func(end WaitEnd) bool {
		return end.Pool == r.policy.Name && end.Tenant == tenant && end.Result.Decision.Shed != nil
	})
}

// firstOfItsOwn reports whether the tenant has no earlier waiter in the lane.
func (r *recount) firstOfItsOwn(key WaiterKey, w *wait, lane string) bool {
	for other, o := range r.h.waits {
		if o.op.Pool == w.op.Pool && o.op.Tenant == w.op.Tenant && r.h.waiters.get(other).flow.lane.name == lane && other.compare(key) < 0 {
			return false
		}
	}
	return true
}

// askedFor reports whether a poll in the log entry could still claim a due entry of the tenant and
// lane.
func (r *recount) askedFor(key [2]string, e Entry, results []Result) bool {
	ids := map[string]bool{}
	for i, op := range e.Ops {
		op, ok := op.(*NextDue)
		if !ok || op.Pool != r.policy.Name {
			continue
		}
		res := results[i].(*NextDueResult)
		again := op.RequestID != "" && ids[op.RequestID]
		ids[op.RequestID] = true
		if !again && res.Err == nil && !res.Replayed && r.asks(key, res) && r.callReason(key, ReasonNone, res) == ReasonNone {
			return true
		}
	}
	return false
}
