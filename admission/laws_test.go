package admission

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file has the basic laws of TestHistories, and the helpers that laws use to read a policy.

// given is a permit that a log entry granted, with the operation that requested it.
type given struct {
	Permit
	op   Op
	cost int64
	key  string // of the due entry that it claims
	// free is set if a pool in shadow mode let it through.
	free bool
	// shared is set if it is part of the same batch permit as the previous grant.
	shared bool
}

// poolPolicy returns a pool's effective policy, including runtime overrides and draining lanes.
func (h *history) poolPolicy(pool string) *PoolPolicy {
	p := h.pools.byName(pool)
	if p == nil {
		return nil
	}
	var rows []TenantPolicy
	collection.Scan(h.overrides, func(r *overrideRow) bool {
		if r.pool == p {
			rows = append(rows, r.tenant)
		}
		return true
	})
	return withRows(h.effectivePolicy(p), rows)
}

// withRows returns the pool with these runtime overrides layered over its own, without the
// bucket settings that do not fit its buckets.
func withRows(p *PoolPolicy, rows []TenantPolicy) *PoolPolicy {
	q := *p
	q.Overrides = slices.DeleteFunc(slices.Clone(p.Overrides), func(o TenantPolicy) bool {
		return slices.ContainsFunc(rows, func(r TenantPolicy) bool { return r.ID == o.ID })
	})
	for _, r := range rows {
		i := slices.IndexFunc(p.Overrides, func(o TenantPolicy) bool { return o.ID == r.ID })
		if i >= 0 {
			r = layered(p, r, p.Overrides[i])
		}
		r.Buckets = maps.Clone(r.Buckets)
		for _, b := range p.Buckets {
			if o, own := r.Buckets[b.Name]; own && misfits(o, b) {
				delete(r.Buckets, b.Name)
			}
		}
		q.Overrides = append(q.Overrides, r)
	}
	return withoutPlans(&q)
}

// withoutPlans returns the pool with each tenant's plan written into its override.
func withoutPlans(p *PoolPolicy) *PoolPolicy {
	if len(p.Plans) == 0 {
		return p
	}
	q := *p
	q.Plans, q.DefaultPlan, q.Overrides = nil, "", nil
	for _, id := range tenantNames {
		own := TenantPolicy{ID: id}
		if i := slices.IndexFunc(p.Overrides, func(o TenantPolicy) bool { return o.ID == id }); i >= 0 {
			own = p.Overrides[i]
		}
		q.Overrides = append(q.Overrides, p.Settings(own))
	}
	return &q
}

// laneCapsOf returns a tenant's caps by lane: its own, else the default's.
func laneCapsOf(p *PoolPolicy, id string) map[string]int64 {
	for _, o := range p.Overrides {
		if o.ID == id && len(o.LaneMaxActive) > 0 {
			return o.LaneMaxActive
		}
	}
	return p.Defaults.LaneMaxActive
}

// laneCapReached reports whether one more permit in the lane would exceed one of the tenant's
// lane caps, given the live permits n.
func laneCapReached(p *PoolPolicy, n actives, tenant, lane string) bool {
	lanes, used := policy.Lanes(p), int64(0)
	for rank := len(lanes) - 1; rank >= 0; rank-- {
		used += n.count(p.Name, lanes[rank].Name, tenant)
		if limit := laneCapsOf(p, tenant)[lanes[rank].Name]; limit > 0 && rank <= rankOf(p, lane) && used >= limit {
			return true
		}
	}
	return false
}

// settingsOf returns a tenant's settings: its override, then the pool's defaults, then the built-in ones.
func settingsOf(p *PoolPolicy, id string) (maxActive, preferred, weight int64) {
	maxActive, weight = p.Defaults.MaxActive, cmp.Or(p.Defaults.Weight, 1)
	if p.Defaults.PreferredActive != nil {
		preferred = *p.Defaults.PreferredActive
	}
	for _, o := range p.Overrides {
		if o.ID != id {
			continue
		}
		maxActive, weight = cmp.Or(o.MaxActive, maxActive), cmp.Or(o.Weight, weight)
		if o.PreferredActive != nil {
			preferred = *o.PreferredActive
		}
	}
	return maxActive, preferred, weight
}

func rankOf(p *PoolPolicy, lane string) int {
	return slices.IndexFunc(policy.Lanes(p), func(l LanePolicy) bool { return l.Name == lane })
}

// actives are live permits that hold a slot, by pool, lane and tenant, counted
// from the rows.
type actives map[[3]string]int64

