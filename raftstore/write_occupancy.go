package raftstore

import (
	"math"
	"time"
)

// occupancy tells light callers from a flood. It measures how many rows each pool, lane and tenant keeps in the queue and
// in the log entry in flight. Call rates would not do: each of 2,000 tenants that call in a loop has a low rate, but always
// has a call waiting.
//
// Its clock is the time that log entries have taken, so it stands still on an idle node.
type occupancy struct {
	now, swept time.Duration
	root       occupant
	// occupants has those with rows, those seen since the last sweep, and at most 1/negligibleRows others for each row
	// of the queue's average length.
	occupants map[occupantKey]*occupant
}

const (
	// negligibleRows is added to an occupant's rows when it is compared. So nobody is light beside siblings that have a
	// call waiting less than half of the time.
	negligibleRows = 0.5 / lightRatio
	// occupancyWindow is the time constant of an occupant's average.
	occupancyWindow = time.Second
	// typicalWindow is the number of arriving rows over which the typical sibling is averaged.
	typicalWindow = maxEntryRows
)

// occupant is a pool, a lane or a tenant.
type occupant struct {
	parent *occupant
	// rows are queued or in flight. mean is their moving average until at.
	rows int
	mean float64
	at   time.Duration
	// typical is the size of the occupants below it, averaged over their arriving rows.
	typical float64
}

type occupantKey struct {
	parent *occupant
	name   string
}

// of returns a flow's tenant.
func (o *occupancy) of(flow flowKey) *occupant {
	if o.occupants == nil {
		o.occupants = make(map[occupantKey]*occupant)
	}
	parent := &o.root
	for _, name := range [...]string{flow.pool, flow.lane, flow.tenant} {
		key := occupantKey{parent, name}
		n := o.occupants[key]
		if n == nil {
			n = &occupant{parent: parent, at: o.now}
			o.occupants[key] = n
		}
		n.meanAt(o.now)
		parent = n
	}
	return parent
}

func (n *occupant) size(extra int) float64 { return max(n.mean, float64(n.rows+extra)) }

// timesSmaller returns how many times smaller than its typical sibling a tenant, its lane or its pool is, with extra rows.
func (n *occupant) timesSmaller(extra int) (most float64) {
	for ; n.parent != nil; n = n.parent {
		most = max(most, n.parent.typical/(n.size(extra)+negligibleRows))
	}
	return most
}

// offer counts a tenant's arriving rows towards what is typical, whether or not they find room.
func (n *occupant) offer(rows, extra int) {
	for ; n.parent != nil; n = n.parent {
		n.parent.typical += (n.size(extra) - n.parent.typical) * float64(rows) / float64(rows+typicalWindow)
	}
}

// add changes the rows of a tenant, its lane and its pool.
func (o *occupancy) add(tenant *occupant, rows int) {
	for n := tenant; n.parent != nil; n = n.parent {
		n.meanAt(o.now)
		n.rows += rows
	}
}

// advance lets time pass, and once in a window forgets who has gone.
func (o *occupancy) advance(d time.Duration) {
	if o.now += d; o.now-o.swept < occupancyWindow {
		return
	}
	o.swept = o.now
	for key, n := range o.occupants {
		if n.rows == 0 && n.meanAt(o.now) < negligibleRows {
			delete(o.occupants, key)
		}
	}
}

func (n *occupant) meanAt(now time.Duration) float64 {
	if now != n.at {
		n.mean += (n.mean - float64(n.rows)) * math.Expm1(float64(n.at-now)/float64(occupancyWindow))
		n.at = now
	}
	return n.mean
}
