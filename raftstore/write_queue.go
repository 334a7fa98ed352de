package raftstore

import (
	"math"
	"sync"
	"time"

	"github.com/admitd/admit/admission"
)

// queue holds what waits for the proposer.
type queue struct {
	mu sync.Mutex
	// closed is why nothing may be added any more, or nil.
	closed  error
	classes [classes]classQueue
	// detaches go before all else, so that an Acquire that is sent again never passes the Detach of its first call.
	// They count as leases.
	detaches  ring
	occupancy occupancy
	// inFlight are the rows of the last entry, which occupancy counts until it is applied.
	inFlight []occupied
	short    shortEntries
	// pace is how long the last entry took, for estimates.
	pace time.Duration
}

// classQueue is what waits of one class: the items of light calls, and those of all others.
type classQueue struct{ light, heavy ring }

type occupied struct {
	by   *occupant
	rows int
}

func (q *queue) loadLocked(k class) int {
	load := q.classes[k].light.load + q.classes[k].heavy.load
	if k == leases {
		load += q.detaches.load
	}
	return load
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
	smaller := q.arriveLocked(c)
	for k := range classes {
		most := classLoads[k]
		if smaller > roomRatio {
			most *= 2
		}
		// An empty queue accepts anything, or a large call would never fit.
		if have := q.loadLocked(k); load[k] > 0 && have > 0 && have+load[k] > most {
			return &OverloadedError{Queue: classNames[k], RetryAfter: q.drainTime(have)}
		}
	}
	for i := range c.items {
		q.pushLocked(&c.items[i], smaller > lightRatio)
	}
	return nil
}

// The occupant.timesSmaller ratios at which a call may enter a full queue, and counts as light.
const roomRatio, lightRatio = 2, 8

// arriveLocked gives the items of a call their occupants, and returns the least of their ratios. A large call counts in
// full for each, since it may have one row for each of many tenants.
func (q *queue) arriveLocked(c *call) (smaller float64) {
	smaller, extra := math.Inf(1), 0
	if c.rows > fewRows {
		extra = c.rows
	}
	for i := range c.items {
		it := &c.items[i]
		it.occupant = q.occupancy.of(it.flow)
		smaller = min(smaller, it.occupant.timesSmaller(extra))
	}
	for i := range c.items {
		c.items[i].occupant.offer(c.items[i].rows, extra)
	}
	return smaller
}

func (q *queue) pushLocked(it *item, light bool) {
	q.occupancy.add(it.occupant, it.rows)
	if light && it.class >= grants { // a light Release gains too little from short entries
		q.short.lightCame = true
	}
	_, detach := it.request.(admission.Detach)
	switch c := &q.classes[it.class]; {
	case detach:
		q.detaches.push(it)
	case light && !c.heavy.has(it): // or it would pass its own flow
		c.light.push(it)
	default:
		c.heavy.push(it)
	}
}

// putBack adds an item of the last entry again, whether there is room or not.
func (q *queue) putBack(it *item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pushLocked(it, false)
}

// drainTime estimates how long it takes to work off a load. At least 10 ms.
func (q *queue) drainTime(load int) time.Duration {
	entries := time.Duration(1 + load/maxEntryRows)
	return max(10*time.Millisecond, entries*q.pace.Round(time.Millisecond))
}

// close refuses what comes and returns what is queued.
func (q *queue) close(why error) []*item {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = why
	var items []*item
	rings := []*ring{&q.detaches}
	for k := range q.classes {
		rings = append(rings, &q.classes[k].light, &q.classes[k].heavy)
	}
	for _, r := range rings {
		for r.peek() != nil {
			items = append(items, r.pop())
		}
	}
	return items
}

// took notes how long an entry took.
func (q *queue) took(d time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pace = d
	q.occupancy.advance(d)
	q.short.end(q.endFlightLocked(), d)
}

// loads returns what is queued in each class.
func (q *queue) loads() (loads [classes]int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range classes {
		loads[k] = q.loadLocked(k)
	}
	return loads
}

// rows returns how many rows all that is queued may touch.
func (q *queue) rows() (rows int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range q.classes {
		rows += q.classes[k].light.rows + q.classes[k].heavy.rows
	}
	return rows + q.detaches.rows
}
