package admission

import (
	"hash/fnv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// tenant is a unit of fairness in a pool. Its identity is stable while it is
// known; what is replicated of it stands in row.
type tenant struct {
	pool *pool
	id   string
	num  uint64
	hash uint32
	row  *tenantRow // nil while only looked at, see pool.tenant

	config  *tenantConfig
	flows   []*flow // in the order of their lanes' names
	active  int64
	permits int64 // those that hold no slot included
	entries int64 // dead ones included
	waiting int64 // Acquires in line
	reports int64 // live reports of demand
	wanting int   // demands with a seat
	// pausedGroups counts its rows in State.pausedGroups.
	pausedGroups int
	// shares are its live permits that are shares of sidecars, nil while there are none.
	shares collection.Tree[expiry]
}

// tenantRow is the replicated part of a tenant.
type tenantRow struct {
	version uint32
	paused  bool
	// evictable means that it is equal to a new tenant, except that it does not count as new.
	evictable bool
	*tenant
	account limit.Account
	// idleAt is its key in pool.idle or pool.spare, or 0 when it is in neither.
	idleAt Instant
}

// tenantItem keys a tenant in State.tenants.
type tenantItem struct {
	num uint64
	row *tenantRow
}

func tenantLess(a, b tenantItem) bool { return a.num < b.num }

// wantKey is a tenant's place in pool.wanting.
type wantKey struct {
	hash   uint32
	tenant *tenant // nil: before all of that hash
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

// tenant returns the tenant of that id. One that is not known is made up for
// looking at and leaves no trace unless it is registered.
func (p *pool) tenant(id string) *tenant {
	if t := p.tenants.Get(id); t != nil {
		return t
	}
	return &tenant{pool: p, id: id, config: p.configOf(id)}
}

// known says whether the tenant leaves a trace already.
func (t *tenant) known() bool { return t.row != nil }

// resident says whether the tenant is known for more than having been here.
func (t *tenant) resident() bool { return t.known() && !t.row.evictable }

// unconfigured says whether the pool has no word of the tenant's own.
func (t *tenant) unconfigured() bool { return t.config.source == FromDefault }

// countUnconfigured counts a resident tenant in or out, if the pool has no word of it.
func (p *pool) countUnconfigured(t *tenant, n int64) {
	if t.unconfigured() {
		p.unconfigured += n
	}
}

// register makes the tenant known.
func (s *State) register(t *tenant) {
	if t.known() {
		return
	}
	s.countNewTenant(t)
	s.seq++
	s.insertTenant(t, &tenantRow{version: s.version, tenant: t, account: t.pool.buckets.NewAccount(s.seq)}, s.seq)
}

// insertTenant enters a tenant with its row into the state.
func (s *State) insertTenant(t *tenant, row *tenantRow, num uint64) {
	t.num, t.hash, t.row = num, hashOf(t.id), row
	t.pool.tenants.Set(t.id, t)
	t.pool.named.Set(t)
	t.pool.countUnconfigured(t, 1)
	s.tenants.Set(tenantItem{num, row})
}

// writeTenant returns the tenant's row for writing.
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

// paused says whether an operator paused the tenant.
func (t *tenant) paused() bool { return t.known() && t.row.paused }

// activeUpTo counts the tenant's live permits in lanes of at most that rank.
func (t *tenant) activeUpTo(rank int) int64 {
	n := int64(0)
	for _, f := range t.flows {
		if f.lane.rank <= rank {
			n += f.active
		}
	}
	return n
}

// atCap says whether the tenant may hold no more permits.
func (t *tenant) atCap() bool {
	return t.config.maxActive > 0 && t.active >= t.config.maxActive
}

// debt is by how much the tenant's permits exceed its cap.
func (t *tenant) debt() int64 {
	if t.config.maxActive == 0 {
		return 0
	}
	return max(t.active-t.config.maxActive, 0)
}

// activeFrom counts the tenant's live permits in lanes of at least that rank.
func (t *tenant) activeFrom(rank int) int64 {
	n := int64(0)
	for _, f := range t.flows {
		if f.lane.rank >= rank {
			n += f.active
		}
	}
	return n
}

// laneFull says whether a cap of the tenant's on the lane, or on one above it
// that counts it in, lets it hold no more permits there.
func (t *tenant) laneFull(l *lane) bool {
	for rank := range t.config.laneMax[:min(l.rank+1, len(t.config.laneMax))] {
		if t.laneCapped(rank) {
			return true
		}
	}
	return false
}

// laneCapped says whether the tenant's cap on the lanes from rank down is reached.
func (t *tenant) laneCapped(rank int) bool {
	limit := t.config.laneMax[rank]
	return limit > 0 && t.activeFrom(rank) >= limit
}

// refused says why the pool admits nothing of the tenant, or nothing.
func (t *tenant) refused() *Error {
	switch {
	case t.pool.draining:
		return poolNotFound(t.pool.name)
	case t.pool.refuseUnknown && t.unconfigured():
		return unknownTenant(t.pool.name, t.id)
	}
	return nil
}

// laneFor returns the lane that the category means for the tenant, if the pool
// takes anything new of it.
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
