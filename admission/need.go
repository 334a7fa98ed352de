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
	// rateOnly says that it takes tokens only.
	rateOnly bool
	// single says that it is no entry, and so never part of a batch.
	single bool
	lock   string
	job    string
	// seq is its place in line; what does not wait comes after all that does.
	seq uint64
}

// notWaiting is the seq of what does not wait. That of an entry is 0: no waiter of its own
// demand holds it.
const notWaiting = math.MaxUint64

func (a *Acquire) need() need {
	return need{single: true, Usage: a.usage(), noWait: a.MaxWait == 0, rateOnly: a.RateOnly, lock: a.LockKey, job: a.DedupeKey, seq: notWaiting}
}

func (w *waiter) need() need {
	n := need{single: true, Usage: w.Usage, rateOnly: w.rateOnly, job: w.jobKey, seq: w.seq}
	if w.lock != nil {
		n.lock = w.lock.name.key
	}
	return n
}

// fits reports whether the flow may be granted that now: slots, reserves, buckets, caps, keys
// and pauses, all together.
func (s *State) fits(f *flow, n need, now Instant) bool {
	t, l := f.tenant, f.lane
	if t.paused() || l.paused || l.yielding || n.single && l.batch.Only {
		return false
	}
	if !n.rateOnly && (f.capReason() != ReasonNone || !l.slotFor(f.kind()) || n.noWait && t.slotsReserved()) {
		return false
	}
	if !f.hasTokens(&n.Usage, now) || t.pool.buckets.Selective() != 0 && len(f.reservers(&n, now)) > 0 {
		return false
	}
	live, done := t.duplicate(n.job, now)
	return !live && !done && !t.lockBusy(n.lock, n.seq) && f.shortWaiter(n.seq, now) == nil
}

// capReason returns which cap of its tenant keeps the demand from one more slot.
func (f *flow) capReason() Reason {
	if f.tenant.atCap() {
		return TenantCap
	}
	if f.tenant.laneFull(f.lane) {
		return LaneCap
	}
	return ReasonNone
}
