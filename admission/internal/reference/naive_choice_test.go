package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// choices are what the model takes from the engine for one log entry, because order and reservation decide it.
type choices struct {
	// results and ends tell who was granted, queued or shed, which entries were claimed, and the size of a share.
	results []admission.Result
	ends    []admission.WaitEnd
	// yielding has the lanes that yield, paced the POOL buckets that may withhold tokens, and resident the tenants
	// that were not forgotten.
	yielding, paced, resident map[inPool]bool
}

// inPool names a lane, a bucket or a tenant.
type inPool struct{ pool, name string }

// endOf is how the engine ended a wait, or zero.
func (c choices) endOf(w *naiveWaiter) admission.Decision {
	for _, end := range c.ends {
		if end.Waiter == w.key {
			return end.Result.Decision
		}
	}
	return admission.Decision{}
}

// fault records a choice that the accounts do not allow.
func (n *naive) fault(format string, args ...any) {
	n.faults = append(n.faults, fmt.Sprintf(format, args...))
}

func (n *naive) paced(p *naivePool, bucket string) bool {
	return n.given.paced[inPool{p.policy.Name, bucket}]
}

// contested reports whether anything may be kept for others. self is the waiter that asks, or nil.
func (n *naive) contested(p *naivePool, self *naiveWaiter) bool {
	return p.policy.Fairness.Protect || n.thinned || self != nil && len(n.ends) > 0 || len(p.dueEntries(n.latest)) > 0 ||
		slices.ContainsFunc(n.waiters, func(w *naiveWaiter) bool { return w.pool == p && w != self })
}

// withholds reports whether pacing may refuse some work that has these limits.
func (n *naive) withholds(p *naivePool, all []naiveLimit) bool {
	return slices.ContainsFunc(all, func(l naiveLimit) bool { return l.bucket && n.paced(p, l.Name) })
}

// keptIfOwed reports whether some order of the lanes leaves no slot for work that has these limits.
func keptIfOwed(all []naiveLimit) bool {
	return slices.ContainsFunc(all, func(l naiveLimit) bool { return l.mayKeep > 0 && l.Used+1 > l.Capacity-l.mayKeep })
}

// takeOwed takes from a refusal how many slots are kept for reports, if some order of the lanes gives that many.
func takeOwed(all []naiveLimit, got *admission.Shed) {
	for _, told := range got.Blocking {
		for i, l := range all {
			if l.Name == told.Name && l.Reserve < told.Reserve && told.Reserve <= l.mayKeep {
				all[i].Reserve, all[i].reason = told.Reserve, onlyIf(l.Used+1 > l.Capacity-told.Reserve, l.short)
			}
		}
	}
}

// reconcile returns the refusal that the engine must give. plain is the one that the accounts alone make of all the
// work's limits. Reservation and pacing may add limits to it and make it later, but change no count.
func (n *naive) reconcile(p *naivePool, self *naiveWaiter, all []naiveLimit, plain, got *admission.Shed) *admission.Shed {
	contested := n.contested(p, self)
	if got == nil || !contested && !n.withholds(p, all) {
		return plain
	}
	left, exact, reasons := slices.Clone(all), true, []admission.Reason{plain.Reason}
	if p.policy.Fairness.Protect {
		reasons = append(reasons, admission.FairShare)
	}
	for _, told := range got.Blocking {
		i := slices.IndexFunc(left, func(l naiveLimit) bool { return l.blocks() && l.told() == told })
		if i < 0 {
			i, exact = slices.IndexFunc(left, func(l naiveLimit) bool { return n.tightens(p, l, told, contested) }), false
		}
		if i < 0 {
			return plain
		}
		reasons, left[i].reason = append(reasons, left[i].short), admission.ReasonNone
	}
	if len(blocking(left)) > 0 || len(got.Blocking) == 0 {
		return plain
	}
	want := *plain
	want.Blocking = got.Blocking
	if slices.Contains(reasons, got.Reason) && (plain.Reason == admission.ReasonNone || got.Reason < plain.Reason) {
		want.Reason = got.Reason
	}
	if !exact || n.withholds(p, all) {
		want.EarliestExpiry = got.EarliestExpiry
		// A window that outlasts the wait is told if no other time is known.
		if noSooner(got.RetryAfter, plain.RetryAfter) || n.pacedWindow(p, all) || got.RetryAfter == millis(windowEnd(all)) {
			want.RetryAfter = got.RetryAfter
		}
	}
	return &want
}

// tightens reports whether told is a limit as reservation or pacing may show it.
func (n *naive) tightens(p *naivePool, l naiveLimit, told admission.Limit, contested bool) bool {
	want, paced := l.told(), l.bucket && n.paced(p, l.Name)
	table := l.short == admission.QueueFull || l.short == admission.Cardinality
	switch {
	case l.short == admission.ReasonNone, !paced && !contested, table && !n.thinned:
		return false
	case table, paced:
		want.Used = max(want.Used, told.Used)
	}
	if contested {
		want.Reserve = max(want.Reserve, told.Reserve)
	}
	if noSooner(told.RetryAfter, want.RetryAfter) {
		want.RetryAfter = told.RetryAfter
	}
	return want == told
}

func noSooner(a, b time.Duration) bool {
	return a == admission.Absent || b != admission.Absent && a >= b
}

// pacedWindow reports whether pacing may put a window's tokens off beyond the end of a wait.
func (n *naive) pacedWindow(p *naivePool, all []naiveLimit) bool {
	return slices.ContainsFunc(all, func(l naiveLimit) bool {
		return l.bucket && n.paced(p, l.Name) && !p.policy.Buckets[p.bucketNamed(l.Name)].Sliding
	})
}
