package admission

import "container/heap"

// This file puts the Acquires of one log entry in fair order, so that dispatch can merge them with the
// waiters and jobs that are already queued.

// pendingAcquire is an Acquire of the current log entry that is being decided.
type pendingAcquire struct {
	op     *Acquire
	flow   *flow
	result AcquireResult
	// arrival is its order of arrival within the log entry.
	arrival int
	// next is the next request in its pendingQueue. queue is used only in the first request of a flow,
	// which saves an allocation.
	next  *pendingAcquire
	queue pendingQueue
}

// pendingQueue is the pending Acquires of one flow, in arrival order. It is sorted among its lane's queues
// as the flow would be in the fair queue.
type pendingQueue struct {
	flow        *flow
	first, last *pendingAcquire
	// arrived is the last sequence number issued before the queue's requests arrived.
	arrived uint64
	// at is the queue's index in the heap, and key its sort key there. key can be stale and too low: while no
	// worker polls for a tenant's jobs, its tag (fair-queue position; see fair_tag.go) rises with other tenants'
	// grants.
	at  int
	key pendingKey
}

// pendingKey orders the pending queues of a lane. Serving, parking or shedding the tenant's own work can lower it,
// so reorderPending then updates it at once. Otherwise it only rises, and pendingQueues.first corrects it lazily.
type pendingKey struct {
	turn int
	tag  int64
	seq  uint64
}

// updateKey recomputes the queue's key and reports whether it changed.
func (pq *pendingQueue) updateKey() bool {
	was, k := pq.key, pq.flow.kind()
	pq.key = pendingKey{pq.flow.track.turn(k), pq.flow.laneTag(k), pq.seq()}
	return pq.key != was
}

// flowName identifies a flow by tenant ID, because a new tenant has no stable pointer before it is
// registered.
type flowName struct {
	tenant string
	track  *track
}

// pendingQueues is a heap of a lane's pending queues in fair order.
type pendingQueues []*pendingQueue

// groupPending groups a pool's Acquires by flow into pool.pending. arrived is the last sequence number
// issued before them.
func (p *pool) groupPending(acquires []*pendingAcquire, arrived uint64) {
	for len(p.pending) < len(p.lanes) {
		p.pending = append(p.pending, nil)
	}
	var found map[flowName]*pendingQueue
	if len(acquires) > 1 {
		found = make(map[flowName]*pendingQueue, len(acquires))
	}
	for i, a := range acquires {
		a.arrival = i
		key := flowName{a.flow.tenant.id, a.flow.track}
		if pq := found[key]; pq != nil {
			pq.last.next, pq.last = a, a
			continue
		}
		a.queue = pendingQueue{flow: a.flow, first: a, last: a, arrived: arrived}
		if found != nil {
			found[key] = &a.queue
		}
		a.flow.pending = &a.queue
		p.pending[a.flow.lane.rank].Push(&a.queue)
	}
}

// init builds the heap. It resolves each flow first, because a grant in a higher lane may have registered a
// new tenant.
func (q *pendingQueues) init() {
	for _, pq := range *q {
		pq.resolve()
		pq.updateKey()
	}
	if q.Len() > 1 {
		heap.Init(q)
	}
}

// resolve replaces a flow that is not registered in the state (see tenant.flowOn), in case another request has
// registered it or its tenant since.
func (pq *pendingQueue) resolve() {
	if f := pq.flow; f.row == nil {
		pq.flow = f.tenant.pool.tenant(f.tenant.id).flowOn(f.track)
		pq.flow.pending = pq
	}
}

// first returns the queue to serve next, or nil if there is none or it has another turn.
func (q *pendingQueues) first(turn int) *pendingQueue {
	for len(*q) > 0 {
		pq := (*q)[0]
		if l := pq.flow.lane; len(l.tracks) > 1 || l.pool.sharing != nil { // a grant in another track or lane may have registered its tenant
			pq.resolve()
		}
		if !pq.updateKey() {
			break
		}
		heap.Fix(q, 0)
	}
	if len(*q) == 0 || (*q)[0].key.turn != turn {
		return nil
	}
	return (*q)[0]
}

// fixOrder restores the heap order after a grant has changed a queue's tag or class.
func (q *pendingQueues) fixOrder(pq *pendingQueue) {
	pq.updateKey()
	heap.Fix(q, pq.at)
}

// advance removes the first request of the first queue, once it is decided.
func (q *pendingQueues) advance() {
	pq := (*q)[0]
	pq.first = pq.first.next
	if pq.first != nil {
		q.fixOrder(pq)
		return
	}
	pq.flow.pending = nil
	heap.Pop(q)
}

// before reports whether the queue goes before a position in the fair queue of its class. On equal tags,
// work that was queued before this log entry goes first.
func (pq *pendingQueue) before(p position) bool {
	return pq.key.tag < p.Tag || (pq.key.tag == p.Tag && p.Seq > pq.key.seq)
}

// seq returns the queue's tie-breaker: on equal tags, it goes after all work with a sequence number up to
// this one. The queue therefore never sorts ahead of its own flow's waiters in the fair queue.
func (pq *pendingQueue) seq() uint64 {
	last := pq.arrived
	if pq.flow.row == nil {
		return last
	}
	for _, own := range pq.flow.row.sources[fromWaiters:queuedSources] {
		if own.state == queuedAs(pq.flow.kind()) {
			last = max(last, own.seq)
		}
	}
	return last
}

func (q pendingQueues) Len() int { return len(q) }

func (q pendingQueues) Less(i, j int) bool {
	a, b := q[i], q[j]
	switch {
	case a.key.turn != b.key.turn:
		return a.key.turn < b.key.turn
	case a.key.tag != b.key.tag:
		return a.key.tag < b.key.tag
	case a.key.seq != b.key.seq:
		return a.key.seq < b.key.seq
	}
	return a.first.arrival < b.first.arrival
}

func (q pendingQueues) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].at, q[j].at = i, j
}

func (q *pendingQueues) Push(x any) {
	pq := x.(*pendingQueue)
	pq.at = len(*q)
	*q = append(*q, pq)
}

func (q *pendingQueues) Pop() any {
	old := *q
	pq := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return pq
}
