package admission

import "container/heap"

// pendingAcquire is an Acquire that is being decided: demand of this very entry.
type pendingAcquire struct {
	op     *Acquire
	flow   *flow
	result AcquireResult
	// arrival is its place in the entry.
	arrival int
	// next is the next ask of its line; line is the line that it leads, if any.
	next  *pendingAcquire
	queue pendingQueue
}

// pendingQueue is the asks of one tenant in one track, in the order of the entry. It
// stands among its lane's lines as the demand would stand in the order.
type pendingQueue struct {
	flow        *flow
	first, last *pendingAcquire
	// arrived is the last place given out before all that it asks for.
	arrived uint64
	// at is its index in the heap, place where it stands there: it may have risen since,
	// for where nobody polls, its tenant's entries take its tag with them.
	at  int
	key pendingKey
}

// pendingKey is a line's place among those of its lane. It only rises, but by a grant of
// its tenant.
type pendingKey struct {
	class classKind
	tag   int64
	seq   uint64
}

// updateKey puts the line's place right, and says whether it was another.
func (pq *pendingQueue) updateKey() bool {
	was, k := pq.key, pq.flow.kind()
	pq.key = pendingKey{k, pq.flow.laneTag(k), pq.seq()}
	return pq.key != was
}

// flowName finds an pendingQueue. It goes by name: a new tenant has no identity before
// its first grant.
type flowName struct {
	tenant string
	track  *track
}

// pendingQueues is a heap of a lane's lines in fair order.
type pendingQueues []*pendingQueue

// groupPending groups the asks of a pool, which come after that place, by lane and
// tenant into pool.lines.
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

// init makes the lines a heap. A tenant that was new when it asked may have
// become known through a higher lane meanwhile.
func (q *pendingQueues) init() {
	for _, pq := range *q {
		pq.resolve()
		pq.updateKey()
	}
	if q.Len() > 1 {
		heap.Init(q)
	}
}

// resolve looks up a demand again that was made up for a new tenant.
func (pq *pendingQueue) resolve() {
	if f := pq.flow; f.row == nil {
		pq.flow = f.tenant.pool.tenant(f.tenant.id).flowOn(f.track)
		pq.flow.pending = pq
	}
}

// first returns the line to be served next, if it is of that class.
func (q *pendingQueues) first(k classKind) *pendingQueue {
	for len(*q) > 0 {
		pq := (*q)[0]
		if len(pq.flow.lane.tracks) > 1 { // a grant in another track may have made its tenant known
			pq.resolve()
		}
		if !pq.updateKey() {
			break
		}
		heap.Fix(q, 0)
	}
	if len(*q) == 0 || (*q)[0].key.class != k {
		return nil
	}
	return (*q)[0]
}

// moved puts a line where its tag and class are after a grant of its tenant.
func (q *pendingQueues) moved(pq *pendingQueue) {
	pq.updateKey()
	heap.Fix(q, pq.at)
}

// advance takes the first ask off the first line, after it was answered.
func (q *pendingQueues) advance() {
	pq := (*q)[0]
	if pq.first = pq.first.next; pq.first != nil {
		q.moved(pq)
		return
	}
	pq.flow.pending = nil
	heap.Pop(q)
}

// before says whether the line goes before a demand of its class that waits in
// the order. On equal tags whoever waited before this entry comes first.
func (pq *pendingQueue) before(p position) bool {
	return pq.key.tag < p.Tag || pq.key.tag == p.Tag && p.Seq > pq.key.seq
}

// seq is the place after which the line comes on equal tags. It passes no waiter
// of its own demand.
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
	case a.key.class != b.key.class:
		return a.key.class < b.key.class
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
