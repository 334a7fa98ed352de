package admission

import "github.com/admitd/admit/admission/internal/collection"

// This file has the steps that delete a tenant's rows, which tableDeletions (memory_table.go) lists. Each
// reports whether it has finished.

// workCost is the cost of removing a job or a waiter, which changes queues as well.
const workCost = 4 * collection.RowCost

func (x *deleter) tenant() *tenant { return x.p.tenant(x.Tenant) }

// stopPermits asks the holders of permits and claims to stop. A token lease cannot be renewed, so it ends by itself.
func (x *deleter) stopPermits() bool {
	t := x.tenant()
	if t.permits == 0 {
		return true
	}
	from := permitItem{permitKey: permitKey{x.Index, x.Position}}
	found, rest, done := collection.Select(x.s.permits.live, from, x.budget, workCost, func(i permitItem) bool {
		return i.row.flow.tenant == t && i.row.shareAsked == 0
	})
	for _, i := range found {
		if !x.stopPermit(x.s.permits.get(i.permitKey)) {
			rest, done = i, false
			break
		}
	}
	x.Index, x.Position = rest.index, rest.position
	return done
}

// stopPermit cancels a permit or its jobs. It reports false if the budget has ended among the parts of a batch.
func (x *deleter) stopPermit(p *permitRow) bool {
	switch key := p.token.key(); {
	case p.batch:
		var parts []*partRow
		collection.Ascend(x.s.permits.parts, partItem{permitKey: key}, func(i partItem) bool {
			if i.row.permit == key && !i.row.cancelled {
				parts = append(parts, i.row)
			}
			return i.row.permit == key
		})
		for i, part := range parts {
			if i > 0 && !x.budget.Spend(workCost) { // the first is paid for
				return false
			}
			x.s.withdraw(x.s.due.claimed(permitRef{permit: p, part: part}))
		}
	case p.cancelled:
	case p.job != "":
		x.s.withdraw(x.s.due.claimed(permitRef{permit: p}))
	default:
		x.s.permits.cancel(key, false)
	}
	return true
}

// endWaiters fails the tenant's queued Acquires. A shed would tell their callers to retry.
func (x *deleter) endWaiters() bool {
	t := x.tenant()
	if t.waiting == 0 {
		return true
	}
	from := &waiterRow{waiter: &waiter{key: WaiterKey{x.Index, x.Position}}}
	found, rest, done := collection.Select(x.s.waiters.rows, from, x.budget, workCost, func(r *waiterRow) bool { return r.flow.tenant == t })
	ended := make([]*waiter, len(found))
	for i, row := range found {
		ended[i] = row.waiter
		x.s.finishWait(row.waiter, Decision{})
		row.end.Err = x.p.beingDeleted(x.Tenant)
	}
	x.s.waiters.wakeNextOnKeys(ended...)
	if !done {
		x.Index, x.Position = rest.key.Index, rest.key.Position
	}
	return t.waiting == 0
}

func (x *deleter) removeJobs() bool {
	t := x.tenant()
	for t.jobs > 0 && x.budget.Spend(workCost) {
		x.s.withdraw(x.s.due.firstOf(t))
	}
	return t.jobs == 0
}

func (x *deleter) removeReports() bool {
	for _, f := range x.tenant().flows {
		if f.row.reportedUntil != 0 {
			x.s.setReport(f, 0, 0)
		}
	}
	return true
}

func (x *deleter) removeEnded() bool {
	for x.p.ended.Held(x.Tenant) > 0 && x.budget.Spend(2*collection.RowCost) {
		x.s.forgetEnded(x.p.ended.PopFrom(x.Tenant))
	}
	x.p.ended.Protect(x.p.protectedEnded()) // as a restore would
	return x.p.ended.Held(x.Tenant) == 0
}

func (x *deleter) removeGrantIDs() bool { return x.p.seen.Grants.DeleteTenant(x.Tenant, x.budget) }

func (x *deleter) removeScheduleIDs() bool {
	return x.p.seen.Schedules.DeleteTenant(x.Tenant, x.budget)
}

func (x *deleter) removeDedupeKeys() bool {
	for x.p.dedupeCounts.Held(x.Tenant) > 0 && x.budget.Spend(collection.RowCost) {
		x.s.dropDone(firstFrom(x.s.dones, &doneRow{pool: x.p, name: dedupeName{tenant: x.Tenant}}))
	}
	return x.p.dedupeCounts.Held(x.Tenant) == 0 && x.p.seen.DeleteReceipts(x.Tenant, x.budget)
}

func (x *deleter) removeKeyValues() bool {
	for x.p.buckets.KeyValuesOf(x.Tenant) > 0 && *x.budget > 0 {
		x.Index = x.p.buckets.DeleteKeyValues(x.Tenant, x.Index, x.budget)
	}
	return x.p.buckets.KeyValuesOf(x.Tenant) == 0
}

func (x *deleter) removeFinished() bool { return x.p.finished.DeleteTenant(x.Tenant, x.budget) }

// removeEvents also removes the tenant's consumers, and its open pauses, whose end would add an event.
func (x *deleter) removeEvents() (done bool) {
	x.budget.Spend(int(x.p.events.ConsumerCounts().Held(x.Tenant)) * collection.RowCost)
	x.p.events.DeleteConsumers(x.Tenant)
	x.p.events.DeletePauses(x.Tenant)
	x.Index, done = x.p.events.DeleteEvents(x.Tenant, x.Index, x.budget)
	return done
}

func (x *deleter) removePausedGroups() bool {
	t := x.tenant()
	for t.pausedGroups > 0 && x.budget.Spend(collection.RowCost) {
		x.s.due.forgetPausedGroup(firstFrom(x.s.due.pausedGroups, pausedGroup{tenant: t}))
	}
	return t.pausedGroups == 0
}

// removeTenant removes the tenant with its buckets, its pause and its billing periods.
func (x *deleter) removeTenant() bool {
	t := x.tenant()
	if !t.registered() {
		return true
	}
	if x.s.evict(t, forgetLimit) == 0 {
		return false
	}
	for _, period := range t.row.periods {
		x.p.periodUse[period.Bucket]--
		if x.p.periodUse[period.Bucket] == 0 {
			delete(x.p.periodUse, period.Bucket)
		}
	}
	return true
}

// removeOverride follows removeTenant, so there is no tenant to give new settings.
func (x *deleter) removeOverride() bool {
	if row := x.p.runtimeOverrides[x.Tenant]; row != nil {
		x.s.removeOverride(row)
	}
	return true
}

func (x *deleter) removeUsage() bool { return !x.Usage || x.p.usage.DeleteTenant(x.Tenant, x.budget) }