func (h *history) actives() actives {
	n := actives{}
	collection.Scan(h.permits.live, func(i permitItem) bool {
		f := i.row.flow
		if i.row.Slotless {
			return true
		}
		n[[3]string{f.tenant.pool.name, f.lane.name, f.tenant.id}]++
		return true
	})
	return n
}

// count adds up the permits that match; empty matches all.
func (n actives) count(pool, lane, tenant string) int64 {
	sum := int64(0)
	for k, v := range n {
		if k[0] == pool && (lane == "" || k[1] == lane) && (tenant == "" || k[2] == tenant) {
			sum += v
		}
	}
	return sum
}

// answers is the law that every operation has a result that is consistent in itself.
type answers struct{}

func (answers) see(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		switch r := results[i].(type) {
		case *AcquireResult:
			h.checkDecision(op.(*Acquire), r)
		case *NextDueResult:
			if n := len(r.Claims); n > op.(*NextDue).MaxItems {
				h.Errorf("%d claims for max_items %d", n, op.(*NextDue).MaxItems)
			}
			for _, c := range r.Claims {
				h.checkGranted(c.Permit)
				want(h, "claim "+c.Key+" is due", r.Replayed || h.due.claimed(h.permits.lookup(c.Permit.Token)).first <= h.w, true)
			}
		case *TakeResult:
			h.checkTake(op.(*Take), r)
		case *LeaseShareResult:
			h.checkShare(op.(*LeaseShare), r)
		case nil:
			switch op.(type) {
			case TermStart, Detach:
			default:
				h.Fatalf("no answer to %T %+v", op, op)
			}
		}
	}
}

func (h *history) checkDecision(op *Acquire, r *AcquireResult) {
	d := r.Decision
	switch {
	case r.Err != nil:
	case d.Shed != nil:
		h.checkShed(d.Shed)
	case d.Waiter != WaiterKey{}:
		want(h, "who waits has no permit", d.Permit, Permit{})
	case d.Replayed:
		want(h, "state of a replayed permit is known", d.Permit.State != 0, true)
	case d.Permit.State == PermitSpent:
		want(h, "there is nothing to give back", op.RateOnly && !op.Settle || op.ReleaseOptional || d.WouldShed != nil, true)
	default:
		h.checkGranted(d.Permit)
		want(h, "permit is the tenant's", d.Permit.Tenant, op.Tenant)
	}
}

// checkGranted checks that a permit returned as live exists.
func (h *history) checkGranted(p Permit) {
	held := h.permits.lookup(p.Token)
	row := held.permit
	if row == nil || h.permits.viewOf(held, h.t).Fence != p.Fence || p.State != PermitLive || p.ExpiresIn <= 0 {
		h.Fatalf("granted, but does not live: %+v", p)
	}
	want(h, "lane of a permit", p.Lane, row.flow.lane.name)
	want(h, "tenant of a permit", p.Tenant, row.flow.tenant.id)
}

func (h *history) checkShed(s *Shed) {
	want(h, "a refusal has a reason", s.Reason != ReasonNone, true)
	want(h, "a refusal names what blocks", len(s.Blocking) > 0, true)
	want(h, "only what can never pass names a maximum", s.MaxGrantable != Absent, s.Reason == NeverGrantable)
	for _, d := range []time.Duration{s.RetryAfter, s.PollAfter, s.EarliestExpiry} {
		want(h, "a time is absent or whole milliseconds", d == Absent || d >= 0 && d%time.Millisecond == 0, true)
	}
	want(h, "a retry is in the future", s.RetryAfter == Absent || s.RetryAfter > 0, true)
	for _, l := range s.Blocking {
		if s.RetryAfter != Absent && (l.RetryAfter == Absent || l.RetryAfter > s.RetryAfter) {
			h.Errorf("a retry after %s is told, but %s is free only after %s", s.RetryAfter, l.Name, l.RetryAfter)
		}
	}
}

// caps is the law that no permit is granted above a cap, nor while one is
// exceeded [I2]. All permits that a log entry grants are live at its end, so the
// final count is the highest.
type caps struct{}

