package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// ownSums caches what a tenant's earlier work reserves in the tenant's own limits (see fair_aside_own.go). One requeue or
// walk asks for that once for each source of each of the tenant's flows. Scanning the tenant's flows for every question
// would take cubic time in the number of its categories.
//
// The cache is valid only while the time and the tenant's work, permits and tokens stay the same. Reads run concurrently, so
// each read has its own cache. A nil *ownSums caches nothing, and scans every time.
type ownSums struct {
	tenants map[*tenant]*tenantSums
	last    *tenantSums
}

// tenantSums holds the cached results for one tenant. Most are computed on first use.
type tenantSums struct {
	tenant *tenant
	// unbound caches tenant.unbound.
	unbound bool
	// tokens has the set-aside ledgers of the KEY buckets for each key, and under the zero key those of the TENANT
	// buckets.
	tokens map[keyID]bucketLedgers
	locks  map[string]*reserve.Ledger
	slots  *slotLedgers
	// scanned are the indexes of the TENANT buckets that have been scanned once instead of using a ledger; see
	// scansFirst.
	scanned []int
	// expiries caches tenant.firstExpiry by rank; 0 means not computed yet.
	expiries [2 * MaxLanes]Instant
	// nextAside caches tenant.nextOwnAside; 0 means not computed yet.
	nextAside Instant
}

// bucketLedgers maps a bucket's index to its ledger.
type bucketLedgers map[int]*reserve.Ledger

// slotLedgers holds the tenant's slots that waiting work (a slotKeeper) reserves against later work in its own lane,
// and those that it reserves against lower lanes.
type slotLedgers struct{ ownLane, lowerLanes reserve.Ledger }

// fewFlows is the most flows for which a tenant is scanned and not cached, because a scan allocates nothing. It changes no result.
const fewFlows = 8

func (o *ownSums) scans(t *tenant) bool { return o == nil || len(t.flows) <= fewFlows }

func (o *ownSums) of(t *tenant, now Instant) *tenantSums {
	if o.last != nil && o.last.tenant == t {
		return o.last
	}
	if o.last != nil {
		putIn(&o.tenants, o.last.tenant, o.last)
	}
	o.last = o.tenants[t]
	if o.last == nil {
		o.last = &tenantSums{tenant: t, unbound: t.unbound(now)}
	}
	return o.last
}

