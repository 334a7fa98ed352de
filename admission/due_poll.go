package admission

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// poll is a NextDue being served, or being evaluated by a read-only method. It lasts only for that log entry or
// read.
type poll struct {
	op      *NextDue
	pool    *pool
	result  *NextDueResult
	tenant  *tenant  // the only tenant to claim from, or nil for all
	lanes   []bool   // by rank: the requested lanes
	tracks  []*track // those of the requested categories, or nil for all
	left    []int64  // by rank: permits left under the call's lane limits
	tokens  []Token
	granted map[*flow]int64 // permits granted, in lanes with a tenant_cycle_limit
	cycled  []*flow         // flows that reached the cycle limit
	// lastBatch is the number of the last batch granted to this poll.
	lastBatch int32
	// filling are the shared calls that have room for more jobs, during a dispatch. numbers has the batch number of
	// each of the poll's calls.
	filling []openCall
	numbers map[*call]int32
	// passed marks, by rank, the lanes in which the poll had room for a job that a limit blocked.
	passed [2 * MaxLanes]bool
	// cut means that the poll was ended early because the dispatch reached visitLimit.
	cut bool
	// ignoresRoom makes the poll want jobs even when it is full, which is used to find out what blocks them.
	// observes means that the poll exists only to build a report, so it does not cause any capacity to be set
	// aside for the jobs.
	ignoresRoom, observes bool
}

// preparePoll prepares a NextDue for dispatch. The poll is nil if the result is already final: an error, a
// replay or a refusal.
func (s *State) preparePoll(op *NextDue) (*poll, *NextDueResult) {
	res := &NextDueResult{op: op}
	p := s.pools.byName(op.Pool)
	if p == nil {
		res.Err = s.moves.notServed(op.Pool)
		return nil, res
	}
	q := &poll{op: op, pool: p, result: res}
	q.lanes, res.Err = p.lanesNamed(op.Lanes)
	if res.Err != nil {
		return nil, res
	}
	res.Err = q.choose()
	if res.Err != nil {
		return nil, res
	}
	q.left, res.Err = p.laneLimits(op.LaneLimits)
	if res.Err != nil {
		return nil, res
	}
	res.lanes, res.left = q.lanes, q.left
	if op.Tenant != "" {
		q.tenant = p.tenant(op.Tenant)
	}
	if s.replayPoll(q) {
		return nil, res
	}
	if op.RequestID != "" && q.highest().requestIDsFull(op.Tenant, s.t) {
		res.refused = Cardinality
		return nil, res
	}
	if p.move != NotMoving {
		q.lanes = make([]bool, len(p.lanes))
	}
	return q, res
}

// highest returns the highest lane that the poll requests.
func (q *poll) highest() *lane { return q.pool.lanes[slices.Index(q.lanes, true)] }

// lanesNamed returns, by rank, which lanes are named. An empty list selects all.
func (p *pool) lanesNamed(names []string) ([]bool, *Error) {
	requested := make([]bool, len(p.lanes))
	for _, l := range p.lanes {
		requested[l.rank] = len(names) == 0
	}
	for _, name := range names {
		l := p.lane(name)
		if l == nil {
			return nil, unknownLane(p.name, "lanes", name)
		}
		requested[l.rank] = true
	}
	return requested, nil
}

// laneLimits returns, by rank, the maximum number of permits that a call takes from each lane.
func (p *pool) laneLimits(named map[string]int64) ([]int64, *Error) {
	most := make([]int64, len(p.lanes))
	for _, l := range p.lanes {
		most[l.rank] = math.MaxInt64
	}
	for _, name := range collection.SortedKeys(named) {
		l := p.lane(name)
		if l == nil {
			return nil, unknownLane(p.name, "lane_limits", name)
		}
		most[l.rank] = max(named[name], 0)
	}
	return most, nil
}

