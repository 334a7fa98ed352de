package admission

import "github.com/admitd/admit/admission/internal/collection"

// queue is the entries of one group in a route. They stand in State.line by their
// place in line: the first due time, then the order of arrival. Those that wait
// for a retry stand in State.delayed by when they come due again and return to
// their old place then.
//
// A queue whose head is due is ready. Time makes queues ready, not entries: a
// blast of a million entries becomes ready in one step and can't stand in front of
// the single entry that is due next. How many of a ready queue's entries are due
// is counted up afterwards, a bounded number in each log entry.
type queue struct {
	route *route
	group string
	// paused says that its group is: it comes due as ever, but is not served.
	paused bool
	num    uint64    // only of this process: keys of the indexes
	row    *queueRow // nil unless ready
	// queued counts the entries in line and delayed, retries the latter.
	queued, retries int64
	// counted counts those in line up to row.ripe.
	counted int64
	// timer is its key in lane.dormant or lane.ripening while it is in one.
	timer queueDue
	// head is the place of its head while it is ready.
	head place
	// at is its index in route.ready or demand.parked while it is ready, sibling that in
	// State.grouped.
	at, sibling int
}

// queueRow is what is replicated of a ready queue.
type queueRow struct {
	version uint32
	*queue
	// turn is its route's place in the ring, 0 if another queue keeps it.
	turn uint64
	// countedTo is the place in line up to which entries are counted as due.
	countedTo place
}

// queueItem keys a ready queue in State.dueQueues.
type queueItem struct {
	tenant uint64
	row    *queueRow
}

func (r *queueRow) item() queueItem { return queueItem{r.route.flow.tenant.num, r} }

func queueLess(a, b queueItem) bool {
	if a.tenant != b.tenant {
		return a.tenant < b.tenant
	}
	in, other := a.row.route, b.row.route
	if in.flow != other.flow {
		return flowLess(in.flow, other.flow)
	}
	if in != other {
		return in.name < other.name
	}
	return a.row.group < b.row.group
}

// entryTree is queued entries by queue and place.
type entryTree = collection.Tree[queueKey]

// queueKey is an entry's key in State.line or State.delayed.
type queueKey struct {
	queue uint64
	at    place
	entry *dueEntry
}

func queueKeyLess(a, b queueKey) bool {
	if a.queue != b.queue {
		return a.queue < b.queue
	}
	return a.at.compare(b.at) < 0
}

// queueName finds a queue by its names.
type queueName struct {
	flow  *flow
	route string
	group string
}

func (q *queue) name() queueName { return queueName{q.route.flow, q.route.name, q.group} }

// queueOf returns the queue of those names, made on first use and dropped with its
// last entry.
func (x *dueIndex) queueOf(key queueName) *queue {
	r := x.routeOf(key.flow, key.route)
	q := r.ungrouped
	if key.group != "" {
		q = x.groupQueues.Get(key)
	}
	if q != nil {
		return q
	}
	x.locals++
	q = &queue{route: r, group: key.group, num: x.locals}
	r.queues++
	if q.group == "" {
		r.ungrouped = q
	} else {
		x.joinGroup(q)
	}
	return q
}

// dropQueue forgets a queue that has no entry, and its route with its last queue.
func (x *dueIndex) dropQueue(q *queue) {
	if q.group == "" {
		q.route.ungrouped = nil
	} else {
		x.leaveGroup(q)
	}
	if q.route.queues--; q.route.queues == 0 {
		x.routes.Delete(routeKey{q.route.flow, q.route.name})
	}
}

// firstIn returns the first entry of the queue in line or delayed.
func (q *queue) firstIn(tree entryTree) (queueKey, bool) {
	return q.firstAfter(tree, place{first: beginning})
}

// firstAfter returns the first entry of the queue at or after a place.
func (q *queue) firstAfter(tree entryTree, at place) (found queueKey, ok bool) {
	collection.Ascend(tree, queueKey{queue: q.num, at: at}, func(s queueKey) bool {
		found, ok = s, s.queue == q.num
		return false
	})
	return found, ok
}

// firstQueued returns the first entry of the queue in line.
func (x *dueIndex) firstQueued(q *queue) (queueKey, bool) {
	if q.queued == q.retries {
		return queueKey{}, false
	}
	return q.firstIn(x.queued)
}

// firstRetry returns the first entry of the queue in delayed.
func (x *dueIndex) firstRetry(q *queue) (queueKey, bool) {
	if q.retries == 0 {
		return queueKey{}, false
	}
	return q.firstIn(x.delayed)
}

// enqueue puts a queued entry into its queue. A retry waits until it is promoted,
// though it be due: so the order in which queues become ready depends on when
// that is, not on when it was found out.
func (x *dueIndex) enqueue(e *dueEntry) {
	e.queue = x.queueOf(e.queue.name())
	e.delayed = e.due > e.first
	x.link(e)
	x.refresh(e.queue)
}

// link puts a queued entry into line or delayed.
func (x *dueIndex) link(e *dueEntry) {
	q := e.queue
	q.queued++
	e.indexDeadline(true)
	if e.delayed {
		q.retries++
		x.delayed.Set(queueKey{q.num, place{e.due, e.seq}, e})
		return
	}
	x.queued.Load(queueKey{q.num, e.place(), e})
	if q.row != nil && e.place().compare(q.row.countedTo) <= 0 {
		x.countDue(q, 1)
	}
}

// dequeue takes a queued entry out of its queue.
func (x *dueIndex) dequeue(e *dueEntry) {
	q := e.queue
	x.unlink(e)
	x.refresh(q)
	if q.queued == 0 {
		x.dropQueue(q)
	}
}

// unlink takes the entry out of line or delayed.
func (x *dueIndex) unlink(e *dueEntry) {
	q := e.queue
	q.queued--
	e.indexDeadline(false)
	if e.delayed {
		q.retries--
		x.delayed.Delete(queueKey{queue: q.num, at: place{e.due, e.seq}})
		return
	}
	x.queued.Delete(queueKey{queue: q.num, at: e.place()})
	if q.row != nil && e.place().compare(q.row.countedTo) <= 0 {
		x.countDue(q, -1)
	}
}

// countDue keeps the counts of due entries.
func (x *dueIndex) countDue(q *queue, n int64) {
	q.counted += n
	f := q.route.flow
	if q.paused {
		f.pausedDue += n
		if f.row.totals.held == Paused {
			x.fair.writeFlow(f).totals.due += n
		}
		return
	}
	f.due += n
	if f.lane.batch.Linger > 0 {
		x.fair.markDirty(f)
	}
	row := x.fair.writeFlow(f)
	row.totals.due += n
	if row.sources[fromEntries].state.queued() {
		row.totals.depth += n
		f.lane.depth += n
	}
}
