package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A waiter that a concurrent KEY bucket refuses has no time to wait for. It is parked in its flow's line for that
// key, in pool.capLines, and the end of a permit checks only the front of that line.

// inCapLine reports whether a waiter with this parking is in the line for the key that it names.
func (p parking) inCapLine() bool { return Reason(p.Reason) == KeyCap }

// firstInCapLine returns the flow's first waiter in the line for a key, or nil.
func (f *flow) firstInCapLine(key, value string) *waiter {
	first, ok := collection.AtOrAfter(f.lane.pool.capLines, keyWaiter{flow: f.num, key: key, value: value})
	if !ok || first.flow != f.num || first.key != key || first.value != value {
		return nil
	}
	return first.waiter
}

// countInCapLine adds a parked waiter to its line if n is 1, and removes it if n is -1. The next one gets a timer
// when the first leaves, because that may never take the tokens that it was woken for.
func (wl *waitList) countInCapLine(w *waiter, n int64) {
	f, p, key := w.flow, w.flow.lane.pool, w.row.parking.key
	value, _ := w.Keys.Get(key)
	f.inCapLines += n
	if setOrDelete(p.capLines, keyWaiter{flow: f.num, key: key, value: value, seq: w.seq, waiter: w}, n > 0); n > 0 {
		return
	}
	if next := f.firstInCapLine(key, value); next != nil && next.seq > w.seq && next.row.parking.until == logtime.Never {
		p.parked.Delete(deadline{logtime.Never, next})
		wl.writeWaiter(next).parking.until = wl.t.Add(reserve.RecheckAfter)
		p.parked.Set(deadline{next.row.parking.until, next})
	}
}

// advanceCapLines checks the front of the tenant's lines for these keys.
func (wl *waitList) advanceCapLines(t *tenant, keys Keys) {
	if t.pool.capLines.Len() == 0 {
		return
	}
	for key, value := range keys.All() {
		for _, f := range t.flows {
			if f.inCapLines > 0 {
				wl.advanceCapLine(f, key, value)
			}
		}
	}
}

// advanceCapLine checks a line's waiters until one stays in it or is queued. The grant of that one continues.
func (wl *waitList) advanceCapLine(f *flow, key, value string) {
	for w := f.firstInCapLine(key, value); w != nil; w = f.firstInCapLine(key, value) {
		to := wl.parkingOf(w, wl.t)
		if to != w.row.parking {
			wl.park(w, to)
		}
		if w.queued || to.inCapLine() && to.key == key {
			return
		}
	}
}
