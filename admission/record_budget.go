package admission

import (
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file lists budgets, and emits an event when spending takes one past a threshold.

// Budget is the status of a budget: a bucket that is one_shot, or has a calendar window of an hour or more.
type Budget struct {
	// Tenant is empty for a POOL bucket.
	Bucket, Tenant  string
	Capacity, Spent int64
	// Reserved is what live permits hold in addition to Spent, and may still refund. Waiting counts the requests that
	// would fit if it were refunded, and Waiters names some of their tenants.
	Reserved, Waiting int64
	Waiters           Names
	// ResetsAt is 0 for a one_shot bucket, and for a window that no log entry has opened yet.
	ResetsAt Wall
	// Meter, Categories and PerPermit say which requests the bucket charges, and by what.
	Meter      string
	Categories Names
	PerPermit  bool
	// Key and KeyValue are the request key of a KEY budget. In a CorrectionResult they are empty; see its Row.
	Key, KeyValue string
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

func budgetWithKey(tenant string, b *limit.Bucket) Budget {
	own := budgetOf(tenant, b)
	own.Key, own.KeyValue = b.Key(), b.Value()
	return own
}

func appendBudgets(list []Budget, tenant string, buckets iter.Seq[limit.Bucket]) []Budget {
	for b := range buckets {
		if b.IsBudget() {
			list = append(list, budgetWithKey(tenant, &b))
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
		t.countWaiters(&list[i])
	}
	return list
}

func (t *tenant) countWaiters(b *Budget) {
	if t.pool.refundWaiters.Len() == 0 { // saves a listing three allocations for each budget
		return
	}
	on := parkedOn{bucket: b.Bucket, value: b.KeyValue}
	if b.Tenant != "" {
		on.tenant = t.num
	}
	var tenants []string
	collection.Ascend(t.pool.refundWaiters, parkedKey{parkedOn: on}, func(k parkedKey) bool {
		if k.parkedOn != on {
			return false
		}
		b.Waiting++
		if len(tenants) < maxBudgetWaiters && !slices.Contains(tenants, k.flow.tenant.id) {
			tenants = append(tenants, k.flow.tenant.id)
		}
		return true
	})
	b.Waiters = NewNames(tenants)
}

// budgetWatch records the budgets that apply to a tenant's category and keys, before something is spent, so that
// emitBudgets can detect a crossed threshold. before is nil if there is nothing to watch.
type budgetWatch struct {
	tenant   *tenant
	category string
	keys     Keys
	before   []Budget
}

func (s *State) watchBudgets(t *tenant, category string, keys Keys) (w budgetWatch) {
	if t.pool.events.Enabled() && t.pool.buckets.HasFixed() && s.featureLevel.has(reportBudgets) {
		w.tenant, w.category = t, category
		if s.featureLevel.has(keyCapacities) {
			w.keys = keys
		}
		w.before = w.budgets(s.t)
	}
	return w
}

func (w *budgetWatch) budgets(now Instant) []Budget {
	u := &limit.Usage{Cost: 1, Category: w.category, Keys: w.keys}
	return appendBudgets(nil, w.tenant.id, w.tenant.buckets(now).Buckets(limit.AllScopes, u))
}

// emitBudgets emits an event for each threshold that has been passed since watchBudgets.
func (s *State) emitBudgets(w budgetWatch) {
	if w.before == nil {
		return
	}
	for i, b := range w.budgets(s.t) {
		warning, spent, name := EventBudgetWarning, EventBudgetSpent, b.Bucket
		if b.Key != "" {
			warning, spent, name = EventKeyBudgetWarning, EventKeyBudgetSpent, policy.JoinKey(b.Bucket, b.KeyValue)
		}
		if b.Passed(BudgetWarningPercent) && !w.before[i].Passed(BudgetWarningPercent) {
			s.emit(w.tenant.pool, warning, b.Tenant, name)
		}
		if b.Passed(100) && !w.before[i].Passed(100) {
			s.emit(w.tenant.pool, spent, b.Tenant, name)
		}
	}
}

// Budgets returns a tenant's TENANT budgets, or the POOL budgets if tenant is empty.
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

// budgetScanLimit bounds the buckets that one TenantBudgets or KeyBudgets visits. TenantBudgets may exceed it to
// finish a tenant.
const budgetScanLimit = 500

// TenantBudgets appends the budgets of one page of registered tenants, starting at the ID from. next is the first ID of
// the next page, or empty at the end.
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

// KeyBudgets appends one page of the KEY budgets that have spent or reserved anything, starting at the cursor from. An
// empty tenantID selects all tenants. next is the cursor of the next page, or zero at the end.
func (s *State) KeyBudgets(list []Budget, at Instant, pool, tenantID string, from KeyPlace) (_ []Budget, next KeyPlace) {
	p := s.pools.byName(pool)
	if p == nil {
		return list, KeyPlace{}
	}
	visited, tenants := 0, map[string]*tenant{} // an untracked tenant's settings are resolved once
	for key := range p.buckets.BudgetKeys(limit.KeyPlace(from)) {
		if visited == budgetScanLimit {
			return list, KeyPlace(key)
		}
		visited++
		if key.Tenant == "" || (tenantID != "" && key.Tenant != tenantID) { // an Envoy rule's keys have no tenant
			continue
		}
		if tenants[key.Tenant] == nil {
			tenants[key.Tenant] = p.tenant(key.Tenant)
		}
		t := tenants[key.Tenant]
		bucket, _ := t.buckets(max(at, s.t)).Lookup(key.Bucket, key.Value)
		if b := budgetWithKey(t.id, &bucket); b.Spent+b.Reserved > 0 {
			t.countWaiters(&b)
			list = append(list, b)
		}
	}
	return list, KeyPlace{}
}
