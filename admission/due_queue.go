package admission

import (
	"cmp"
	"strings"

	"github.com/admitd/admit/admission/internal/slab"
)

// queue holds the jobs of a route that have the same group, size bound (jobSize) and keys (queueKeys). They are
// in dueIndex.queued, ordered by first due time and then by arrival. Jobs that wait for a retry are in
// dueIndex.delayed, ordered by retry time, and regain their original position when it comes.
//
// A queue is ready if its first job is due, and dormant otherwise. Whole queues become ready, not single jobs, so
// a burst of a million jobs takes one step and cannot delay the next due job. A ready queue's due jobs are counted
// afterwards, a bounded number per log entry.
type queue struct {
	route *route
	group string
	size  jobSize
	keys  queueKeys
	owner *group    // nil if group is empty
	row   *queueRow // nil unless ready
	// handle is its number in jobStore.queues, for as long as any of that many records names it. It is local to this process.
	handle, records uint32
	// queued counts all its jobs, and retries the delayed ones among them.
	queued, retries int64
	// counted is the number of jobs counted as due: those up to row.countedTo.
	counted int64
	// timer is its key in lane.dormant or lane.counting, or zero if it is in neither.
	timer queueDue
	// head is the position of its first job while it is ready. first is that job, unpacked.
	head  place
	first *dueJob
	// at is its index in route.ready, flow.pausedQueues or flow.parkedQueues while it is ready. sibling is its
	// index in a heap of its owner.
	at, sibling int
	// front and back are where its jobs last left and joined dueIndex.queued.
	front, back slab.Cursor
	// uncounted is where its first uncounted job last was, and retryFront where a job last left dueIndex.delayed.
	uncounted, retryFront slab.Cursor
}

// queueRow is the replicated state of a ready queue.
type queueRow struct {
	version uint32
	// paused means that the pause of its group has reached it: its due jobs are counted, but not served.
	paused bool
	*queue
	// turn is its route's position in the flow's round-robin ring. Only one ready queue of a route stores that
	// position (route.turns); in the others it is 0.
	turn uint64
	// countedTo is the position up to which jobs are counted as due.
	countedTo place
	parking   parking
	ticket    TicketRow
	// arrival is the queue's order of arrival among the work that waits for the same lock or keys. Each claim
	// moves it to the back.
	arrival uint64
	// freedAt is when a key or a lock last stopped blocking the queue, or 0; see pool.agesByKey.
	freedAt Instant
	// since is when the queue's first job began to wait, or 0 below feature level 5; see fair_aside_bound.go.
	since Instant
}

// queueItem keys a ready queue in dueIndex.dueQueues.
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
	return cmp.Or(
		cmp.Compare(a.row.group, b.row.group), cmp.Compare(a.row.size.meter, b.row.size.meter), cmp.Compare(a.row.size.least, b.row.size.least),
		a.row.keys.compare(b.row.keys),
	) < 0
}

// queueName identifies a queue.
type queueName struct {
	flow  *flow
	route string
	group string
	size  jobSize
	keys  queueKeys
}

func (q *queue) name() queueName {
	return queueName{q.route.flow, q.route.name, q.group, q.size, q.keys}
}

// placeholder returns a queue that is in no index. It only gives its name to jobs that are not queued.
func (n queueName) placeholder() *queue {
	return &queue{route: &route{flow: n.flow, name: n.route}, group: n.group, size: n.size, keys: n.keys}
}

// plain reports whether n names a route's default queue, for jobs without a group, a size or keys.
func (n queueName) plain() bool {
	return n.group == "" && n.size == jobSize{} && n.keys == queueKeys{}
}

// queueOf returns the named queue, creating it on first use. A queue is dropped with its last job.
func (x *dueIndex) queueOf(key queueName) *queue {
	r := x.routeOf(key.flow, key.route)
	q := r.plain
	if !key.plain() {
		q = x.otherQueues.Get(key)
	}
	if q != nil {
		return q
	}
	key.keys.keys = Keys(strings.Clone(string(key.keys.keys))) // or it would keep the unread keys of its first job
	q = &queue{route: r, group: key.group, size: key.size, keys: key.keys}
	r.queues++
	q.charge(1)
	if q.keyed() {
		x.newKeyed++
	}
	if key.plain() {
		r.plain = q
	} else {
		x.otherQueues.Set(key, q)
	}
	if q.group != "" {
		x.joinGroup(q)
	}
	return q
}