// putIn sets a key of a map that it makes on first use. Most caches serve one tenant and need no map.
func putIn[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// unbound is a fast path: true guarantees that the tenant is not paused, and that none of its caps or TENANT buckets
// holds any of its queued work. False proves nothing.
func (o *ownSums) unbound(t *tenant, now Instant) bool {
	switch {
	case o.scans(t):
		return false
	case t.pool.buckets.Len(ScopeTenant) == 0: // cheaper than the cache
		return t.unbound(now)
	}
	return o.of(t, now).unbound
}

func (t *tenant) unbound(now Instant) bool {
	for _, l := range t.pool.lanes {
		if t.config.caps.Room(&t.active, l.rank) <= t.pool.reservation().mostKeepers(t) {
			return false
		}
	}
	for b := range t.buckets(now).All(limit.TenantScope) {
		if !t.ample(&b, t.highestCharge()) {
			return false
		}
	}
	return !t.paused() && !(t.registered() && (t.row.claimsCapped || t.row.awaitsMemory))
}

// highestCharge returns an upper bound on the charge of any of the tenant's queued work. The bound may differ between
// replicas, so it may only select a fast path.
func (t *tenant) highestCharge() int64 { return max(t.highestCost, t.highestWaiting, 1) }

// ample is a fast path: true guarantees that the tenant's bucket b can give n tokens, whatever the queued work reserves.
func (t *tenant) ample(b *limit.Bucket, n int64) bool {
	// Pacing (see Bucket.Pace) can change during a dispatch pass which work reserves a concurrent TENANT bucket.
	// The cached sums then depend on when they are computed, so every replica must take the slow path.
	if set := t.pool.buckets; b.Scope() == ScopeTenant && set.HasConcurrent() && set.Paceable().Overlaps(t.pool.narrow) {
		return false
	}
	heads := min(int64(len(t.flows))*int64(queuedSources)+int64(min(t.keepers, 1)), t.jobs+t.waiting)
	return b.Gives(n, mulDiv(heads, t.highestCharge(), 1, 2*MaxTokens))
}

// tokens is the cached form of flow.ownAside. It may return 0 if the bucket can give asked tokens despite all set-asides.
func (o *ownSums) tokens(f *flow, n *need, b *limit.Bucket, asked int64, now Instant) int64 {
	switch {
	case f.tenant.ample(b, asked) || !f.lane.pool.featureLevel.has(orderWithinTenant):
		return 0
	case o.scans(f.tenant) || (b.Scope() == ScopeTenant && o.of(f.tenant, now).scansFirst(b)):
		return f.ownAside(n, b, now)
	}
	return o.of(f.tenant, now).keptTokens(f, n, b, now)
}

// scansFirst reports whether to scan the tenant's flows for b instead of building the ledgers. It allows one scan for each
// of the first fewFlows buckets. A grant makes few lookups, and for those a scan is cheaper, because it skips the flows of
// other categories.
func (s *tenantSums) scansFirst(b *limit.Bucket) bool {
	if len(s.scanned) >= fewFlows || slices.Contains(s.scanned, b.Index()) {
		return false
	}
	s.scanned = append(s.scanned, b.Index())
	return true
}

func (s *tenantSums) keptTokens(f *flow, n *need, b *limit.Bucket, now Instant) int64 {
	if b.AllTenants() { // the value's line orders the work instead
		return 0
	}
	key, at := keyIn(&n.Usage, b), f.placeIn(n, b)
	if s.tokens[key] == nil {
		putIn(&s.tokens, key, s.tenant.sumTokens(key, now))
	}
	var kept reserve.Kept
	if l := s.tokens[key][b.Index()]; l != nil {
		kept = l.Before(at)
	}
	// The ledger omits jobs that have no poll lease (a record that a worker waits for them; see due_lease.go). But
	// if n is a job, the earlier jobs of its own flow reserve tokens ahead of it even without one.
	if !n.single && f.row != nil && !f.leased(now) {
		if u, own, ok := f.firstIn(fromJobs, true, key, now); ok && own.Compare(at) < 0 {
			kept = kept.With(reserve.SetAside{Amount: f.keptTokens(fromJobs, &u, b, f.lane, now)})
		}
	}
	return kept.With(reserve.SetAside{Amount: f.tokensKeptByKeeper(n, b, now).amount}).Of(b)
}

// sumTokens builds the ledgers of all buckets of a key in one pass, in which each head visits only its own buckets.
func (t *tenant) sumTokens(key keyID, now Instant) bucketLedgers {
	all, scope := bucketLedgers{}, limit.KeyScope
	if key == (keyID{}) {
		scope = limit.TenantScope
	}
	for _, f := range t.flowsOn(key) {
		for src := range queuedSources {
			u, at, ok := f.firstIn(src, false, key, now)
			if !ok || !f.accumulates(src, &u, now) {
				continue
			}
			for b := range t.buckets(now).Buckets(scope, &u) {
				if b.Key() != key.name || b.Charge() == 0 || !f.hasNarrowerLimits(src, &u, &b, now) {
					continue
				}
				if all[b.Index()] == nil {
					all[b.Index()] = &reserve.Ledger{}
				}
				aside := reserve.SetAside{Place: at, Amount: b.Charge()}
				if !f.keepsFromOwnLane(src, &u, &b, now) {
					aside.Place = reserve.EndOf(at.Rank)
				}
				all[b.Index()].Append(aside)
			}
		}
	}
	//unordered: each is sorted by itself
	for _, l := range all {
		l.Sort()
	}
	return all
}

// lock is the cached form of flow.jobsBeforeLock.
func (o *ownSums) lock(f *flow, n *need, now Instant) int64 {
	if o.scans(f.tenant) {
		return f.jobsBeforeLock(n, now)
	}
	return o.of(f.tenant, now).keptLock(f, n, now)
}

func (s *tenantSums) keptLock(f *flow, n *need, now Instant) int64 {
	l := s.locks[n.lock]
	if l == nil {
		l = &reserve.Ledger{}
		for _, other := range s.tenant.flowsOn(keyID{value: n.lock}) {
			if at, ok := other.keepsLock(n.lock, false, now); ok {
				l.Append(reserve.SetAside{Place: at, Amount: 1})
			}
		}
		l.Sort()
		putIn(&s.locks, n.lock, l)
	}
	ahead := l.Before(f.placeAtLock(n)).Total
	// The ledger omits jobs that have no poll lease (a record that a worker waits for them; see due_lease.go). But
	// if n is a job, the earlier jobs of its own flow reserve room in the lock ahead of it even without one.
	if !n.single && f.row != nil && !f.leased(now) {
		if at, ok := f.keepsLock(n.lock, true, now); ok && at.Compare(f.placeAtLock(n)) < 0 {
			ahead++
		}
	}
	return ahead
}

// slots is the cached form of flow.capAside.
func (o *ownSums) slots(f *flow, n *need, rank int, now Instant) int64 {
	if o.scans(f.tenant) {
		return f.capAside(n, rank, now)
	}
	return o.of(f.tenant, now).keptSlots(f, n, rank, now)
}

func (s *tenantSums) keptSlots(f *flow, n *need, rank int, now Instant) int64 {
	if _, kept := f.slotKeeperAhead(n, rank, now); kept {
		return 1
	}
	if s.slots == nil {
		s.slots = &slotLedgers{}
		for _, k := range s.tenant.slotKeepers(now) {
			aside := reserve.SetAside{Place: k.place(), Amount: 1}
			s.slots.lowerLanes.Append(aside)
			if k.ownLane {
				s.slots.ownLane.Append(aside)
			}
		}
		s.slots.ownLane.Sort()
		s.slots.lowerLanes.Sort()
	}
	between := func(l *reserve.Ledger, from, to reserve.Place) int64 {
		return l.Before(to).Total - l.Before(from).Total
	}
	front := reserve.Place{Rank: f.lane.rank}
	return between(&s.slots.ownLane, front, f.placeOf(n)) + between(&s.slots.lowerLanes, reserve.Place{Rank: rank}, front)
}

// firstExpiry is the cached form of tenant.firstExpiry.
func (o *ownSums) firstExpiry(t *tenant, rank int, now Instant) Instant {
	if o.scans(t) {
		return t.firstExpiry(rank)
	}
	at := &o.of(t, now).expiries[rank]
	if *at == 0 {
		*at = t.firstExpiry(rank)
	}
	return *at
}

// nextOwnAside is the cached form of tenant.nextOwnAside.
func (o *ownSums) nextOwnAside(t *tenant, now Instant) Instant {
	if o.scans(t) {
		return t.nextOwnAside(now)
	}
	at := &o.of(t, now).nextAside
	if *at == 0 {
		*at = t.nextOwnAside(now)
	}
	return *at
}

// ownPlace returns the place of a source's first job or waiter in its tenant's order.
func (f *flow) ownPlace(src source) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: f.arrival(src), Job: src == fromJobs}
}

func (f *flow) placeOf(n *need) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: n.seq, Job: !n.single}
}

// placeIn returns a need's place in a TENANT or KEY bucket.
func (f *flow) placeIn(n *need, b *limit.Bucket) reserve.Place {
	at := f.placeOf(n)
	if b.Scope() == ScopeKey {
		at.Arrival = n.keyOrder()
	}
	return at
}

func (f *flow) placeAtLock(n *need) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: n.keyOrder()}
}
