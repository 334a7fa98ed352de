package admission

import (
	"math"

	"github.com/admitd/admit/admission/internal/limit"
)

// need is what somebody needs to be granted a permit, besides what the demand
// says already.
type need struct {
	limit.Usage
	// noWait says that it is refused rather than queued.
	noWait bool
	// slotless says that it takes tokens only.
	slotless bool
	// single says that it is no entry, and so never part of a batch.
	single bool
	lock   string
	job    string
	// seq is its place in line; what does not wait comes after all that does.
	seq uint64
}

// notInLine is the seq of what does not wait. That of an entry is 0: no waiter of its own
// demand holds it.
const notInLine = math.MaxUint64

func (a *Acquire) need() need {
	return need{single: true, Usage: a.usage(), noWait: a.MaxWait == 0, slotless: a.RateOnly, lock: a.LockKey, job: a.DedupeKey, seq: notInLine}
}

func (w *waiter) need() need {
	n := need{single: true, Usage: w.Usage, slotless: w.slotless, job: w.jobKey, seq: w.seq}
	if w.lock != nil {
		n.lock = w.lock.name.key
	}
	return n
}

// fits reports whether the flow may be granted that now: slots, reserves, buckets, caps, keys
// and pauses, all together.
func (s *State) fits(d *demand, n need, now Instant) bool {
	t, l := d.tenant, d.lane
	if t.paused() || l.paused || l.yielding || n.single && l.batch.Only {
		return false
	}
	if !n.slotless && (d.capReason() != ReasonNone || !l.slotFor(d.kind()) || n.noWait && t.slotsReserved()) {
		return false
	}
	if !d.hasTokens(&n.Usage, now) || t.pool.buckets.Selective() != 0 && len(d.reservers(&n, now)) > 0 {
		return false
	}
	live, done := t.duplicate(n.job, now)
	return !live && !done && !t.lockBusy(n.lock, n.seq) && d.shortWaiter(n.seq, now) == nil
}

// capReason returns which cap of its tenant keeps the demand from one more slot.
func (d *demand) capReason() Reason {
	if d.tenant.atCap() {
		return TenantCap
	}
	if d.tenant.laneFull(d.lane) {
		return LaneCap
	}
	return ReasonNone
}
