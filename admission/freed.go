package admission

import "github.com/admitd/admit/admission/internal/logtime"

// What needs a release is freed at the latest when a permit expires that holds it.

// held consults a limit that permits hold, the first of which ends at that time of
// the lease clock, or never where there is none.
func (x *examination) held(why Reason, l Limit, ends Instant) {
	x.consult(why, l, logtime.Never)
	if why != ReasonNone {
		x.expires = min(x.expires, ends)
	}
}

// firstExpiry returns when the first of the permits ends that hold a slot in the
// lanes from rank down.
func (p *pool) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, l := range p.lanes[rank:] {
		if first, any := l.slots.Min(); any {
			at = min(at, first.at)
		}
	}
	return at
}

// firstExpiry is the same of one tenant.
func (t *tenant) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, d := range t.demands {
		if d.lane.rank >= rank && len(d.slots) > 0 {
			at = min(at, d.slots[0].ends)
		}
	}
	return at
}

// lockEnds returns when the first of the permits ends that hold the tenant's key.
func (t *tenant) lockEnds(key string) Instant {
	if l := t.pool.locks.Get(lockName{t, key}); l != nil {
		if first, any := l.permits.Min(); any {
			return first.at
		}
	}
	return logtime.Never
}

// jobEnds returns when the permit ends that does the tenant's job.
func (s *permitTable) jobEnds(t *tenant, key string) Instant {
	if j := t.pool.jobs.Get(jobName{t.id, key}); j != nil && j.live {
		return s.permit(j.permit).expires
	}
	return logtime.Never
}
