package raftstore

import (
	"sync"
	"time"

	"github.com/admitd/admit/admission"
)

// class is the urgency of an operation. What frees room goes before what takes
// it, and what merely announces work goes last.
type class uint8

const (
	control class = iota
	leases
	grants
	schedules
	classes
)

var classNames = [classes]string{"control", "leases", "grants", "schedules"}

// classLoads bounds the load of each class's queue. As each has its own, no
// flood of Acquires makes a Release be refused. A queue that is full takes as much
// again of flows that have less than their equal part of it: who floods it keeps
// nobody else out.
var classLoads = [classes]int{256, 64 << 10, 32 << 10, 32 << 10}

// bytesPerLoad makes a large operation count as several, so that classLoads also bounds
// memory: keys and costs can add 12 KiB to an Acquire.
const bytesPerLoad = 1 << 10

// flowKey says whose turn it is within a class.
type flowKey struct{ pool, tenant string }

// waitRows is what an Acquire costs to apply that gets in line, by one that does not.
const waitRows = 4

// classify returns an operation's class, its flow, and how many rows it may
// touch: what it costs to apply.
func classify(op admission.Op) (class, flowKey, int) {
	switch op := op.(type) {
	case *admission.Release:
		return leases, flowKey{}, 1
	case *admission.Renew:
		return leases, flowKey{}, max(1, len(op.Tokens))
	case admission.Detach:
		return leases, flowKey{}, 1 // it frees a place in line, perhaps the first
	case *admission.Acquire:
		if op.MaxWait > 0 {
			return grants, flowKey{op.Pool, op.Tenant}, waitRows
		}
		return grants, flowKey{op.Pool, op.Tenant}, 1
	case *admission.LeaseShare:
		return grants, flowKey{op.Pool, op.Tenant}, 1
	case *admission.Take:
		return grants, flowKey{pool: op.Pool}, max(1, len(op.Parts))
	case *admission.ReportDemand:
		return grants, flowKey{op.Pool, op.Tenant}, 1
	case *admission.NextDue:
		return grants, flowKey{pool: op.Pool}, max(1, op.MaxItems)
	case *admission.Schedule:
		if len(op.Entries) == 0 {
			return schedules, flowKey{pool: op.Pool}, 1
		}
		return schedules, flowKey{op.Pool, op.Entries[0].Tenant}, len(op.Entries)
	case *admission.Publish:
		if len(op.Events) == 0 {
			return schedules, flowKey{pool: op.Pool}, 1
		}
		return schedules, flowKey{op.Pool, op.Events[0].Tenant}, len(op.Events)
	case *admission.CommitOffset:
		return schedules, flowKey{op.Pool, op.Consumer.Tenant}, 1
	case *admission.DeleteConsumer:
		return schedules, flowKey{op.Pool, op.Tenant}, 1
	case *admission.Redrive:
		return schedules, flowKey{op.Pool, op.Filter.Tenant}, admission.MaxRedrive
	case *admission.PurgeDead:
		return schedules, flowKey{op.Pool, op.Filter.Tenant}, admission.MaxRedrive
	case *admission.CancelEntries:
		return schedules, flowKey{op.Pool, op.Tenant}, admission.MaxRedrive
	case admission.Unschedule:
		return schedules, flowKey{op.Pool, op.Tenant}, 1
	case *admission.PutTenants:
		return control, flowKey{pool: op.Pool}, max(1, len(op.Rows))
	}
	return control, flowKey{}, 1
}

// loadOf is what an operation costs to keep: its rows, unless it brings none
// with it.
func loadOf(op admission.Op, rows int) int {
	switch op.(type) {
	case *admission.Acquire, *admission.NextDue, *admission.PutTenants:
		return 1
	}
	return rows
}

// queue holds what waits for the proposer.
type queue struct {
	mu sync.Mutex
	// closed is why nothing may be added any more, or nil.
	closed  error
	classes [classes]classQueue
	// pace is how long the last entry took, for estimates.
	pace time.Duration
	// lastSingle is when a call was seen last that is not bulk.
	lastSingle time.Time
	// leftOut is that of the last entry. Its first item leads the next: a large one might
	// else never find room.
	leftOut *ring
}

// classQueue is what waits of one class: the items of bulk calls, and those of all others.
type classQueue struct{ single, bulk ring }

func (c *classQueue) load() int { return c.single.load + c.bulk.load }

func (c *classQueue) ringOf(call *call) *ring {
	if call.bulk {
		return &c.bulk
	}
	return &c.single
}

// push adds all of a call's items, or none.
func (q *queue) push(c *call) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.addLocked(c)
}

// turnedAway is a call that found no room, and why.
type turnedAway struct {
	call *call
	why  error
}

// pushEach is push for each of many calls, at once.
func (q *queue) pushEach(calls []*call) (refused []turnedAway) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range calls {
		if err := q.addLocked(c); err != nil {
			refused = append(refused, turnedAway{c, err})
		}
	}
	return refused
}

