package reference

import (
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
)

// naiveCall is a NextDue while it is served, and what is to be known of it after.
type naiveCall struct {
	op       *admission.NextDue
	res, got *admission.NextDueResult
	echo     bool // has the request ID of an earlier call
	pool     *naivePool
	refused  admission.Reason
	closed   bool // replayed, refused or not decided
	taken    map[*naiveDemand]int64
	inLane   map[string]int64
	batches  int32
	// numbers has the batch number of each shared call.
	numbers map[*naivePermit]int32
}

func (c *naiveCall) full() bool { return len(c.res.Claims) >= c.op.MaxItems }

// asks says whether a call is for a demand.
func (c *naiveCall) asks(d *naiveDemand) bool {
	return c.pool.lanesKnown(c.op) == nil && (len(c.op.Lanes) == 0 || slices.Contains(c.op.Lanes, d.lane)) &&
		(c.op.Tenant == "" || c.op.Tenant == d.tenant.id)
}

// runs says whether a call is for an entry's category.
func (c *naiveCall) runs(e *naiveEntry) bool {
	return len(c.op.Categories) == 0 || slices.Contains(c.op.Categories, e.spec.Category)
}

// kindsOf lists a pool's worker categories.
func kindsOf(p admission.PoolPolicy) []string {
	return strings.FieldsFunc(string(p.WorkerCategories), func(r rune) bool { return r == ',' })
}

// strandsWorkers says whether a policy removes a worker category.
func (n *naive) strandsWorkers(next admission.Policy) bool {
	return slices.ContainsFunc(next.Pools, func(is admission.PoolPolicy) bool {
		p := n.pool(is.Name)
		return p != nil && slices.ContainsFunc(kindsOf(p.policy), func(c string) bool { return !slices.Contains(kindsOf(is), c) })
	})
}

// narrowed says whether a call takes no more of a lane.
func (c *naiveCall) narrowed(lane string) bool {
	limit, ok := c.op.LaneLimits[lane]
	return ok && c.inLane[lane] >= limit
}

// capped says whether a demand has had its part of the call.
func (c *naiveCall) capped(d *naiveDemand) bool {
	limit := c.pool.policy.Lanes[c.pool.rank(d.lane)].TenantCycleLimit
	return limit > 0 && c.taken[d.tenant.demand(d.lane)] >= limit
}

func (n *naive) openCall(op *admission.NextDue) *naiveCall {
	p := n.pool(op.Pool)
	if p == nil {
		return &naiveCall{op: op, res: &admission.NextDueResult{Err: noPool(op.Pool)}, closed: true}
	}
	call := &naiveCall{op: op, res: &admission.NextDueResult{}, pool: p}
	call.taken, call.inLane = make(map[*naiveDemand]int64), make(map[string]int64)
	call.res.Err = p.lanesKnown(op)
	if call.closed = call.res.Err != nil; call.closed || op.RequestID == "" {
		return call
	}
	if r, ok := n.request(p, "", op.RequestID); ok {
		call.closed = true
		n.replayCall(call, r)
	} else if n.idsFull(p, op.Tenant, p.highest(op)) {
		call.closed, call.refused = true, admission.Cardinality
	}
	return call
}

// lanesKnown says whether the pool has the lanes and categories that a call names.
func (p *naivePool) lanesKnown(op *admission.NextDue) *admission.Error {
	fault := func(field, lane string) *admission.Error {
		return &admission.Error{
			Reason: admission.InvalidField, Field: field, Meta: []string{"pool", op.Pool, "lane", lane},
		}
	}
	for _, lane := range op.Lanes {
		if p.lane(lane) == nil {
			return fault("lanes", lane)
		}
	}
	for _, category := range op.Categories {
		if !slices.Contains(kindsOf(p.policy), category) || len(op.Lanes) > 0 && !slices.Contains(op.Lanes, p.policy.Categories[category]) {
			return &admission.Error{Reason: admission.InvalidField, Field: "categories"}
		}
	}
	for _, lane := range slices.Sorted(maps.Keys(op.LaneLimits)) {
		if p.lane(lane) == nil {
			return fault("lane_limits", lane)
		}
	}
	return nil
}

// nodeFull says whether the node that calls holds its part of what a tenant may have,
// rounded up.
func (n *naive) nodeFull(c *naiveCall, d *naiveDemand) bool {
	node, most := c.op.Node, c.pool.terms(d.tenant.id).MaxActive
	if node.ID == "" || most == 0 || c.pool.batch(d.lane).Shared {
		return false
	}
	var held int64
	for _, permit := range n.permits {
		if permit.pool == c.pool && permit.tenant == d.tenant.id && permit.node == node.ID {
			held++
		}
	}
	return held*node.Total >= most*node.Owned
}

// leftBehind is why a call itself did not take an entry of a demand.
func (n *naive) leftBehind(c *naiveCall, d *naiveDemand) (reasons []admission.Reason) {
	see := func(is bool, reason admission.Reason) {
		if is {
			reasons = append(reasons, reason)
		}
	}
	see(c.refused != admission.ReasonNone, c.refused)
	see(!c.admits(d.lane), admission.BatchOnly)
	see(n.nodeFull(c, d), admission.NodeCap)
	see(c.narrowed(d.lane), admission.CycleCap)
	see(!c.closed && c.capped(d), admission.CycleCap)
	see(!c.closed && c.full(), admission.BatchFull)
	return reasons
}

// addCall adds a call; one that is sent twice is served once.
func (n *naive) addCall(call *naiveCall) {
	call.echo = !call.closed && call.op.RequestID != "" && slices.ContainsFunc(n.calls, func(o *naiveCall) bool {
		return !o.closed && o.pool == call.pool && o.op.RequestID == call.op.RequestID
	})
	call.closed = call.closed || call.echo
	n.calls = append(n.calls, call)
}

// closeCalls remembers the calls, and answers their echoes.
func (n *naive) closeCalls() {
	for _, call := range n.calls {
		call.groupClaims()
		n.closeCall(call)
		n.checkLeft(call)
	}
	for _, call := range n.calls {
		if r, ok := n.request(call.pool, "", call.op.RequestID); ok && call.echo {
			n.replayCall(call, r)
		}
	}
}

// mayClaim reports whether a call takes a due entry, limits aside.
func (n *naive) mayClaim(call *naiveCall, e *naiveEntry) bool {
	d := call.pool.tenant(e.tenant).demand(e.lane)
	return e.comes() <= n.w && call.asks(d) && call.runs(e) && len(n.leftBehind(call, d)) == 0 && !call.pool.groupPaused(e.tenant, e.spec.Group) &&
		!n.keyRuns(call.pool, e)
}

// checkLeft faults a call that could have claimed whichever entry is first, with nothing else queued.
func (n *naive) checkLeft(call *naiveCall) {
	p := call.pool
	if call.closed || p.policy.Fairness.Protect || n.thinned || n.use(p, "").Waiting > 0 {
		return
	}
	held := func(e *naiveEntry) bool {
		all := n.limits(p, e.tenant, e.lane, wantOfEntry(e.spec), n.t)
		return !n.mayClaim(call, e) || p.batch(e.lane).Linger > 0 || len(blocking(all)) > 0 || n.withholds(p, all) || keptIfOwed(all)
	}
	if due := p.dueEntries(n.latest); len(due) > 0 && !slices.ContainsFunc(due, held) {
		n.fault("%+v left %d entries that all fit", call.op, len(due))
	}
}
