package reference

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveAsk is an Acquire whose turn has not come.
type naiveAsk struct {
	op   *admission.Acquire
	res  *admission.AcquireResult
	d    *naiveDemand
	seq  uint64
	over bool
}

// naiveCall is a NextDue while it is served, and what is to be known of it after.
type naiveCall struct {
	op      *admission.NextDue
	res     *admission.NextDueResult
	pool    *naivePool
	refused admission.Reason
	closed  bool // replayed, refused or not decided
	taken   map[*naiveDemand]int64
	inLane  map[string]int64
	batches int32
}

func (c *naiveCall) full() bool { return len(c.res.Claims) >= c.op.MaxItems }

// asks says whether a call is for a demand.
func (c *naiveCall) asks(d *naiveDemand) bool {
	return c.pool.lanesKnown(c.op) == nil && (len(c.op.Lanes) == 0 || slices.Contains(c.op.Lanes, d.lane)) &&
		(c.op.Tenant == "" || c.op.Tenant == d.tenant.id)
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

// naiveContest is what is asked of one pool in an entry.
type naiveContest struct {
	pool  *naivePool
	asks  []*naiveAsk
	calls []*naiveCall
	// echoes have the request id of a call before them.
	echoes []*naiveCall
	// skipped has the first leased entries of each order that have had their part of a call, by lane and class.
	skipped []naiveFirst
	// callsDone says that a waiter is next, which is served only when those entries are back.
	callsDone bool
}

// dispatch answers all that an entry asks for, pool by pool in the order of the
// entry.
func (n *naive) dispatch(ops []admission.Op, results []admission.Result) {
	for _, p := range n.pools {
		n.seat(p)
	}
	var contests []*naiveContest
	in := func(p *naivePool) *naiveContest {
		for _, c := range contests {
			if c.pool == p {
				return c
			}
		}
		contests = append(contests, &naiveContest{pool: p})
		return contests[len(contests)-1]
	}
	for i, op := range ops {
		switch op := op.(type) {
		case *admission.Acquire:
			ask := n.open(op)
			if results[i] = ask.res; !ask.over {
				c := in(n.pool(op.Pool))
				n.noteBacklog(c, op, ask.d)
				c.asks = append(c.asks, ask)
			}
		case *admission.NextDue:
			call := n.openCall(op)
			n.calls = append(n.calls, call)
			if results[i] = call.res; !call.closed {
				in(call.pool).join(call)
			}
		}
	}
	for _, p := range n.pools {
		if n.use(p, "").Waiting > 0 || p.yields() { // these come last
			in(p)
		}
		n.seat(p)
	}
	for _, c := range contests {
		n.yield(c.pool, c.asks)
		n.polls = c.calls
		n.line(c)
		for n.parkHeld(c.pool); n.parkMisfit(c); {
			n.parkHeld(c.pool)
		}
		n.settle(c)
		for _, call := range c.calls {
			n.closeCall(call)
			n.renewLeases(call)
		}
		if c.skipped != nil { // the work behind them
			n.polls = nil
			n.settle(&naiveContest{pool: c.pool, asks: c.asks})
		}
		for _, call := range c.echoes {
			if r, ok := n.request(c.pool, "", call.op.RequestID); ok {
				n.replayCall(call, r)
			}
		}
	}
	n.endGlances(ops, results)
}

// settle decides all that can be decided.
func (n *naive) settle(c *naiveContest) {
	for ; !c.callsDone && n.next(c); n.parkHeld(c.pool) {
		n.reseat(c.pool, n.endExhausted(c.pool)...)
	}
	c.pool.endSkips()
	n.seat(c.pool)
}

// line gives the Acquires of an entry their places behind all that waits.
func (n *naive) line(c *naiveContest) {
	for _, ask := range c.asks {
		n.seq++
		ask.seq = n.seq
	}
}

// join adds a call; one that is sent twice is served once.
func (c *naiveContest) join(call *naiveCall) {
	for _, other := range c.calls {
		if other.op.RequestID != "" && other.op.RequestID == call.op.RequestID {
			call.closed = true
			c.echoes = append(c.echoes, call)
			return
		}
	}
	c.calls = append(c.calls, call)
}

func (n *naive) open(op *admission.Acquire) *naiveAsk {
	ask := &naiveAsk{op: op, res: &admission.AcquireResult{}, over: true}
	p := n.pool(op.Pool)
	if p == nil {
		ask.res.Err = noPool(op.Pool)
		return ask
	}
	if op.IssuedAt != 0 && n.w.Sub(op.IssuedAt) >= naiveWindow {
		ask.res.Err = &admission.Error{Reason: admission.StaleRequest, Field: "issued_at"}
		return ask
	}
	lane, err := p.laneOf(op.Tenant, op.Category)
	if err == nil {
		err = p.unknownMeter(op.Costs)
	}
	if err != nil {
		ask.res.Err = err
		return ask
	}
	ask.d = p.demandFor(op.Tenant, lane, wantOf(op))
	ask.over = n.replay(p, op, ask.res) || n.attach(p, op, ask.res)
	return ask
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

// lanesKnown says whether the pool has the lanes that a call names.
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
	for _, lane := range slices.Sorted(maps.Keys(op.LaneLimits)) {
		if p.lane(lane) == nil {
			return fault("lane_limits", lane)
		}
	}
	return nil
}

// naiveTurn is a candidate for what is granted next: a source of a demand or an
// Acquire.
type naiveTurn struct {
	rank, class int
	tag         int64
	seq         uint64
	d           *naiveDemand
	source      int
	ask         *naiveAsk
}

// byTurn is the order in which candidates are granted.
func byTurn(a, b naiveTurn) int {
	return cmp.Or(a.rank-b.rank, a.class-b.class, cmp.Compare(a.tag, b.tag), cmp.Compare(a.seq, b.seq))
}

func byClass(a, b naiveFirst) int { return cmp.Or(a.rank-b.rank, a.class-b.class) }

// seated are the sources that stand in an order, first to last.
func (p *naivePool) seated() []naiveTurn {
	var turns []naiveTurn
	for _, t := range p.tenants {
		for _, d := range t.demands {
			for source, place := range d.places {
				if place.class != noClass {
					turns = append(turns, naiveTurn{
						p.rank(d.lane), place.class, d.tagOf(source) + p.order(d, place.class).offset, place.seq, d, source, nil,
					})
				}
			}
		}
	}
	slices.SortFunc(turns, byTurn)
	return turns
}

// turns are the first works and the Acquires that are not decided, in order.
func (n *naive) turns(c *naiveContest) []naiveFirst {
	turns := n.firsts(c.pool, c.calls, (*naiveCall).hasRoom)
	for _, ask := range c.asks {
		if !ask.over {
			turns = append(turns, naiveFirst{naiveTurn: n.turnOf(c.pool, ask)})
		}
	}
	slices.SortStableFunc(turns, func(a, b naiveFirst) int { return byTurn(a.naiveTurn, b.naiveTurn) })
	return turns
}

// turnOf is where an Acquire stands that came in with this entry: behind those of
// its demand that wait.
func (n *naive) turnOf(p *naivePool, ask *naiveAsk) naiveTurn {
	d := ask.d
	turn := n.newTurn(p, d, ask.seq, slotSource)
	turn.ask = ask
	if ask.op.RateOnly {
		turn.source = rateSource
	}
	for source, place := range d.places {
		if source != dueSource && place.class == turn.class {
			turn.seq = max(turn.seq, place.seq)
		}
	}
	return turn
}

// next goes through the fair order until something can be decided, and says whether anything could.
// What it passes has its cost set aside.
func (n *naive) next(c *naiveContest) bool {
	n.passed = nil
	skipped := c.skipped
	for _, f := range n.turns(c) {
		for ; len(skipped) > 0 && byClass(skipped[0], f) < 0; skipped = skipped[1:] {
			n.passed = append(n.passed, skipped[0])
		}
		if f.ask != nil {
			n.decide(c.pool, f.naiveTurn)
			return true
		}
		if n.serveFirst(c, &f) {
			return true
		}
		n.passed = append(n.passed, f)
	}
	return false
}

// parkMisfit parks the first entries that are first in their order and do not fit, if there are any.
func (n *naive) parkMisfit(c *naiveContest) bool {
	for _, f := range n.turns(c) {
		if f.ask != nil || f.source != dueSource {
			continue
		}
		if n.examine(c.pool, &f, nil); f.misfit {
			n.park(c.pool, f.d, f.source)
			n.reseat(c.pool, f.d.tenant)
			return true
		}
	}
	return false
}

// serveFirst grants a first work or takes it out of the way, and says whether it did.
func (n *naive) serveFirst(c *naiveContest, f *naiveFirst) bool {
	p, d := c.pool, f.d
	switch n.examine(p, f, n.passed); {
	case f.polled && n.taker(c, d) == nil: // it has had its part of every call
		d.skipped, d.tenant.changed = true, true
		sameOrder := func(o naiveFirst) bool { return p.order(o.d, o.class) == p.order(d, f.class) }
		cycled := slices.ContainsFunc(c.calls, func(call *naiveCall) bool { return call.capped(d) })
		if cycled && f.lease.until != 0 && !slices.ContainsFunc(c.skipped, sameOrder) { // it keeps its set-aside from later classes
			c.skipped = append(c.skipped, *f)
			slices.SortStableFunc(c.skipped, byClass)
			n.paceForSkipped(p, f)
		}
		n.reseat(p)
		return true
	case n.isBehind(p, d, f.source):
	case f.misfit:
		n.park(p, d, f.source)
	case !f.ready() || f.source == dueSource && !f.polled:
		return false
	case f.source != dueSource && slices.ContainsFunc(c.skipped, func(o naiveFirst) bool {
		return sameClass(o.naiveTurn, f.naiveTurn) && byTurn(o.naiveTurn, f.naiveTurn) < 0
	}):
		c.callsDone = true
		return true
	case f.source != dueSource:
		n.serve(p, f.naiveTurn)
	case n.head(p, d) != nil && p.nextItem(d) == f.want: // or the wall clock has stepped back
		n.claim(p, f.naiveTurn, n.taker(c, d))
	}
	n.reseat(p, d.tenant)
	return true
}

// tagOf is the tag with which a source stands in its order.
func (d *naiveDemand) tagOf(source int) int64 {
	if source == dueSource {
		return d.places[source].tag
	}
	return d.tags[d.places[source].class]
}

// hasRoom says whether a call can take something more of what a demand is part of.
func (c *naiveCall) hasRoom(d *naiveDemand) bool {
	return !c.full() && c.asks(d) && c.admits(d.lane) && !c.narrowed(d.lane)
}

// taker is the first call that can take an entry of a demand, or nil.
func (n *naive) taker(c *naiveContest, d *naiveDemand) *naiveCall {
	for _, call := range c.calls {
		if call.hasRoom(d) && !call.capped(d) && !n.nodeFull(call, d) {
			return call
		}
	}
	return nil
}

// decide grants an Acquire, lets it wait or sheds it.
func (n *naive) decide(p *naivePool, turn naiveTurn) {
	op, res, d := turn.ask.op, turn.ask.res, turn.d
	turn.ask.over = true
	if n.replay(p, op, res) || n.attach(p, op, res) { // of one of this entry
		return
	}
	limits, granted := n.askLimits(p, op, naiveSpot{turn, n.passed, math.MaxUint64}), n.granted
	waits := op.MaxWait > 0 && !answered(limits) && !outlasts(limits, op.MaxWait)
	if waits && len(limits) > 0 && !p.policy.Shadow {
		full := n.queueLimits(p, op.Tenant, d.lane)
		limits, waits = append(limits, full...), len(full) == 0
	}
	switch {
	case len(limits) == 0:
		res.Decision = n.permit(p, turn, op)
	case waits && !p.policy.Shadow:
		n.wait(p, turn.ask)
	default:
		res.Decision.Shed = n.shed(d.lane, limits, n.t)
		res.Decision.Shed.RetryAfter = millis(n.back(p, d.tenant, d.lane, retryAfter(limits)))
		if op.MaxWait > 0 {
			tellWindow(res.Decision.Shed, limits, op.MaxWait)
		}
		if p.policy.Shadow {
			res.Decision = n.pass(p, turn, op, res.Decision.Shed)
		}
	}
	if n.granted > granted {
		n.reseat(p, d.tenant)
	}
}

// askLimits are all that holds an Acquire that is not in line.
func (n *naive) askLimits(p *naivePool, op *admission.Acquire, s naiveSpot) []naiveLimit {
	return slices.Concat(
		n.limitsAt(p, s, wantOf(op)), n.lockLimits(p, op, n.seq+1), n.duplicates(p, op, n.t), n.memoryLimits(p, op, s.d.lane),
	)
}
