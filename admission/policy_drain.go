package admission

import (
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
)

// A pool or lane that is removed from the policy while in use drains: it accepts no new work, finishes what
// it has, and is deleted once it is empty. Until then State.draining keeps its last configuration: the
// whole pool or, for a lane, a pool with only a name and the draining lanes.
//
// A pool or lane with too many rows to delete at once stays there while they are deleted in steps, even if it was not in use.

// open returns the named pool if it accepts new work, or nil.
func (r *registry) open(name string) *pool {
	if p := r.byName(name); p != nil && !p.draining {
		return p
	}
	return nil
}

// removedBy returns the pools and lanes that are in use but missing from the next policy, both in the form
// of State.draining and as a report for the result.
func (s *State) removedBy(next *Policy) (left Policy, report []Draining) {
	for _, p := range s.pools.list {
		cfg := policy.FindPool(next, p.name)
		if cfg == nil {
			n := p.use()
			if n != (use{}) || s.deletesInSteps(p) {
				left.Pools = append(left.Pools, *s.effectivePolicy(p))
			}
			if n != (use{}) {
				report = append(report, n.draining(p.name, ""))
			}
			continue
		}
		gone := PoolPolicy{Name: p.name}
		for _, l := range p.lanes {
			if policy.FindLane(cfg, l.name) != nil {
				continue
			}
			n := l.use()
			if n != (use{}) || l.lingersInTenants() {
				gone.Lanes = append(gone.Lanes, *policy.FindLane(s.effectivePolicy(p), l.name))
			}
			if n != (use{}) {
				report = append(report, n.draining(p.name, l.name))
			}
		}
		if len(gone.Lanes) > 0 {
			left.Pools = append(left.Pools, gone)
		}
	}
	return left, report
}

// effectivePolicy returns a pool's configuration: its policy, with draining lanes below all others. A
// draining pool uses its last policy.
func (s *State) effectivePolicy(p *pool) *PoolPolicy {
	cfg, left := policy.FindPool(&s.policy, p.name), policy.FindPool(&s.draining, p.name)
	switch {
	case cfg == nil:
		return left
	case left == nil:
		return cfg
	}
	both := *cfg
	both.Lanes = slices.Clone(policy.Lanes(cfg))
	for _, l := range left.Lanes {
		both.Lanes = append(both.Lanes, drainingLane(l, cfg))
	}
	return &both
}

// openLanes counts the lanes of the pool's effective policy that are not draining.
func (s *State) openLanes(p *pool) int {
	if cfg := policy.FindPool(&s.policy, p.name); cfg != nil {
		return len(policy.Lanes(cfg))
	}
	return len(policy.Lanes(s.effectivePolicy(p)))
}

// drained reports whether the lane is removed from the policy, and has nothing left to finish.
func (l *lane) drained() bool { return l.draining && l.use() == (use{}) }

// lingersInTenants reports whether a removed lane must stay until a rollout has taken it out of the settings and the flows of a
// large pool's tenants.
func (l *lane) lingersInTenants() bool {
	p := l.pool
	return p.featureLevel.has(editInSteps) && p.large() &&
		(!l.draining || p.rollsOut() || slices.ContainsFunc(l.tracks, func(tr *track) bool { return tr.flows > 0 }))
}

// deletesInSteps reports whether a removed pool has too many rows for dropPool.
func (s *State) deletesInSteps(p *pool) bool {
	return s.featureLevel.has(editInSteps) && p.tenants.Len()+len(p.runtimeOverrides)+p.ended.Len()+p.dones.Len() > editBatch
}

// removed reports whether the pool has left the policy and drained, and its rows are being deleted like those of a pool
// that has moved.
func (p *pool) removed() bool { return p.draining && p.move == MoveDeleting }

// checkRemovedPools refuses a policy that adds a pool again whose rows are still being deleted.
func (s *State) checkRemovedPools(next *Policy) *Error {
	for _, p := range s.pools.list {
		if p.removed() && policy.FindPool(next, p.name) != nil {
			return &Error{
				Reason: InUse, Field: "policy", Meta: []string{"pool", p.name, "tenants", strconv.Itoa(p.tenants.Len())},
				Message: "pool " + p.name + " was removed, and its data is still being deleted; apply the policy again in a minute",
			}
		}
	}
	return nil
}

