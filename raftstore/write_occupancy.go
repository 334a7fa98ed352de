package raftstore

import (
	"math"
	"time"
)

// occupancy distinguishes light callers from a flood. It measures how much work (see item.rows) each pool, lane
// and tenant keeps in the write queue and in the log entry in flight. A call is light if its tenant, lane or pool
// has far less than a typical other tenant, lane or pool (see lightRatio). Call rates would not work: each of
// 2,000 tenants that call in a loop has a low rate, but always has a call waiting.
//
// Its clock is the time that log entries have taken, so it stands still on an idle node.
type occupancy struct {
	now, swept time.Duration
	root       occupant
}

const (
	// negligibleRows is added to an occupant's size when it is compared with its siblings. As a
	// result, no occupant counts as light if its typical sibling has less than half a row waiting.
	negligibleRows = 0.5 / lightRatio
	// occupancyWindow is the time constant of an occupant's average.
	occupancyWindow = time.Second
	// typicalWindow is the number of arriving rows over which occupant.typical is averaged.
	typicalWindow = maxEntryRows
)

// occupant is the use of the write queue by one pool, lane or tenant. They form a tree in that order.
type occupant struct {
	parent *occupant
	// rows counts the rows that are queued or in flight. mean is its moving average as of the time at.
	rows int
	mean float64
	at   time.Duration
	// typical is the average size of this occupant's children, weighted by their arriving rows.
	typical float64
	// children has each child that has rows or was seen since the last sweep. Idle ones stay only while their mean is at
	// least negligibleRows, so their number at each level of the tree is at most the queue's average length divided by
	// negligibleRows.
	children map[string]*occupant
}

// of returns the occupant for a flow's tenant. It creates it, and those of its lane and pool, if
// necessary.
func (o *occupancy) of(flow flowKey) *occupant {
	parent := &o.root
	for _, name := range [...]string{flow.pool, flow.lane, flow.tenant} {
		n := parent.children[name]
		if n == nil {
			n = &occupant{parent: parent, at: o.now}
			if parent.children == nil {
				parent.children = make(map[string]*occupant)
			}
			parent.children[name] = n
		}
		n.meanAt(o.now)
		parent = n
	}
	return parent
}

func (n *occupant) size(extra int) float64 { return max(n.mean, float64(n.rows+extra)) }

// timesSmaller compares a tenant, its lane and its pool with their typical siblings, and returns
// the largest ratio of typical size to own size. extra is added to their current rows.
func (n *occupant) timesSmaller(extra int) (most float64) {
	for ; n.parent != nil; n = n.parent {
		most = max(most, n.parent.typical/(n.size(extra)+negligibleRows))
	}
	return most
}

// offer updates the typical sizes for a tenant's arriving rows, whether or not the queue accepts
// them.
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

// advance moves the clock forward by d. Once per occupancyWindow, it deletes idle occupants.
func (o *occupancy) advance(d time.Duration) {
	o.now += d
	if o.now-o.swept < occupancyWindow {
		return
	}
	o.swept = o.now
	o.root.sweep(o.now)
}

// sweep deletes the idle occupants below n.
func (n *occupant) sweep(now time.Duration) {
	for name, child := range n.children {
		if child.rows == 0 && child.meanAt(now) < negligibleRows {
			delete(n.children, name)
		} else {
			child.sweep(now)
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