// replayPoll reports whether the poll's request ID has already claimed jobs. If so, it sets the result to the
// claims that are still live, or to an error if the request differs.
func (s *State) replayPoll(q *poll) bool {
	seen, err := q.pool.request("", q.op.RequestID, q.op.digest(), s.t)
	if err != nil {
		q.result.Err = err
		return true
	}
	if seen == nil {
		return false
	}
	q.result.Replayed = true
	var batch *permitRow
	for _, token := range seen.tokens {
		ref := s.permits.lookup(token)
		if ref.permit == nil || ref.cancelled() {
			continue
		}
		c := s.claimOf(ref, s.due.claimed(ref))
		if ref.part != nil {
			if ref.permit != batch {
				batch = ref.permit
				q.lastBatch++
			}
			c.Batch = q.lastBatch
		} else {
			c.Batch = q.numberOf(ref.permit.call)
		}
		q.result.Claims = append(q.result.Claims, c)
	}
	q.groupCalls()
	return true
}

// claimOf returns a claim as its holder sees it.
func (s *State) claimOf(ref permitRef, e *dueJob) Claim {
	c := Claim{
		CatchUp: e.recur != nil && e.recur.behind > 1,
		Permit:  s.permits.viewOf(ref, s.t), Key: e.key, Category: e.category, Route: e.queue.route.name, Group: e.queue.group,
		DueAt: e.firstDue(), Attempt: e.attempts, Cost: e.terms().cost, Costs: e.terms().costs,
	}
	if s.featureLevel.has(claimsStateAttempts) {
		c.StatedMaxAttempts = e.statedAttempts()
	}
	return c
}

// requests reports whether the poll asks for jobs of the lane.
func (q *poll) requests(l *lane) bool {
	most, limited := q.op.LaneLimits[l.name]
	return q.lanes[l.rank] && (!limited || most > 0) && (q.op.Batch || !l.batch.Only)
}

// wants reports whether the poll has room for a job of the lane.
func (q *poll) wants(l *lane) bool {
	if q.ignoresRoom {
		return q.requests(l)
	}
	return !q.full() && q.lanes[l.rank] && (q.left[l.rank] > 0 || q.fillsIn(l)) && (q.op.Batch || !l.batch.Only)
}

// takes reports whether the poll accepts another job of the flow.
func (q *poll) takes(f *flow) bool {
	return q.wants(f.lane) && q.mayServe(f) && !q.capped(f) && !q.outOfCalls(f)
}

// mayServe reports whether the poll requests the flow's tenant and category.
func (q *poll) mayServe(f *flow) bool {
	return (q.tenant == nil || q.tenant == f.tenant) && q.op.selects(f.track)
}

// first returns the fair-queue position that the poll would serve next: the front or, for a single-tenant
// poll, that tenant's position.
func (q *poll) first(tr *track, k classKind) (position, bool) {
	if q.tenant == nil {
		return tr.classes[k].Front(fromJobs)
	}
	f := q.tenant.flowOn(tr)
	if f.row == nil || f.row.sources[fromJobs].state != queuedAs(k) {
		return position{}, false
	}
	return f.front(fromJobs), true
}

// offered returns the fair-queue position from which the poll would claim next in a track and class, if it
// wants the lane. With ignoresRoom, it looks past tenants for which the poll's node is at its cap. A dispatch
// does not need that, because it removes such tenants from the queue as it meets them.
func (s *State) offered(q *poll, tr *track, k classKind) (position, bool) {
	if !q.op.selects(tr) || !q.wants(tr.lane) {
		return position{}, false
	}
	at, ok := q.first(tr, k)
	if ok && q.outOfCalls(at.Flow) {
		return position{}, false
	}
	if !ok || !q.ignoresRoom || !s.permits.nodeFull(q.op.Node, at.Flow) {
		return at, ok
	}
	ok = false
	if q.tenant == nil {
		tr.classes[k].Scan(fromJobs, func(next position) bool {
			at, ok = next.Flow.front(fromJobs), !s.permits.nodeFull(q.op.Node, next.Flow)
			return !ok
		})
	}
	return at, ok
}

