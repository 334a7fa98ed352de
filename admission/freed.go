package admission

import "github.com/admitd/admit/admission/internal/logtime"

// What needs a release is freed at the latest when a permit expires that holds it.

// consultHeld consults a limit that permits hold, the first of which ends at that time of
// the lease clock, or never where there is none.
func (c *limitCheck) consultHeld(why Reason, l Limit, ends Instant) {
	c.consult(why, l, logtime.Never)
	if why != ReasonNone {
		c.expires = min(c.expires, ends)
	}
}

// firstExpiry returns when the first of the permits ends that hold a slot in the
// lanes from rank down.
func (p *pool) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, l := range p.lanes[rank:] {
		if first, ok := l.slots.Min(); ok {
			at = min(at, first.at)
		}
	}
	return at
}

// firstExpiry is the same of one tenant.
func (t *tenant) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, f := range t.flows {
		if f.lane.rank >= rank && len(f.slots) > 0 {
			at = min(at, f.slots[0].ends)
		}
	}
	return at
}

// lockEnds returns when the first of the permits ends that hold the tenant's key.
func (t *tenant) lockEnds(key string) Instant {
	if l := t.pool.locks.Get(lockName{t, key}); l != nil {
		if first, ok := l.permits.Min(); ok {
			return first.at
		}
	}
	return logtime.Never
}

// jobEnds returns when the permit ends that does the tenant's job.
func (pt *permitTable) jobEnds(t *tenant, key string) Instant {
	if j := t.pool.jobs.Get(jobName{t.id, key}); j != nil && j.live {
		return pt.get(j.permit).expires
	}
	return logtime.Never
}
