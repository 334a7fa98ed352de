package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveDeletion is a tenant that is being deleted from a pool.
type naiveDeletion struct {
	tenant  string
	stopped bool
}

func (p *naivePool) beingDeleted(tenant string) *admission.Error {
	if !slices.ContainsFunc(p.deletions, func(d *naiveDeletion) bool { return d.tenant == tenant }) {
		return nil
	}
	return &admission.Error{
		Reason: admission.UnknownTenant, Field: "tenant", Meta: []string{"pool", p.policy.Name, "tenant", tenant, "deleting", "true"},
	}
}

func (n *naive) deleteTenant(op *admission.DeleteTenant) *admission.DeleteTenantResult {
	if op.Pool != "" && n.pool(op.Pool) == nil {
		return &admission.DeleteTenantResult{Err: noPool(op.Pool)}
	}
	for _, p := range n.pools {
		if (op.Pool != "" && op.Pool != p.policy.Name) || p.beingDeleted(op.Tenant) != nil {
			continue
		}
		p.deletions = append(p.deletions, &naiveDeletion{tenant: op.Tenant})
		if t := p.tenant(op.Tenant); t.known && !t.spare {
			t.paused = true
			n.touch(p, t)
		}
	}
	return &admission.DeleteTenantResult{}
}

// goesOn reports whether the next log entry has something to do for a deletion.
func (n *naive) goesOn(d *naiveDeletion) bool {
	return !d.stopped || !slices.ContainsFunc(n.permits, func(permit *naivePermit) bool {
		return permit.tenant == d.tenant && permit.pool.beingDeleted(d.tenant) != nil
	})
}

func (n *naive) deletesTenants() bool {
	return slices.ContainsFunc(n.pools, func(p *naivePool) bool {
		return slices.ContainsFunc(p.deletions, func(d *naiveDeletion) bool { return n.goesOn(d) })
	})
}

// stepDeletions stops a tenant's work in one log entry, and erases the rest in the first later one that finds no permit.
func (n *naive) stepDeletions(p *naivePool) {
	for _, d := range p.deletions {
		switch {
		case !d.stopped:
			n.stopWork(p, p.tenant(d.tenant))
			d.stopped = true
		case n.goesOn(d):
			n.erase(p, d.tenant)
			p.deletions = deleteIf(p.deletions, func(other *naiveDeletion) bool { return other == d })
		}
	}
}

func (n *naive) stopWork(p *naivePool, t *naiveTenant) {
	for _, permit := range n.permits {
		if permit.pool == p && permit.tenant == t.id && !permit.batch && permit.asked == 0 {
			permit.cancelled = true
		}
	}
	for _, w := range n.waitersOf(p, func(w *naiveWaiter) bool { return w.d.tenant == t }) {
		n.end(w, &admission.AcquireResult{Err: p.beingDeleted(t.id)})
	}
	p.entries = deleteIf(p.entries, func(e *naiveEntry) bool { return e.tenant == t.id })
	for _, d := range t.demands {
		d.report = naiveReport{}
	}
}

func (n *naive) erase(p *naivePool, tenant string) {
	done := func(d naiveDone) bool { return d.pool == p && d.tenant == tenant }
	n.done, p.finished = deleteIf(n.done, done), deleteIf(p.finished, done)
	n.ended = deleteIf(n.ended, func(e naiveEnded) bool { return e.pool == p && e.tenant == tenant })
	n.requests = deleteIf(n.requests, func(r naiveRequest) bool { return r.pool == p && r.owner() == tenant })
	p.schedules = deleteIf(p.schedules, func(r naiveSchedule) bool { return r.owner == tenant })
	p.keys = deleteIf(p.keys, func(k *naiveKey) bool { return k.tenant == tenant })
	for _, k := range p.keys {
		if k.payer == tenant { // the others' usage of a shared value stays
			k.payer = ""
		}
	}
	p.pausedGroups = deleteIf(p.pausedGroups, func(g naiveGroup) bool { return g.tenant == tenant })
	p.periods = deleteIf(p.periods, func(op admission.SetBillingPeriod) bool { return op.Tenant == tenant })
	p.puts = deleteIf(p.puts, func(row admission.TenantPolicy) bool { return row.ID == tenant })
	p.tenants = deleteIf(p.tenants, func(t *naiveTenant) bool { return t.id == tenant })
}
