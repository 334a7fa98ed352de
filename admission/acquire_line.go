package admission

import (
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A concurrent KEY bucket frees tokens when a permit ends, not at a known time. A waiter that such a bucket refuses
// is therefore parked in a "cap line": a FIFO list for its flow and key, stored in pool.capLines. When a permit
// ends, each affected line is checked from the front, usually no further than its first waiter.

// inCapLine reports whether the work is parked on its tenant's concurrent KEY bucket, because p.key is full or paused.
func (p parking) inCapLine() bool {
	return (Reason(p.Reason) == KeyCap || Reason(p.Reason) == KeyPaused) && !p.onValue()
}

// capLine returns the search key for the start of the parked waiter's line in pool.capLines.
func (w *waiter) capLine() keyWaiter {
	key := keyID{name: w.row.parking.key}
	key.value, _ = w.Keys.Get(key.name)
	return keyWaiter{tenantKey: tenantKey{w.flow.tenant, key}, flow: w.flow.num}
}

// countInCapLine adds a parked waiter to its cap line if n is 1, and removes it if n is -1. When the first waiter
// leaves, the next waiter gets a recheck timer. The first may never take the tokens that it was woken for, and
// without the timer the next would wait for a permit that does not exist.
func (wl *waitList) countInCapLine(w *waiter, n int64) {
	f, p, line := w.flow, w.flow.lane.pool, w.capLine()
	f.inCapLines += n
	if w.row.parking.reason() == KeyPaused {
		f.onPausedKeys += n
	}
	setOrDelete(p.capLines, keyWaiter{tenantKey: line.tenantKey, flow: f.num, seq: w.seq, waiter: w}, n > 0)
	if n > 0 {
		return
	}
	if next := firstWaiterIn(p.capLines, line); next != nil && next.seq > w.seq && next.row.parking.until == logtime.Never {
		p.parked.Delete(deadline{logtime.Never, next})
		wl.writeWaiter(next).parking.until = wl.t.Add(reserve.RecheckAfter)
		p.parked.Set(deadline{next.row.parking.until, next})
	}
}

// advanceCapLines calls advanceLines for the tenant's keys, if the pool has any cap lines.
func (wl *waitList) advanceCapLines(t *tenant, keys Keys) {
	if t.pool.capLines.Len() > 0 {
		wl.advanceLines(t.appendKeys(nil, keys))
	}
}

// advanceLines rechecks the waiters of each cap line (see the top of this file) for these keys, from the front,
// until one stays in the line or returns to its flow's queue. In the latter case the line advances again when that
// waiter is granted.
func (wl *waitList) advanceLines(keys []tenantKey) {
	var fronts []*waiter
	for _, key := range distinct(keys) {
		fronts = key.appendFirsts(fronts, key.tenant.pool.capLines)
	}
	for len(fronts) > 0 {
		checked := wl.recheck(fronts)
		fronts = nil
		var left []keyWaiter
		for _, r := range checked {
			line := r.capLine()
			wl.move(r)
			if !r.queued && (!r.to.inCapLine() || r.to.key != line.name) {
				left = append(left, line)
			}
		}
		for _, line := range left {
			if next := firstWaiterIn(line.tenant.pool.capLines, line); next != nil {
				fronts = append(fronts, next)
			}
		}
	}
}
