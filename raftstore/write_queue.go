package raftstore

import (
	"math"
	"sync"
	"time"

	"github.com/admitd/admit/admission"
)

// queue holds the operations that are waiting for the proposer.
type queue struct {
	mu sync.Mutex
	// closed is the error that push returns once the queue is closed, or nil.
	closed  error
	classes [classes]classQueue
	// detaches are proposed before all other operations, so that a resent Acquire never overtakes the
	// Detach of its first call. Their load counts towards the leases class.
	detaches  ring
	occupancy occupancy
	// inFlight is each tenant's work in the log entry in flight, which occupancy counts until that entry is
	// applied.
	inFlight []occupied
	short    shortEntries
	// pace is the commit time of the last log entry, for drainTime.
	pace time.Duration
}

// classQueue holds the items of one class, in two rings. Calls whose tenant, lane or pool has little queued are
// light (see occupancy), and the rest are heavy.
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

// turnedAway is a call that the queue refused, with the error.
type turnedAway struct {
	call *call
	why  error
}

// pushEach pushes each call under one lock, and returns those that were refused.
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

// These are thresholds for how many times less a call's tenant, lane or pool has queued than a typical one
// (occupant.timesSmaller). Above roomRatio, the call may fill the queue to twice its limit. Above lightRatio, it
// counts as light, and is served ahead of its class's heavy calls, unless it would overtake its tenant's own.
const roomRatio, lightRatio = 2, 8

// arriveLocked sets the occupant of each item of a call, and returns the smallest of their timesSmaller ratios.
// Each tenant in a large call is judged as if it had all of the call's rows. A batch with one row for each of
// many tenants would otherwise count as light.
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
	case light && !c.heavy.has(it): // or it would overtake its tenant's earlier items
		c.light.push(it)
	default:
		c.heavy.push(it)
	}
}

// putBack requeues an item that was taken for the last log entry, even if the queue is full.
func (q *queue) putBack(it *item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it.occupant = q.occupancy.of(it.flow) // a sweep may have deleted the earlier one
	q.pushLocked(it, false)
}

// drainTime estimates how long it takes to commit that much queued load (see loadOf), and is at least 10 ms.
func (q *queue) drainTime(load int) time.Duration {
	entries := time.Duration(1 + load/maxEntryRows)
	return max(10*time.Millisecond, entries*q.pace.Round(time.Millisecond))
}

// close makes later pushes fail with why, and removes and returns the queued items.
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

// took records the commit time of the log entry in flight.
func (q *queue) took(d time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pace = d
	q.occupancy.advance(d)
	q.short.end(q.endFlightLocked(), d)
}

// loads returns the queued load of each class.
func (q *queue) loads() (loads [classes]int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range classes {
		loads[k] = q.loadLocked(k)
	}
	return loads
}

// rows returns the sum of item.rows over all queued items.
func (q *queue) rows() (rows int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for k := range q.classes {
		rows += q.classes[k].light.rows + q.classes[k].heavy.rows
	}
	return rows + q.detaches.rows
}
