package raftstore

import "time"

// fill takes the items of the next entry, most urgent class first. Those whose
// callers have gone are dropped on the way.
func (q *queue) fill(now time.Time) []*item {
	e := q.take(now)
	for _, it := range e.dropped {
		it.call.finish()
	}
	return e.items
}

// lightShare is how many times as many rows of a short entry light calls may have as others.
const lightShare = 4

// take gives each class some rows, so that none starves. Unless the entry is to be short, the rest goes by urgency.
func (q *queue) take(now time.Time) (e draft) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.leftOut != nil {
		e.takeFirst(q.leftOut, now)
	}
	e.take(&q.detaches, maxEntryRows, now)
	rows, short := q.short.begin()
	for k := range q.classes {
		e.take(&q.classes[k].light, min(lightShare*rows, maxEntryRows/2), now)
		e.take(&q.classes[k].heavy, rows, now)
	}
	if !short {
		for k := range q.classes {
			e.take(&q.classes[k].light, maxEntryRows, now)
			e.take(&q.classes[k].heavy, maxEntryRows, now)
		}
	}
	q.leftOut = e.leftOut
	q.beginFlightLocked(&e)
	return e
}

// worthWaitingFor returns the rows beyond which the next entry gains little.
func (q *queue) worthWaitingFor() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.short.wanted() {
		return q.short.rows()
	}
	return ampleRows
}

func (q *queue) beginFlightLocked(e *draft) {
	q.endFlightLocked() // the last draft may not have reached the log
	for _, it := range e.dropped {
		q.occupancy.add(it.occupant, -it.rows)
	}
	for _, it := range e.items {
		q.inFlight = append(q.inFlight, occupied{it.occupant, it.rows})
	}
}

func (q *queue) endFlightLocked() (rows int) {
	for _, o := range q.inFlight {
		q.occupancy.add(o.by, -o.rows)
		rows += o.rows
	}
	q.inFlight = q.inFlight[:0]
	return rows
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
