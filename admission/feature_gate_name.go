package admission

import (
	"cmp"
	"fmt"

	"github.com/admitd/admit/admission/internal/ident"
)

// checkNames keeps the names of the ordinaryNames rule out of the log below its level. The previous release could neither
// look them up nor cancel their jobs.
func (l FeatureLevel) checkNames(op Op) *Error {
	if l.has(ordinaryNames) {
		return nil
	}
	name := l.checkName
	switch op := op.(type) {
	case *Acquire:
		return cmp.Or(name("tenant", op.Tenant), name("lock_key", op.LockKey), name("dedupe_key", op.DedupeKey))
	case *Schedule:
		return firstError(op.Jobs, func(j *JobSpec) *Error {
			return cmp.Or(name("tenant", j.Tenant), name("key", j.Key), name("route", j.Route), name("group", j.Group), name("lock_key", j.LockKey))
		})
	case Unschedule:
		return cmp.Or(name("tenant", op.Tenant), name("key", op.Key))
	case *CancelEntries:
		return cmp.Or(name("tenant", op.Tenant), name("group", op.Group), name("key_prefix", op.KeyPrefix))
	case *RunNow:
		return cmp.Or(name("tenant", op.Tenant), name("group", op.Group), name("key_prefix", op.KeyPrefix), name("key", op.Key))
	case *Redrive:
		return cmp.Or(name("tenant", op.Filter.Tenant), name("key_prefix", op.Filter.KeyPrefix))
	case *PurgeDead:
		return cmp.Or(name("tenant", op.Filter.Tenant), name("key_prefix", op.Filter.KeyPrefix))
	case Pause:
		if op.Kind == TargetTenant {
			return name("tenant", op.Name)
		}
		return cmp.Or(name("tenant", op.Tenant), name("group", op.Name)) // the name of a lane or bucket always passes
	case ApplyPolicy:
		return firstError(op.Policy.Pools, func(p *PoolPolicy) *Error {
			return firstError(p.Overrides, func(t *TenantPolicy) *Error { return name("tenant", t.ID) })
		})
	case *PutTenants:
		return firstError(op.Rows, func(row *TenantPut) *Error { return name("tenant", row.Tenant.ID) })
	case *Publish:
		return firstError(op.Events, func(e *EventSpec) *Error { return name("tenant", e.Tenant) })
	}
	return name("tenant", onlyTenant(op))
}

// onlyTenant returns the tenant of an operation that has no other name to check, or "". A Take's tenants come from Envoy
// rules, which hash the newer names.
func onlyTenant(op Op) string {
	switch op := op.(type) {
	case *NextDue:
		return op.Tenant
	case *ReportDemand:
		return op.Tenant
	case *LeaseShare:
		return op.Tenant
	case *UpdateTenant:
		return op.Tenant.ID
	case *DeleteTenant:
		return op.Tenant
	case *SetBillingPeriod:
		return op.Tenant
	case *CreditBucket:
		return op.Tenant
	case *CorrectUsage:
		return op.Row.Tenant
	case *CommitOffset:
		return op.Consumer.Tenant
	case *DeleteConsumer:
		return op.Tenant
	}
	return ""
}

// checkName passes a name that no level accepts, because an upgrade would not fix it.
func (l FeatureLevel) checkName(field, name string) *Error {
	if name == "" || ident.Valid(name) || !ident.JobKey.Valid(name) || (field == "tenant" && !ident.Tenant.Valid(name)) {
		return nil
	}
	return l.upgradeRequired(ruleLevels[ordinaryNames], field, fmt.Sprintf("%s %q is not %s, so it", field, name, ident.Rule))
}

func firstError[T any](items []T, check func(*T) *Error) *Error {
	for i := range items {
		if err := check(&items[i]); err != nil {
			return err
		}
	}
	return nil
}