// held reports whether the track has a flow that the poll may serve, that has jobs, and whose work is kept out of
// the fair queue for reason why.
func (q *poll) held(tr *track, why Reason) bool {
	if !q.op.selects(tr) {
		return false
	}
	if q.tenant == nil || tr.held[why].jobs == 0 {
		return tr.held[why].jobs > 0
	}
	f := q.tenant.flowOn(tr)
	return f.row != nil && f.row.totals.jobs && f.row.totals.held == why
}

// readerPoll returns the poll that a read assumes when it examines jobs, because the polls that wait are not in the state.
// Jobs that it does not claim reserve capacity only while a poll lease shows that a worker waits for them.
//
// A read about the whole pool passes nil. That poll sees every job and claims none.
//
// A read about one flow's job gets the poll that the job's worker would send: for the flow's lane, its worker category if it
// has one, and its tenant if a worker asks for that tenant. For example, an email job is not behind an export whose
// workers are down, although a poll for the whole lane would claim the export first.
func (p *pool) readerPoll(f *flow, now Instant) *poll {
	q := &poll{op: &NextDue{Batch: true}, pool: p, ignoresRoom: true, observes: f == nil}
	if f != nil {
		q.op.Lanes = []string{f.lane.name}
		if category := f.track.workerCategory(); category != "" {
			q.op.Categories = []string{category}
		}
		if f.row != nil && f.row.lease.HasWorker(f.active, now) {
			q.tenant = f.tenant
		}
	}
	q.lanes, _ = p.lanesNamed(q.op.Lanes)
	return q
}

func (q *poll) full() bool { return len(q.result.Claims) >= q.op.MaxItems }

// capped reports whether the flow has reached its lane's tenant_cycle_limit, the most permits that one tenant gets
// from one poll.
func (q *poll) capped(f *flow) bool {
	return f.lane.cycleLimit > 0 && q.granted[f] >= f.lane.cycleLimit
}

// count charges a granted permit to the poll's lane limit and to the lane's tenant_cycle_limit. In a shared lane,
// dispatch.seat charges the lane limit, once for each call.
func (q *poll) count(f *flow) {
	if !f.lane.batch.Shared {
		q.left[f.lane.rank]--
	}
	if f.lane.cycleLimit > 0 {
		if q.granted == nil {
			q.granted = map[*flow]int64{}
		}
		for own := range f.tenant.flowsIn(f.lane) { // a tenant's tracks share one cycle limit
			q.granted[own]++
			if q.capped(own) {
				q.cycled = append(q.cycled, own)
			}
		}
	}
}

// usualClaims is the initial capacity for a poll's claims, and claimGrowth how many times as many it then adds.
const usualClaims, claimGrowth = 16, 7

// addClaim adds a claim to the poll's result.
func (q *poll) addClaim(c Claim) {
	if n := len(q.result.Claims); n == cap(q.result.Claims) { // in few steps, because a claim is large
		room := max(min(q.op.MaxItems-n, max(usualClaims, n*claimGrowth)), 1)
		q.tokens, q.result.Claims = slices.Grow(q.tokens, room), slices.Grow(q.result.Claims, room)
	}
	q.tokens = append(q.tokens, c.Permit.Token)
	q.result.Claims = append(q.result.Claims, c)
}

// finishPoll completes a poll after dispatch, once all flows are requeued. It records the request ID if the poll
// claimed anything and, for the shedding report, the queued flows that reached tenant_cycle_limit.
func (s *State) finishPoll(q *poll) {
	q.noteShortCalls(s.w)
	q.result.full, q.filling = q.full() || q.cut, nil
	q.groupCalls()
	for _, f := range q.cycled {
		if f.row.sources[fromJobs].state.queued() {
			q.result.cycleCapped = append(q.result.cycleCapped, f.key())
		}
	}
	if q.op.RequestID != "" && len(q.tokens) > 0 {
		s.notePoll(q.pool, q.op, q.tokens)
	}
}

// claimNonce derives a distinct nonce for each claim of one call.
func claimNonce(nonce uint64, i int) uint64 { return nonce + uint64(i)*0x9e3779b97f4a7c15 }