func (q *queue) addLocked(c *call) error {
	if q.closed != nil {
		return q.closed
	}
	var load [classes]int
	for i := range c.items {
		load[c.items[i].class] += c.items[i].load
	}
	for k, n := range load {
		if n > 0 && !q.classes[k].fits(c, class(k), n) {
			return &OverloadedError{Queue: classNames[k], RetryAfter: q.drainTime(q.classes[k].load())}
		}
	}
	for i := range c.items {
		q.classes[c.items[i].class].ringOf(c).push(&c.items[i])
	}
	return nil
}

// putBack adds an item that was taken, whether there is room or not.
func (q *queue) putBack(it *item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.classes[it.class].ringOf(it.call).push(it)
}

// drainTime estimates how long it takes to work off a load. At least 10 ms.
func (q *queue) drainTime(load int) time.Duration {
	entries := time.Duration(1 + load/maxEntryRows)
	return max(10*time.Millisecond, entries*q.pace.Round(time.Millisecond))
}

// fill takes the items of the next entry, most urgent class first. Those whose
// callers have gone are dropped on the way.
func (q *queue) fill(now time.Time) []*item {
	e := q.take(now)
	for _, it := range e.dropped {
		it.call.finish()
	}
	return e.items
}

func (q *queue) take(now time.Time) (e draft) {
	q.mu.Lock()
	defer q.mu.Unlock()
	bulk := q.bulkRows(now)
	if q.leftOut != nil {
		e.takeFirst(q.leftOut, now)
	}
	for k := range q.classes {
		e.take(&q.classes[k].bulk, bulk, now)
		e.take(&q.classes[k].single, maxEntryRows, now)
	}
	q.leftOut = e.leftOut
	return e
}

const (
	// A call is bulk that has several items, and more than fewRows in them.
	fewRows = 32
	// singlesStay is for how long after a call that is not bulk others are expected.
	singlesStay = 100 * time.Millisecond
	// Meanwhile bulk gets a row of an entry for each timePerRow that the last one took,
	// within these bounds.
	timePerRow          = 16 * time.Microsecond
	leastBulk, mostBulk = maxEntryRows / 16, maxEntryRows * 3 / 8
)

// bulkRows returns how many rows of the next entry are for the bulk calls of each class. Who asks
// for one permit waits for the entry under way and then for its own, so both are kept short while
// there are such callers: the less an entry takes anyhow, the shorter. A slow disk wants large ones.
func (q *queue) bulkRows(now time.Time) int {
	for k := range q.classes {
		if q.classes[k].single.load > 0 {
			q.lastSingle = now
		}
	}
	if now.Sub(q.lastSingle).Abs() > singlesStay {
		return maxEntryRows
	}
	return min(max(int(q.pace/timePerRow), leastBulk), mostBulk)
}

// draft is an entry that is being filled.
type draft struct {
	items       []*item
	rows, bytes int
	// leftOut is the ring whose first item found no room, or nil. None passes it.
	leftOut *ring
	// dropped are the items whose callers have gone.
	dropped []*item
}

// take adds items of a ring until they come to so many rows.
func (e *draft) take(from *ring, most int, now time.Time) {
	most += e.rows
	for from.peek() != nil && e.rows < most && e.leftOut == nil {
		e.takeFirst(from, now)
	}
}

// takeFirst adds the first item of a ring that has one, or drops it, or leaves it out.
func (e *draft) takeFirst(from *ring, now time.Time) {
	switch it := from.peek(); {
	case len(e.items) > 0 && (e.rows+it.rows > maxEntryRows || e.bytes+len(it.op) > maxEntryBytes):
		e.leftOut = from
	case it.call.seal(now):
		e.items = append(e.items, from.pop())
		e.rows, e.bytes = e.rows+it.rows, e.bytes+len(it.op)
	default:
		e.dropped = append(e.dropped, from.pop())
	}
}

// close refuses what comes and returns what is queued.
func (q *queue) close(why error) []*item {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed, q.leftOut = why, nil
	var items []*item
	for k := range q.classes {
		for _, r := range []*ring{&q.classes[k].single, &q.classes[k].bulk} {
			for r.peek() != nil {
				items = append(items, r.pop())
			}
		}
	}
	return items
}

// took notes how long an entry took.
func (q *queue) took(d time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pace = d
}

// loads returns what is queued in each class.
func (q *queue) loads() (loads [classes]int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range q.classes {
		loads[k] = q.classes[k].load()
	}
	return loads
}

// rows returns how many rows all that is queued may touch.
func (q *queue) rows() (rows int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range q.classes {
		rows += q.classes[k].single.rows + q.classes[k].bulk.rows
	}
	return rows
}

// fits says whether there is room for a call's items of class k, of that load. An empty
// queue takes anything, lest a large call never fit.
func (c *classQueue) fits(call *call, k class, load int) bool {
	most := classLoads[k]
	switch {
	case c.load() == 0 || c.load()+load <= most:
		return true
	case c.load()+load > 2*most:
		return false
	}
	for i := range call.items {
		if it := &call.items[i]; it.class == k {
			have := c.single.loadOf(it.flow) + c.bulk.loadOf(it.flow)
			if (have+load)*(len(c.single.flows)+len(c.bulk.flows)+1) > most {
				return false
			}
		}
	}
	return true
}