// dropQueue removes an empty queue, and its route if that has no other queue.
func (x *dueIndex) dropQueue(q *queue) {
	if key := q.name(); key.plain() {
		q.route.plain = nil
	} else {
		x.otherQueues.Delete(key)
	}
	if q.group != "" {
		x.leaveGroup(q)
	}
	q.route.queues--
	q.charge(-1)
	if q.route.queues == 0 {
		x.routes.Delete(routeKey{q.route.flow, q.route.name})
		q.route.charge(-1)
	}
}

// key returns the key of a position in the queue.
func (q *queue) key(at place) treeKey { return treeKey{q.handle, at} }

// start is the key before the queue's jobs.
func (q *queue) start() treeKey { return q.key(place{first: beginning}) }

// firstQueued returns the queue's first job that is not delayed.
func (x *dueIndex) firstQueued(q *queue) (treeItem, bool) {
	if q.queued == q.retries {
		return treeItem{}, false
	}
	return x.queued.firstFrom(q.front, q.start())
}

// firstRetry returns the queue's first delayed job.
func (x *dueIndex) firstRetry(q *queue) (treeItem, bool) {
	if q.retries == 0 {
		return treeItem{}, false
	}
	return x.delayed.firstFrom(q.retryFront, q.start())
}

// enqueue adds a job to its queue. A job whose due time is later than its position's (a retry) goes into
// dueIndex.delayed even if it is already due, so queues become ready in order of due time, regardless of when a
// failure was noticed.
func (x *dueIndex) enqueue(e *dueJob) {
	to := e.queue.name()
	to.flow = x.flowFor(e)
	to.keys = x.queueKeys(to.flow.tenant, e.key, e.terms(), e.category, e.seq)
	x.setQueue(e, to)
	e.delayed = e.due > e.first
	x.link(e)
	if q := e.queue; q.row != nil && q.head.first <= x.w && q.head.compare(e.place()) < 0 { // it stays ready, with the same head
		x.setTimer(q, x.nextUncounted(q))
		return
	}
	x.refresh(e.queue)
}

// link packs a job, and inserts it into dueIndex.queued or dueIndex.delayed.
func (x *dueIndex) link(e *dueJob) {
	q := e.queue
	x.jobs.pack(e)
	if q.row != nil && q.head == e.place() { // it was unlinked to be written
		q.setFirst(e)
	}
	q.queued++
	q.countInGroup(1)
	x.indexTerms(e, true)
	q.route.flow.lane.retrying.set(e, true)
	if e.delayed {
		q.retries++
		x.delayed.set(e, true)
		return
	}
	x.queued.setNear(&q.back, e, true)
	if q.row != nil && e.place().compare(q.row.countedTo) <= 0 {
		x.countDue(q, 1)
	}
}

// dequeue removes a job from its queue, and drops the queue if that empties it.
func (x *dueIndex) dequeue(e *dueJob) {
	q := e.queue
	x.unlink(e)
	x.refresh(q)
	if q.queued == 0 {
		x.dropQueue(q)
	}
}

// unlink reverses link.
func (x *dueIndex) unlink(e *dueJob) {
	q := e.queue
	q.queued--
	q.countInGroup(-1)
	x.indexTerms(e, false)
	q.route.flow.lane.retrying.set(e, false)
	if e.delayed {
		q.retries--
		x.delayed.setNear(&q.retryFront, e, false)
		return
	}
	x.queued.setNear(&q.front, e, false)
	if q.row != nil && e.place().compare(q.row.countedTo) <= 0 {
		x.countDue(q, -1)
	}
}

// countDue adds n to the due counts of the queue and its flow. If the jobs are in the fair queue, it also adds n to
// the depth of their track and lane.
func (x *dueIndex) countDue(q *queue, n int64) {
	q.counted += n
	f := q.route.flow
	if f.tenant.competesWithItself() { // so that what it reserves from the tenant's other work is rechecked
		x.fair.markDirty(f)
	}
	if q.paused() {
		f.pausedDue += n
		if f.row.totals.held == Paused {
			x.fair.writeFlow(f).totals.due += n
		}
		return
	}
	if q.parked() {
		f.parkedDue += n
		x.fair.writeFlow(f).totals.due += n
		return
	}
	f.due += n
	if f.lane.batch.Linger > 0 {
		x.fair.markDirty(f)
	}
	row := x.fair.writeFlow(f)
	row.totals.due += n
	if row.sources[fromJobs].state.queued() {
		row.totals.depth += n
		f.lane.depth += n
		f.track.depth += n
		row.totals.dueDepth += n
		f.track.dueDepth += n
	}
}
