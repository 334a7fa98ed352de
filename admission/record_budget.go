package admission

import (
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file lists budgets, and emits an event when spending takes one past a threshold.

// Budget is the status of a POOL or TENANT bucket that is one_shot, or has a window of an hour or more.
type Budget struct {
	// Tenant is empty for a POOL bucket.
	Bucket, Tenant  string
	Capacity, Spent int64
	// Reserved is what live permits hold besides, and may refund. Waiting counts the requests that lack only that, and
	// Waiters has some of their tenants.
	Reserved, Waiting int64
	Waiters           Names
	// ResetsAt is 0 for a one_shot bucket, and for a window that no log entry has opened yet.
	ResetsAt Wall
	// These say what it is charged.
	Meter      string
	Categories Names
	PerPermit  bool
}

// BudgetWarningPercent is the first threshold of a budget. The second is 100.
const BudgetWarningPercent = 80

// Passed reports whether at least that percentage is spent.
func (b *Budget) Passed(percent int64) bool {
	return min(b.Spent, b.Capacity)*100 >= b.Capacity*percent
}

// IsMoney reports whether a meter counts millionths of a currency unit.
func IsMoney(meter string) bool { return policy.IsMoney(meter) }

func budgetOf(tenant string, b *limit.Bucket) Budget {
	own := Budget{
		Bucket: b.Name(), Capacity: b.Capacity(), Spent: b.Spent(), Reserved: b.Reserved(), ResetsAt: b.WindowEnd(),
		Meter: b.Meter(), Categories: b.Categories(), PerPermit: b.PerPermit(),
	}
	if b.Scope() != ScopePool {
		own.Tenant = tenant
	}
	return own
}

func appendBudgets(list []Budget, tenant string, buckets iter.Seq[limit.Bucket]) []Budget {
	for b := range buckets {
		if b.IsBudget() {
			list = append(list, budgetOf(tenant, &b))
		}
	}
	return list
}

// maxBudgetWaiters is how many tenants Budget.Waiters has at most.
const maxBudgetWaiters = 5

// appendStatus appends the tenant's budgets of one scope, with their waiters.
func (t *tenant) appendStatus(list []Budget, scope limit.Scopes, at Instant) []Budget {
	from := len(list)
	list = appendBudgets(list, t.id, t.buckets(at).All(scope))
	for i := from; i < len(list); i++ {
		b, on := &list[i], parkedOn{bucket: list[i].Bucket}
		if scope == limit.TenantScope {
			on.tenant = t.num
		}
		var tenants []string
		collection.Ascend(t.pool.refundWaiters, parkedKey{parkedOn: on}, func(k parkedKey) bool {
			if k.parkedOn != on {
				return false
			}
			if b.Waiting++; len(tenants) < maxBudgetWaiters && !slices.Contains(tenants, k.flow.tenant.id) {
				tenants = append(tenants, k.flow.tenant.id)
			}
			return true
		})
		b.Waiters = NewNames(tenants)
	}
	return list
}

// budgetWatch is the budgets of a tenant's category before something is spent. It is zero if no event can follow.
type budgetWatch struct {
	tenant   *tenant
	category string
	before   []Budget
}

func (s *State) watchBudgets(t *tenant, category string) (w budgetWatch) {
	if t.pool.events.Enabled() && t.pool.buckets.HasFixed() && s.featureLevel.has(reportBudgets) {
		w.tenant, w.category = t, category
		w.before = w.budgets(s.t)
	}
	return w
}

func (w *budgetWatch) budgets(now Instant) []Budget {
	u := &limit.Usage{Cost: 1, Category: w.category}
	return appendBudgets(nil, w.tenant.id, w.tenant.buckets(now).Buckets(limit.PoolScope|limit.TenantScope, u))
}

// emitBudgets emits an event for each threshold that has been passed since watchBudgets.
func (s *State) emitBudgets(w budgetWatch) {
	if w.before == nil {
		return
	}
	for i, b := range w.budgets(s.t) {
		if b.Passed(BudgetWarningPercent) && !w.before[i].Passed(BudgetWarningPercent) {
			s.emit(w.tenant.pool, EventBudgetWarning, b.Tenant, b.Bucket)
		}
		if b.Passed(100) && !w.before[i].Passed(100) {
			s.emit(w.tenant.pool, EventBudgetSpent, b.Tenant, b.Bucket)
		}
	}
}

// Budgets returns a tenant's budgets, or the pool's own if tenant is empty.
func (s *State) Budgets(at Instant, pool, tenant string) []Budget {
	p := s.pools.byName(pool)
	if p == nil {
		return nil
	}
	scope := limit.PoolScope
	if tenant != "" {
		scope = limit.TenantScope
	}
	return p.tenant(tenant).appendStatus(nil, scope, max(at, s.t))
}

// budgetScanLimit bounds the buckets that one TenantBudgets visits.
const budgetScanLimit = 500

// TenantBudgets appends the budgets of some tracked tenants, from an ID on. next is the ID to continue from, or empty.
func (s *State) TenantBudgets(list []Budget, at Instant, pool, from string) (_ []Budget, next string) {
	p := s.pools.byName(pool)
	if p == nil || !p.buckets.HasTenantBudget() {
		return list, ""
	}
	visited := 0
	collection.Ascend(p.named, &tenant{id: from}, func(t *tenant) bool {
		if visited >= budgetScanLimit {
			next = t.id
			return false
		}
		visited += p.buckets.Len(ScopeTenant)
		list = t.appendStatus(list, limit.TenantScope, max(at, s.t))
		return true
	})
	return list, next
}
