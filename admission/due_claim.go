package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file turns due jobs into claims during dispatch, singly or in batches, and caps each node's permits.

// unservable reports whether no poll accepts the flow's jobs, or the first is overdue and this log entry has reached
// overdueLimit.
func (d *dispatch) unservable(f *flow) bool {
	return !d.accepted(f) || (d.deadLettered >= overdueLimit && d.s.due.overdue(f.firstJob()))
}

// skip removes the flow's jobs from the fair queue for the rest of this dispatch.
func (d *dispatch) skip(f *flow) {
	d.s.fair.dequeue(f, fromJobs)
	d.s.fair.updateTotals(f)
	f.skipped = true
	d.s.fair.markDirty(f)
}

func (d *dispatch) skipIfUnservable(f *flow) (skipped bool) {
	skipped = d.unservable(f)
	if skipped {
		d.skip(f)
	}
	return skipped
}

// skipSiblings is called after an unservable flow was skipped. It applies the same test to the tenant's other
// flows in the lane, which saves a dispatch pass for each.
func (d *dispatch) skipSiblings(skipped *flow) {
	for f := range skipped.tenant.flowsIn(skipped.lane) {
		if f.row.sources[fromJobs].state.queued() && f.hasServableJobs() {
			d.skipIfUnservable(f)
		}
	}
}

// serveDue grants the flow's next job to the poll that pollFor picks, or dead-letters the job if it is overdue.
// checked is the usage that the pool is known to have tokens for; if the next job may take other tokens, or needs
// keys that were not checked, nothing is granted.
func (d *dispatch) serveDue(f *flow, checked *limit.Usage) {
	var checkedQueue *queue
	if !f.ring.empty() {
		checkedQueue = f.firstQueue()
	}
	switch e, ok := d.head(f); {
	case !ok, f.lane.pool.weighsJobs() && e.usage() != *checked: // the wall clock stepped back
	case e.queue != checkedQueue && e.queue.keyed() && d.s.featureLevel.has(recheckAfterStepBack): // likewise
	case e.queue.awaitsPause():
		d.s.due.setPaused(e.queue, true)
	case d.s.due.overdue(e):
		d.deadLettered = min(d.deadLettered+1, overdueLimit)
		d.s.missDeadline(e)
	default:
		d.s.fair.dequeueAll(f)
		d.claim(d.pollFor(f), f, e)
		d.s.afterClaim(f)
		delete(d.parkRuns, f.tenant)
	}
	d.s.fair.requeueClaimed(f)
	d.reorderPending(f.tenant)
}

func (d *dispatch) accepts(q *poll, f *flow) bool {
	return q.takes(f) && !d.s.permits.nodeFull(q.op.Node, f)
}

// pollFor returns the first poll that accepts the flow's next job and is within the visit budget, or nil. A poll
// whose shared call has room for the job comes first.
func (d *dispatch) pollFor(f *flow) *poll {
	if q := d.pollFilling(f); q != nil {
		return q
	}
	for _, q := range d.polls {
		if d.budget.affords(q) && d.accepts(q, f) {
			return q
		}
	}
	return nil
}

// head returns the flow's next job: the first of the route whose turn it is. If the wall clock stepped back, a
// queue's first job may no longer be due; head then takes that queue out of service until it is.
func (d *dispatch) head(f *flow) (*dueJob, bool) {
	for !f.ring.empty() {
		q := f.ring.front.ready[0]
		if q.head.first <= d.s.w {
			return q.first, true
		}
		d.s.due.unready(q)
	}
	return nil, false
}

