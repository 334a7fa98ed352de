package admission

import (
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A waiter that a concurrent KEY bucket refuses has no time to wait for. It is parked in its flow's line for that
// key, in pool.capLines, and the end of a permit checks only the front of that line.

// inCapLine reports whether a waiter with this parking is in the line for the key that it names.
func (p parking) inCapLine() bool { return Reason(p.Reason) == KeyCap || Reason(p.Reason) == KeyPaused }

// capLine returns the front of the line that a parked waiter is in.
func (w *waiter) capLine() keyWaiter {
	key := keyID{name: w.row.parking.key}
	key.value, _ = w.Keys.Get(key.name)
	return keyWaiter{tenantKey: tenantKey{w.flow.tenant, key}, flow: w.flow.num}
}

// countInCapLine adds a parked waiter to its line if n is 1, and removes it if n is -1. The next one gets a timer
// when the first leaves, because that may never take the tokens that it was woken for.
func (wl *waitList) countInCapLine(w *waiter, n int64) {
	f, p, line := w.flow, w.flow.lane.pool, w.capLine()
	if f.inCapLines += n; w.row.parking.reason() == KeyPaused {
		f.onPausedKeys += n
	}
	if setOrDelete(p.capLines, keyWaiter{tenantKey: line.tenantKey, flow: f.num, seq: w.seq, waiter: w}, n > 0); n > 0 {
		return
	}
	if next := firstWaiterIn(p.capLines, line); next != nil && next.seq > w.seq && next.row.parking.until == logtime.Never {
		p.parked.Delete(deadline{logtime.Never, next})
		wl.writeWaiter(next).parking.until = wl.t.Add(reserve.RecheckAfter)
		p.parked.Set(deadline{next.row.parking.until, next})
	}
}

// advanceCapLines checks the front of the tenant's lines for these keys.
func (wl *waitList) advanceCapLines(t *tenant, keys Keys) {
	if t.pool.capLines.Len() > 0 {
		wl.advanceLines(t.appendKeys(nil, keys))
	}
}

// advanceLines checks the waiters of each line for these keys, until one stays in it or is queued. The grant of that
// one continues.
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
			if wl.move(r); !r.queued && (!r.to.inCapLine() || r.to.key != line.name) {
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