func (caps) see(h *history, e Entry, results []Result) {
	n := h.actives()
	for _, g := range h.grants {
		if !g.takesSlot() {
			continue
		}
		p := h.poolPolicy(g.Pool)
		atMost := func(what string, active, most int64) {
			if active > most {
				h.Errorf("%s of %s: granted with %d live permits where %d may be", what, g.Pool, active, most)
			}
		}
		if maxActive, _, _ := settingsOf(p, g.Tenant); maxActive > 0 {
			atMost("max_active of "+g.Tenant, n.count(g.Pool, "", g.Tenant), maxActive)
		}
		n[[3]string{g.Pool, g.Lane, g.Tenant}]--
		if laneCapReached(p, n, g.Tenant, g.Lane) {
			h.Errorf("lane_max_active of %s: granted beyond it in %s", g.Tenant, g.Lane)
		}
		n[[3]string{g.Pool, g.Lane, g.Tenant}]++
		if p.MaxActive == 0 {
			continue
		}
		atMost("max_active", n.count(g.Pool, "", ""), p.MaxActive)
		lower := int64(0)
		for rank := len(policy.Lanes(p)) - 1; rank >= 0; rank-- {
			l := policy.Lanes(p)[rank]
			if lower += n.count(g.Pool, l.Name, ""); rank <= rankOf(p, g.Lane) && l.LeaveSlots > 0 {
				atMost("lanes from "+l.Name+" down", lower, p.MaxActive-l.LeaveSlots)
			}
		}
	}
}

// scopes is the law that a poll claims only from its lanes and tenant, within its lane
// limits, and no more than its node's part.
type scopes struct{}

func (scopes) see(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		op, ok := op.(*NextDue)
		if !ok || results[i].(*NextDueResult).Replayed {
			continue
		}
		inLane := map[string]int64{}
		batch := int32(0)
		for _, c := range results[i].(*NextDueResult).Claims {
			if c.Batch == 0 || c.Batch != batch {
				inLane[c.Permit.Lane]++
			}
			batch = c.Batch
			want(h, "claimed from a lane asked for", len(op.Lanes) == 0 || slices.Contains(op.Lanes, c.Permit.Lane), true)
			want(h, "claimed of the tenant asked for", op.Tenant == "" || op.Tenant == c.Permit.Tenant, true)
			held, most := h.onNode(op.Pool, c.Permit.Tenant, op.Node.ID), int64(0)
			for _, other := range e.Ops { // the same node may poll twice, with other parts
				if n, ok := other.(*NextDue); ok && n.Pool == op.Pool && n.Node.ID == op.Node.ID {
					most = max(most, nodePartOf(h.poolPolicy(op.Pool), n.Node, c.Permit.Tenant))
				}
			}
			if most > 0 && held > most {
				h.Errorf("node %s holds %d permits of %s, its part is %d", op.Node.ID, held, c.Permit.Tenant, most)
			}
		}
		for lane, n := range inLane {
			if most, limited := op.LaneLimits[lane]; limited && n > most {
				h.Errorf("%d permits of lane %s, the call's limit is %d", n, lane, most)
			}
		}
	}
}

// limits reports whether taken permits reach the poll's limit for the lane.
func (n *NextDue) limits(lane string, taken int64) bool {
	most, limited := n.LaneLimits[lane]
	return limited && taken >= most
}

// onNode counts a tenant's live permits of a node from the rows.
func (h *history) onNode(pool, tenant, node string) (n int64) {
	collection.Scan(h.permits.live, func(i permitItem) bool {
		if t := i.row.flow.tenant; t.pool.name == pool && t.id == tenant && i.row.node == node {
			n++
		}
		return true
	})
	return n
}

// nodePartOf returns the node's part of the tenant's max_active, rounded up, or 0 for no limit.
func nodePartOf(p *PoolPolicy, n Node, tenant string) int64 {
	maxActive, _, _ := settingsOf(p, tenant)
	if n.ID == "" || maxActive == 0 {
		return 0
	}
	part := int64(0)
	for part*n.Total < maxActive*n.Owned {
		part++
	}
	return part
}

// fences is the law that fences increase in the order of grants, and that no
// permit token is issued twice [I4].
type fences struct {
	last   int64
	tokens map[Token]bool
}

func (f *fences) see(h *history, e Entry, results []Result) {
	if f.tokens == nil {
		f.tokens = map[Token]bool{}
	}
	for _, g := range h.grants {
		if g.free && !g.lasting() {
			continue // no permit was issued
		}
		if g.Fence <= f.last {
			h.Errorf("fence %d was given after %d", g.Fence, f.last)
		}
		if f.last = g.Fence; g.lasting() && f.tokens[g.Token] {
			h.Errorf("token %v was given twice", g.Token)
		}
		f.tokens[g.Token] = true
	}
}

// floors is the law that virtual time never decreases [I7]. check verifies the rest of I7.
type floors map[*class]int64

func (f floors) see(h *history, _ Entry, _ []Result) {
	for _, p := range h.pools.list {
		for _, l := range p.lanes {
			for k := range l.classes {
				c := &l.classes[k]
				if c.Floor() < f[c] {
					h.Errorf("floor of %s/%s fell from %d to %d", p.name, l.name, f[c], c.Floor())
				}
				f[c] = c.Floor()
			}
		}
	}
}