// claim grants the poll a permit for e, or for a batch that starts with e.
func (d *dispatch) claim(q *poll, f *flow, e *dueJob) {
	u, room, from := e.usage(), d.roomIn(q, f, e), e.queue
	shared := d.seat(q, f, e)
	from.work().useTicket()
	jobs := []*dueJob{d.beginAttempt(f, e)}
	for int64(len(jobs)) < room {
		e, ok := d.head(f)
		if !ok || !d.s.due.joinsBatch(e, jobs[0]) {
			break
		}
		jobs = append(jobs, d.beginAttempt(f, e))
	}
	if len(jobs) > 1 {
		d.claimBatch(q, f, jobs)
		return
	}
	e = jobs[0]
	spec := q.grantSpec(u, e)
	spec.nonce, spec.lockKey, spec.job, spec.occurrence = claimNonce(q.op.Nonce, len(q.tokens)), from.keys.lock, e.key, e.occurrence
	if shared != nil {
		spec.Role, spec.call, spec.node = limit.Rides, shared, ""
	}
	p := d.s.grant(f, spec)
	if from.keyed() {
		d.s.due.afterClaim(from)
		d.s.waiters.unparkSharing(f.tenant, from.keys.lock, from.keys.keys)
	}
	e.claim = p.token.key()
	q.count(f)
	c := d.s.claimOf(permitRef{permit: p}, e)
	c.Batch = q.numberOf(shared)
	q.addClaim(c)
}

func (q *poll) grantSpec(u limit.Usage, first *dueJob) grantSpec {
	maxHold := shorterHold(q.op.MaxHold, first.terms().maxHold)
	return grantSpec{requestTerms: requestTerms{Usage: u, ttl: q.op.TTL, maxHold: maxHold, worker: q.op.WorkerID}, node: q.op.Node.ID, poll: q.op}
}

// beginAttempt removes the job from its queue and starts an attempt. It returns the writable row.
func (d *dispatch) beginAttempt(f *flow, e *dueJob) *dueJob {
	d.s.due.rotate(f.ring.front)
	d.s.fair.noteArrival(f)
	d.s.fair.setTokensDue(f, fromJobs, 0)
	d.s.due.dequeue(e)
	e = d.s.due.writeJob(e)
	e.state = jobClaimed
	e.adoptPolicy()
	d.s.due.skipMissed(e)
	e.attempts++
	if e.onFirstClaim() {
		d.s.reportLateness(e, StageFirstClaim)
	}
	d.s.due.runBegan(f.tenant, e.key)
	return e
}

// A batch is one permit for several jobs of one tenant: one slot and one provider call. Each job is a part,
// with its own permit token and outcome. The parts of a permit are adjacent in permitTable.parts. The slot is
// released when the last part ends.

// batches reports whether the poll receives the flow's jobs in batches.
func (q *poll) batches(f *flow) bool { return q.op.Batch && f.lane.batch.Size > 0 }

// roomIn returns how many of the flow's jobs fit in one permit, given the batch size, the poll's remaining
// room and the available bucket tokens.
func (d *dispatch) roomIn(q *poll, f *flow, first *dueJob) int64 {
	if !q.batches(f) || f.lane.batch.Shared || first.terms().needsOwnPermit() {
		return 1
	}
	u := first.usage()
	n := min(f.lane.batch.Size, int64(q.op.MaxItems-len(q.result.Claims)))
	for b := range f.buckets(d.s.t).Buckets(limit.PoolScope|limit.TenantScope, &u) {
		switch {
		case b.PerPermit():
		case b.Scope() == ScopePool:
			n = min(n, b.Available()-d.s.fair.passed.leave(f.arrivalRank(), &b, 1, false))
		default:
			n = min(n, b.Available()-f.ownAside(&need{Usage: u, seq: f.arrival(fromJobs)}, &b, d.s.t))
		}
	}
	return n
}

// joinsBatch reports whether job e may join the batch that starts with first. It must charge the same
// buckets, have the same max_hold, not be overdue or paused, and not need a permit of its own.
func (x *dueIndex) joinsBatch(e, first *dueJob) bool {
	p := e.flow().lane.pool
	return !e.terms().needsOwnPermit() && !x.overdue(e) && !e.queue.awaitsPause() && e.terms().maxHold == first.terms().maxHold &&
		p.namedCategory(e.category) == p.namedCategory(first.category)
}