func (s *State) endsDrain() bool {
	return len(s.draining.Pools) > 0 && (s.drained() || slices.ContainsFunc(s.pools.list, (*pool).awaitsLaneRollout))
}

func (p *pool) awaitsLaneRollout() bool {
	return !p.rollsOut() && slices.ContainsFunc(p.lanes, (*lane).drained)
}

// finishDrains drops the pools and lanes that have nothing left to finish.
func (s *State) finishDrains() {
	if s.drained() {
		s.draining, _ = s.removedBy(&s.policy)
		s.configure(nil)
	}
	for _, p := range s.pools.list {
		if p.awaitsLaneRollout() {
			s.startEdition(p) // its rollout drops the lane's flows
		}
	}
}

// drained reports whether any draining pool or lane is empty, and is not waiting for its rows to be deleted.
func (s *State) drained() bool {
	for i := range s.draining.Pools {
		p := s.pools.names[s.draining.Pools[i].Name]
		if p.draining && p.use() == (use{}) && !(p.removed() && s.deletesInSteps(p)) {
			return true
		}
		for _, l := range p.lanes {
			if l.drained() && !l.lingersInTenants() {
				return true
			}
		}
	}
	return false
}

// checkRemoval rejects a policy that removes something in use without Drain, or that would leave too many
// pools or lanes draining.
func (s *State) checkRemoval(op *ApplyPolicy, left Policy) *Error {
	for i := range left.Pools {
		p := s.pools.names[left.Pools[i].Name]
		if policy.FindPool(&op.Policy, p.name) == nil {
			if (!p.draining && !op.Drain && p.use() != use{}) || len(left.Pools) > MaxPools {
				return inUse(p, "", "", p.use())
			}
			continue
		}
		for _, lc := range left.Pools[i].Lanes {
			if l := p.lane(lc.Name); (!l.draining && !op.Drain && l.use() != use{}) || len(left.Pools[i].Lanes) > MaxLanes {
				return inUse(p, "lane", l.name, l.use())
			}
		}
	}
	if op.Drain {
		return nil // queued jobs stay in the lane that their category mapped to
	}
	for _, p := range s.pools.list {
		cfg := policy.FindPool(&op.Policy, p.name)
		for _, category := range collection.SortedKeys(p.categories) {
			if cfg != nil && cfg.Categories[category] == "" && p.categoryUse[category] > 0 {
				return inUse(p, "category", category, use{jobs: p.categoryUse[category]})
			}
		}
	}
	return nil
}

// use counts what blocks the removal of a pool, lane or category.
type use struct{ permits, waiters, jobs int64 }

func (l *lane) use() use { return use{l.permits, l.waiters, l.jobs} }

func (p *pool) use() (n use) {
	for _, l := range p.lanes {
		n.permits += l.permits
	}
	n.waiters, n.jobs = p.waiting, p.jobs
	return n
}

func (n use) draining(pool, lane string) Draining {
	return Draining{Pool: pool, Lane: lane, Permits: n.permits, Jobs: n.jobs, Waiting: n.waiters}
}

func inUse(p *pool, kind, name string, n use) *Error {
	meta := []string{
		"pool", p.name,
		"permits", strconv.FormatInt(n.permits, 10), "entries", strconv.FormatInt(n.jobs, 10),
		"waiting", strconv.FormatInt(n.waiters, 10),
	}
	message := "pool " + p.name
	if kind != "" {
		meta = append(meta, kind, name)
		message = kind + " " + name + " of " + message
	}
	return &Error{
		Reason: InUse, Field: "policy", Meta: meta,
		Message: message + " is to go, but has " + meta[3] + " live permits, " + meta[5] + " entries and " + meta[7] + " waiting",
	}
}

// drainingLane returns a removed lane's policy with leave_slots and leave_tokens lowered to fit the pool's current
// capacities. A lane that can never be served would never drain.
func drainingLane(l LanePolicy, p *PoolPolicy) LanePolicy {
	l.MinShare = 0 // the new policy may give that share to another lane
	l.LeaveSlots = max(0, min(l.LeaveSlots, p.MaxActive-1))
	leave := map[string]int64{}
	for _, b := range p.Buckets {
		if n := min(l.LeaveTokens[b.Name], b.Capacity-1); n > 0 && b.AdaptiveMin == 0 {
			leave[b.Name] = n
		}
	}
	l.LeaveTokens = leave
	return l
}
