package reference

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// tenantStatus shows a tenant of a pool, if the pool takes it or knows it.
func (n *naive) tenantStatus(at admission.Instant, p *naivePool, tenant string) (admission.TenantStatus, *admission.Error) {
	if err := p.refused(tenant); err != nil && !p.tenant(tenant).known {
		return admission.TenantStatus{}, err
	}
	share, health := p.terms(tenant), n.tenantHealth(at, p, tenant)
	share.ID = tenant
	caps := make(map[string]int64)
	for _, l := range p.lanes {
		if most := share.LaneMaxActive[l.name]; most > 0 {
			caps[l.name] = most
		}
	}
	share.LaneMaxActive, share.Buckets = caps, make(map[string]admission.BucketOverride)
	s := admission.TenantStatus{
		Source: p.sourceOf(tenant), Paused: p.tenant(tenant).paused,
		Active: health.Active, Debt: health.Debt, Jobs: p.entriesOf(tenant),
		Unknown: !p.tenant(tenant).known && p.sourceOf(tenant) == admission.FromDefault,
		Periods: map[string]admission.BillingPeriod{},
	}
	if own, ok := p.row(tenant); ok {
		s.Own = &own
	}
	s.Waiting = int64(len(n.waitersOf(p, func(w *naiveWaiter) bool { return w.op.Tenant == tenant })))
	for i, policy := range p.policy.Buckets {
		if policy.Scope == admission.ScopeTenant {
			terms := p.bucketTerms(i, tenant)
			capacity := terms.capacity
			if period := p.period(tenant, policy.Name); policy.OneShot && period.Bucket != "" {
				s.Periods[policy.Name] = period
				if !terms.blocked {
					capacity -= period.TopUp - period.Refunded
				}
			}
			share.Buckets[policy.Name] = admission.BucketOverride{
				Capacity: capacity, Refill: terms.refill, Period: terms.period, Blocked: terms.blocked,
			}
			s.Buckets = append(s.Buckets, p.tenant(tenant).buckets[i].health(policy.Name, terms, at))
		}
	}
	for name, own := range p.terms(tenant).Buckets {
		if p.keyBucket(name) != nil {
			share.Buckets[name] = own
		}
	}
	s.Share = share
	s.PausedGroups = p.listGroups(tenant) // a history has too few groups for any to be left out
	slices.SortStableFunc(s.PausedGroups, func(a, b admission.PausedGroup) int { return cmp.Compare(b.Queued, a.Queued) })
	return s, nil
}

// listGroups shows a tenant's paused groups, by name.
func (p *naivePool) listGroups(tenant string) (list []admission.PausedGroup) {
	for _, g := range p.pausedGroups {
		if g.tenant == tenant {
			queued := deleteIf(p.entries, func(e *naiveEntry) bool { return !e.queued() || e.tenant != tenant || e.spec.Group != g.name })
			list = append(list, admission.PausedGroup{Tenant: tenant, Group: g.name, Queued: int64(len(queued))})
		}
	}
	slices.SortFunc(list, func(a, b admission.PausedGroup) int { return strings.Compare(a.Group, b.Group) })
	return list
}

// sourceOf is where the numbers of a tenant come from.
func (p *naivePool) sourceOf(tenant string) admission.ConfigSource {
	own := func(row admission.TenantPolicy) bool { return row.ID == tenant }
	switch {
	case slices.ContainsFunc(p.puts, own):
		return admission.FromPut
	case slices.ContainsFunc(p.policy.Overrides, own):
		return admission.FromPolicy
	}
	return admission.FromDefault
}

// listEntries shows the queued and claimed entries that a filter selects.
func (p *naivePool) listEntries(f admission.ListFilter, origin admission.Wall) []admission.ListedJob {
	entries := deleteIf(p.entries, func(e *naiveEntry) bool {
		return e.dead || f.Tenant != "" && f.Tenant != e.tenant || f.Lane != "" && f.Lane != e.lane ||
			f.DueBefore != 0 && e.due >= f.DueBefore
	})
	slices.SortFunc(entries, func(a, b *naiveEntry) int {
		return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.seq, b.seq))
	})
	return p.listed(entries, origin)
}

// listDead shows the dead entries of a tenant, those of one key by their occurrences.
func (p *naivePool) listDead(f admission.DeadFilter) []admission.ListedJob {
	entries := deleteIf(p.graves(), func(e *naiveEntry) bool { return !selects(f, e) })
	slices.SortFunc(entries, func(a, b *naiveEntry) int {
		return cmp.Or(strings.Compare(a.spec.Key, b.spec.Key), cmp.Compare(a.occurrence, b.occurrence))
	})
	return p.listed(entries, 0)
}

// listed describes entries. origin is the wall time of the instant 0.
func (p *naivePool) listed(entries []*naiveEntry, origin admission.Wall) (list []admission.ListedJob) {
	for _, e := range entries {
		row := admission.ListedJob{
			Tenant: e.tenant, Key: e.spec.Key, Category: e.spec.Category, Lane: e.lane,
			Route: e.spec.Route, Group: e.spec.Group, Claimed: e.claim != nil, Dead: e.dead,
			DueAt: e.due, FirstDueAt: e.dueAt(), Attempts: e.attempts, MaxAttempts: e.retry.MaxAttempts,
			History: e.history, DiedAt: e.diedAt, Dedupe: e.spec.Dedupe, RerunPending: e.rerun != nil,
			Cost: e.spec.Cost, Costs: e.spec.Costs, Deadline: e.deadline(), MaxHold: e.spec.MaxHold,
			GroupPaused: p.groupPaused(e.tenant, e.spec.Group), Throttles: int32(e.throttled),
			Snoozed: e.queued() && e.namedBy == admission.OutcomeSnoozed && e.sleeps(),
		}
		if e.claim != nil {
			row.Fence, row.WorkerID = e.claim.fence, e.claim.worker
			row.ClaimedAt = origin + admission.Wall(e.claim.orWhole().granted)
		}
		if e.recurs() {
			row.Every, row.Cadence, row.CatchUpLatest = e.spec.Every, e.spec.Cadence, e.spec.CatchUpLatest
		}
		list = append(list, row)
	}
	return list
}

// listPermits shows the live permits that a filter selects, and how old they are.
func (n *naive) listPermits(f admission.PermitFilter) (list []admission.ListedPermit, ages admission.PermitsByAge) {
	ends := []time.Duration{time.Second, 10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}
	for _, p := range n.permits {
		if p.whole != nil || p.pool.policy.Name != f.Pool || f.Tenant != "" && f.Tenant != p.tenant {
			continue
		}
		row := admission.ListedPermit{
			Fence: p.fence, Tenant: p.tenant, Lane: p.lane, HeldFor: n.t.Sub(p.granted),
			ExpiresIn: max(0, p.expires.Sub(n.leaseNow())), Cost: p.cost, Worker: p.worker, LockKey: p.lockKey,
			Cancelled: p.cancelled, Borrowed: p.borrowed, Uncounted: !p.hasSlot(), Batch: p.batch, Share: p.asked > 0,
		}
		if p.entry != nil {
			row.Job = p.entry.spec.Key
		}
		list = append(list, row)
		class := 0
		for class < len(ends) && row.HeldFor >= ends[class] {
			class++
		}
		ages[class]++
	}
	return list, ages
}
