package admission

import (
	"hash/fnv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slots"
)

// tenant is the unit of fairness in a pool. The pointer is stable while the tenant is registered. Its
// replicated part is in row.
type tenant struct {
	pool *pool
	id   string
	num  uint64
	hash uint32
	row  *tenantRow // nil until registered; see pool.tenant

	config  *tenantConfig
	flows   []*flow // sorted by lane name, then track name
	active  slots.Counts
	seats   *slots.Counts // the part of active that is in shared calls, or nil
	permits int64         // including those that hold no slot
	jobs    int64         // including dead letters
	// otherRuns counts its failed occurrences and cancelled claims: all that can share a key with a job.
	otherRuns int64
	// failureCodes counts its values in jobStore.codes.
	failureCodes int64
	// highestCost is an upper bound on the costs of the tenant's queued jobs that have costs. It only lets the
	// engine skip scans and changes no result, so its value may differ between replicas.
	highestCost int64
	// highestWaiting is the same upper bound for the tenant's waiters.
	highestWaiting int64
	waiting        int64 // waiters
	reports        int64 // live demand reports
	wanting        int   // flows with demand
	// pausedGroups counts the tenant's rows in dueIndex.pausedGroups.
	pausedGroups int
	// shares are the tenant's live permits that are token leases, or nil if there are none.
	shares collection.Tree[expiry]
	// keyedJobs counts the tenant's jobs with a lock key or keys.
	keyedJobs int64
	// keyedQueueBytes is the size of the queues that those are in.
	keyedQueueBytes int64
	// keepers counts its work in pool.keepers.
	keepers  int
	holdings holdings
	// requeuing is set during requeueDirty, once all of the tenant's flows are marked dirty.
	requeuing bool
}

// tenantRow is the replicated part of a tenant.
type tenantRow struct {
	version uint32
	paused  bool
	// evictable means that the tenant is idle and its state equals a new tenant's. It stays registered only so that it
	// does not count against limits.new_tenants_per_second if it returns.
	evictable bool
	// claimsCapped and awaitsMemory hold its jobs for lack of memory; see memory_claim.go.
	claimsCapped, awaitsMemory bool
	// edition is the number of the tenantConfigs that its settings and its account follow.
	edition uint8
	*tenant
	account limit.Account
	// periods is replaced, never modified, because snapshots share it.
	periods []BillingPeriod
	// idleAt is the tenant's key in pool.idle or pool.evictable, or 0 if it is in neither.
	idleAt Instant
	// sweep is the progress of the sweep of its jobs, or nil. It is replaced, never modified.
	sweep *SweepRow
}

// tenantItem is a tenant's item in State.tenants.
type tenantItem struct {
	num uint64
	row *tenantRow
}

func tenantLess(a, b tenantItem) bool { return a.num < b.num }

// wantKey is a tenant's key in pool.wanting.
type wantKey struct {
	hash   uint32
	tenant *tenant // nil sorts before all tenants with that hash
}

func (t *tenant) wantKey() wantKey { return wantKey{t.hash, t} }

func wantKeyLess(a, b wantKey) bool {
	if a.hash != b.hash {
		return a.hash < b.hash
	}
	return b.tenant != nil && (a.tenant == nil || a.tenant.num < b.tenant.num)
}

func nameLess(a, b *tenant) bool { return a.id < b.id }

func hashOf(s string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(s))
	return h.Sum32()
}

// tenant returns the tenant with that ID. If there is none, it returns a temporary tenant, which leaves no
// trace unless it is registered.
func (p *pool) tenant(id string) *tenant {
	if t := p.tenants.Get(id); t != nil {
		return t
	}
	return &tenant{pool: p, id: id, config: p.configOf(id)}
}

func (t *tenant) registered() bool { return t.row != nil }

// resident reports whether the tenant is registered and not evictable.
func (t *tenant) resident() bool { return t.registered() && !t.row.evictable }

// unconfigured reports whether the tenant has no override, in the policy or at runtime.
func (t *tenant) unconfigured() bool { return t.config.source == FromDefault }

// countUnconfigured adds n to pool.unconfigured if the tenant has no override.
func (p *pool) countUnconfigured(t *tenant, n int64) {
	if t.unconfigured() {
		p.unconfigured += n
	}
}

// register adds a temporary tenant to the state.
func (s *State) register(t *tenant) {
	if !t.registered() {
		s.countNewTenant(t)
		s.registerUncounted(t)
	}
}

// registerUncounted is register without a charge to limits.new_tenants_per_second.
func (s *State) registerUncounted(t *tenant) {
	if t.registered() {
		return
	}
	s.seq++
	s.insertTenant(t, &tenantRow{version: s.version, edition: t.pool.configs.number, tenant: t, account: t.pool.buckets.NewAccount(s.seq)}, s.seq)
}

// insertTenant adds a tenant and its row to the state and its indexes.
func (s *State) insertTenant(t *tenant, row *tenantRow, num uint64) {
	t.num, t.hash, t.row = num, hashOf(t.id), row
	t.pool.tenants.Set(t.id, t)
	t.pool.named.Set(t)
	t.pool.tenantBytes += t.ownBytes()
	t.pool.countUnconfigured(t, 1)
	s.tenants.Set(tenantItem{num, row})
}

// writeTenant returns the tenant's row for writing, copied first if a snapshot may hold it.
func (s *State) writeTenant(t *tenant) *tenantRow {
	if t.row.version != s.version {
		row := *t.row
		row.version = s.version
		row.account = row.account.Clone()
		t.row = &row
		s.tenants.Set(tenantItem{t.num, &row})
	}
	return t.row
}

// paused reports whether an operator paused the tenant.
func (t *tenant) paused() bool { return t.registered() && t.row.paused }

// refused returns the error with which the pool rejects all new work of the tenant, or nil.
func (t *tenant) refused() *Error {
	switch {
	case t.pool.draining:
		return poolNotFound(t.pool.name)
	case t.pool.refuseUnknown && t.unconfigured():
		return unknownTenant(t.pool.name, t.id)
	}
	return t.pool.beingDeleted(t.id)
}

// laneFor returns the lane for the tenant's work in a category. It fails if the category is unknown or the
// pool refuses the tenant.
func (t *tenant) laneFor(category string) (*lane, *Error) {
	if err := t.refused(); err != nil {
		return nil, err
	}
	if category == "" {
		return t.config.lane, nil
	}
	if l := t.pool.categories[category]; l != nil {
		return l, nil
	}
	return nil, unknownCategory(t.pool.name, category)
}
