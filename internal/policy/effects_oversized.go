package policy

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// oversized warns if scheduled jobs may now cost more than a bucket's capacity. It compares only the policies,
// and does not read the jobs.
func (e *effects) oversized() {
	if e.live.Entries == 0 {
		return
	}
	for _, b := range e.is.Buckets {
		was, existed := bucketNamed(e.was, b.Name, b.Scope)
		if b.PerPermit || b.Scope == admission.ScopeKey {
			continue
		}
		// Existing jobs were checked against this bucket only if the old policy charged them to it in the same
		// way.
		checked := existed && !was.PerPermit && was.Meter == b.Meter && (was.Categories == "" || was.Categories == b.Categories)
		warn := func(tenant, where string, was, is admission.BucketPolicy) bool {
			shrinks := !is.Blocked && (!checked || was.Blocked || is.Capacity < was.Capacity)
			if shrinks {
				e.add(tenant, "jobs%s that cost more than %d in bucket %s become dead letters (NEVER_GRANTABLE)", where, is.Capacity, b.Name)
			}
			return shrinks
		}
		all := warn("", "", was, b)
		for _, l := range e.is.Lanes {
			if room := inLane(e.is, l.Name, b); room != b {
				warn("", " of lane "+l.Name, inLane(e.was, l.Name, was), room)
			}
		}
		for _, t := range e.live.Tenants {
			own, had := ownNumbers(b, e.isTenants.share(t.ID).Buckets[b.Name]), ownNumbers(was, e.wasTenants.share(t.ID).Buckets[b.Name])
			if !t.Put && (own != b || (had != was && !all)) {
				warn(t.ID, "", had, own)
			}
		}
	}
}

// inLane returns b with its capacity reduced by the lane's effective leave_tokens: the largest value among this
// lane and the lanes above it.
func inLane(p *admission.PoolPolicy, lane string, b admission.BucketPolicy) admission.BucketPolicy {
	var leave int64
	rank := slices.IndexFunc(p.Lanes, func(l admission.LanePolicy) bool { return l.Name == lane })
	for _, l := range p.Lanes[:rank+1] {
		leave = max(leave, l.LeaveTokens[b.Name])
	}
	b.Capacity -= leave
	return b
}
