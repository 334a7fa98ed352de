package proxy

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file finds how many calls a pool runs at once, so that one hung target does not get all of them.

// countsSlots reports whether a bucket limits the calls in flight of all tenants together.
func countsSlots(b *admitv1.Bucket) bool {
	return b.GetConcurrent() && b.GetScope() == admitv1.Bucket_POOL && b.GetCharge() == admitv1.Bucket_PERMIT
}

// slotsOf returns how many calls of the permit's category can run at once, or 0 for no limit. It needs the
// permit, because only that has an adaptive bucket's current limit.
func (p *plan) slotsOf(permit *client.Permit) int {
	slots := p.policy.maxActive
	for _, l := range permit.Limits() {
		if slices.Contains(p.limits.slotBuckets, l.GetBucket()) {
			slots = lowerLimit(slots, int(l.GetCapacity()))
		}
	}
	return slots
}

// fewestSlots returns the lowest that the pool's limit on calls in flight can fall to, or 0 if it has none.
func (p *pool) fewestSlots() int {
	slots := p.maxActive
	for _, b := range p.buckets {
		switch {
		case !countsSlots(b):
		case b.GetAdaptive() != nil:
			slots = lowerLimit(slots, max(int(b.GetAdaptive().GetMin()), 1))
		default:
			slots = lowerLimit(slots, int(b.GetCapacity()))
		}
	}
	return slots
}

// lowerLimit returns the lower of two limits, where 0 means no limit.
func lowerLimit(a, b int) int { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// warnOfBlockingReplicas warns about self-hosted targets that could hold all of the pool's concurrency slots if
// they hung. A needless warning is harmless, so any target without TLS counts as self-hosted here.
func (r *route) warnOfBlockingReplicas(p *pool) {
	slots := p.fewestSlots()
	if slots == 0 || len(r.upstreams) == 1 {
		return
	}
	const fix = "give every target max_calls, and the pool their sum as fixed slots (policy init self-hosted --slots)"
	for _, u := range r.upstreams {
		replica := u.SelfHosted || u.url.Scheme == "http"
		hasPeer := slices.ContainsFunc(r.upstreams, func(o *upstream) bool { return o != u && o.Priority == u.Priority })
		switch {
		case !replica || (u.MaxCalls > 0 && u.MaxCalls < slots):
		case u.IdleTimeout > 0 && !hasPeer:
			r.log.Warn("a hang of this target keeps all calls from the others until its idle_timeout; "+fix,
				"target", u.index, "max_calls", u.MaxCalls, "slots", slots)
		case u.IdleTimeout == 0:
			r.log.Warn("if this target hangs, its calls can hold all of the pool's slots until target_timeout; set its idle_timeout, "+fix,
				"target", u.index, "max_calls", u.MaxCalls, "slots", slots)
		}
	}
}