// claimBatch grants the poll one permit for all the jobs.
func (d *dispatch) claimBatch(q *poll, f *flow, jobs []*dueJob) {
	spec := q.grantSpec(limit.Usage{Cost: int64(len(jobs)), Category: jobs[0].category}, jobs[0])
	spec.batch = true
	p := d.s.grant(f, spec)
	p.Cost = 1 // the cost of each part
	q.count(f)
	q.lastBatch++
	for _, e := range jobs {
		d.s.grants++
		d.s.positions++
		part := &partRow{
			version: d.s.version,
			token:   Token{Epoch: d.s.epoch, Index: d.s.index, Position: d.s.positions, Nonce: claimNonce(q.op.Nonce, len(q.tokens))},
			fence:   int64(d.s.epoch)<<fenceBits | d.s.grants,
			permit:  p.token.key(), job: e.key, occurrence: e.occurrence,
		}
		d.s.permits.parts.Set(partItem{part.token.key(), part})
		f.tenant.chargePart(part.job, 1)
		e.claim = part.token.key()
		c := d.s.claimOf(permitRef{p, part}, e)
		c.Batch = q.lastBatch
		q.addClaim(c)
	}
}

// When the work is partitioned over a fleet, each node polls with the fraction that it owns. It may hold
// that fraction of a tenant's max_active, rounded up, so one node cannot take all of the tenant's permits
// while the others are idle.

// nodeHolding counts a tenant's live permits on one node. Every field but held is part of the key.
type nodeHolding struct {
	pool   uint32
	node   string
	tenant *tenant
	held   int64
}

func nodeHoldingLess(a, b nodeHolding) bool {
	if a.pool != b.pool {
		return a.pool < b.pool
	}
	if a.node != b.node {
		return a.node < b.node
	}
	return a.tenant.num < b.tenant.num
}

// countOnNode adds n to the count in permitTable.nodes when a permit starts or ends.
func (pt *permitTable) countOnNode(p *permitRow, n int64) {
	if p.node == "" {
		return
	}
	t := p.flow.tenant
	key := nodeHolding{pool: t.pool.num, node: p.node, tenant: t}
	if now, ok := pt.nodes.Get(key); ok {
		key.held = now.held
	}
	key.held += n
	if key.held == 0 {
		pt.nodes.Delete(key)
		return
	}
	pt.nodes.Set(key)
}

// nodeCap returns how many of the tenant's permits the node may hold, or 0 for no limit.
func (t *tenant) nodeCap(n Node) int64 {
	if n.ID == "" || n.Total <= 0 {
		return 0
	}
	return (t.config.caps.Max()*n.Owned + n.Total - 1) / n.Total
}

// nodeFull reports whether the node has reached its cap for the flow's tenant. The cap does not cover shared calls.
func (pt *permitTable) nodeFull(n Node, f *flow) bool {
	t := f.tenant
	most := t.nodeCap(n)
	if most == 0 || f.lane.batch.Shared || !t.registered() {
		return false
	}
	now, _ := pt.nodes.Get(nodeHolding{pool: t.pool.num, node: n.ID, tenant: t})
	return now.held >= most
}

// fullOn calls fn for each tenant whose cap the node has reached. It visits only tenants that have a permit
// on the node.
func (pt *permitTable) fullOn(n Node, p *pool, fn func(*tenant)) {
	if n.ID == "" {
		return
	}
	collection.Ascend(pt.nodes, nodeHolding{pool: p.num, node: n.ID, tenant: &tenant{}}, func(h nodeHolding) bool {
		if h.pool != p.num || h.node != n.ID {
			return false
		}
		if most := h.tenant.nodeCap(n); most > 0 && h.held >= most {
			fn(h.tenant)
		}
		return true
	})
}
