package admission

import "github.com/admitd/admit/admission/internal/logtime"

// walk examines the pool's heads (the first job or waiter of each fair queue) in fair order until visit returns false. a
// must be empty at first; during each visit it holds the set-asides ahead of the visited head.
//
// Most walks meet only one head, so a head is added to a only when the next one is reached. If every visit returns true,
// walk returns the last head, which the caller may add.
func (s *State) walk(p *pool, polls []*poll, a *setAsides, now Instant, visit func(head) bool) (last head) {
	var sums *ownSums
	var room [4]headAt
	for place, l := range p.order {
		if !l.hasHeads(polls, now) {
			continue
		}
		for k := range classCount {
			heads := s.appendHeads(room[:0], l, place, k, polls, now)
			for i := range heads {
				at := nextHead(heads, i)
				if sums == nil && len(at.Flow.tenant.flows) > fewFlows {
					sums = &ownSums{}
				}
				if at.Flow.dirty && !s.fair.stillHead(at, sums) { // the current log entry has ended or held this work
					continue
				}
				a.add(&last, now)
				a.reach(at.turn, now)
				last = at.head(now)
				s.examine(&last, a, sums, now)
				if !visit(last) {
					return head{}
				}
				if at.polled && polls[0].observes && last.lease.Until == 0 { // a poll that only observes reserves nothing
					last = head{}
				}
			}
		}
	}
	return last
}

// asidesBefore returns the set-asides of all heads that are ahead of a rank in the fair order.
func (s *State) asidesBefore(p *pool, at rank, polls []*poll, now Instant) (a setAsides) {
	var sums ownSums
	last := s.walk(p, polls, &a, now, func(h head) bool {
		if !h.before(at) {
			return false
		}
		a.stale = a.stale || h.dispatchWouldRemove(&sums, now)
		return true
	})
	a.add(&last, now)
	a.reach(at.turn, now)
	return a.before(at) // the walk may have reached a later turn
}

// dispatchWouldRemove reports whether a dispatch at now would take an examined head out of its queue, which changes what
// later work may take.
func (h *head) dispatchWouldRemove(sums *ownSums, now Instant) bool {
	grantableWaiter := !h.jobs() && h.ready()
	if h.leaves() || grantableWaiter {
		return true
	}
	return h.keepsAny() && h.Flow.behindOwnWork(h.Source, sums, now)
}

// waitersChangeAt returns the earliest time at which a dispatch could grant or park a waiter, or change a set-aside,
// without any new request, or Never.
func (s *State) waitersChangeAt(p *pool) Instant {
	at := logtime.Never
	var ahead setAsides
	var sums ownSums
	s.walk(p, nil, &ahead, s.t, func(h head) bool {
		at = min(at, h.keepsLessAt, sums.nextOwnAside(h.Flow.tenant, s.t))
		switch {
		case h.stepsAside, h.Flow.behindOwnWork(h.Source, &sums, s.t):
			at = s.t
		case h.jobs():
			at = min(at, h.lease.Until)
		case h.misfit:
			at = s.t
		case !h.lacksSlot:
			at = ahead.readyAt(&h, s.t, at)
		}
		return at > s.t
	})
	return at
}
