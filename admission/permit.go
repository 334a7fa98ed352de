package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// permitKey is where in the log a permit was granted.
type permitKey struct {
	index    uint64
	position uint32
}

func (k permitKey) less(o permitKey) bool {
	if k.index != o.index {
		return k.index < o.index
	}
	return k.position < o.position
}

func (t Token) key() permitKey { return permitKey{t.Index, t.Position} }

// permitRow is a live permit.
type permitRow struct {
	version   uint32
	cancelled bool
	// generation finds the buckets that charged the permit.
	generation limit.Generation
	token      Token
	fence      int64
	flow       *flow
	granted    Instant
	// expires is on the lease clock.
	expires Instant
	ttl     time.Duration
	limit.Usage
	// billed is the slot time that its tag has been charged, where billedUnit is UnitTime.
	billed     int64
	billedUnit FairnessUnit
	// entry is the key of the claimed entry, or empty, and letter which of its
	// occurrences.
	entry      string
	occurrence uint64
	worker     string
	// node is whose part of the tenant's permits it counts in, or empty.
	node string
	// lock and job are the keys that it holds, or empty.
	lock, job string
	// uncounted says that it holds no slot; slot is the one that it holds.
	uncounted bool
	slot      *slot
	borrowed  bool
	// batch says that its entries are in parts of it.
	batch bool
	// shareAsked makes it a share of the sidecar that worker names: the tokens it asked for,
	// of which it holds cost. 0 for all others.
	shareAsked int64
}

// permitItem keys a permit in State.permits.
type permitItem struct {
	permitKey
	row *permitRow
}

func permitLess(a, b permitItem) bool { return a.less(b.permitKey) }

// expiry is a permit's key in pool.expiries; of a share in pool.shares and
// tenant.shares; and if it holds a slot in lane.slots.
type expiry struct {
	at     Instant
	permit permitKey
}

func expiryLess(a, b expiry) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.permit.less(b.permit)
}

func (p *permitRow) expiry() expiry { return expiry{p.expires, p.token.key()} }

// slot is one that a permit holds.
type slot struct {
	ends  Instant
	index int // in demand.slots
}

func (s *slot) Before(o *slot) bool { return s.ends < o.ends }
func (s *slot) SetIndex(index int)  { s.index = index }

// lease returns the lease clock: cluster time less the gaps in which nobody led,
// so that no holder pays for time in which it could not renew.
func (c *counters) lease() Instant { return c.t.Add(-c.leaseOffset) }

// get returns the live permit, or nil.
func (pt *permitTable) get(k permitKey) *permitRow {
	found, _ := pt.live.Get(permitItem{permitKey: k})
	return found.row
}

// writePermit returns the permit for writing.
func (pt *permitTable) writePermit(p *permitRow) *permitRow {
	if p.version == pt.version {
		return p
	}
	row := *p
	row.version = pt.version
	pt.live.Set(permitItem{row.token.key(), &row})
	return &row
}

// grantSpec is what a grant is to be like.
type grantSpec struct {
	limit.Usage
	ttl        time.Duration
	nonce      uint64
	worker     string
	entry      string
	occurrence uint64
	node       string
	lock, job  string
	// rateOnly says that it takes tokens only; there is a permit to settle by only
	// if settle says so.
	rateOnly, settle bool
}

// grant charges everything and creates the permit. The demand must not be in an
// order, and whatever it consults must have been tested.
func (s *State) grant(f *flow, spec grantSpec) *permitRow {
	s.registerFlow(f)
	kind := f.kind()
	amount := f.amountOf(&spec, kind)
	s.takeTokens(f, &spec.Usage)
	s.fair.charge(f, kind, amount)
	p := s.permits.newPermit(f, spec)
	switch unit := f.lane.pool.fairness.Unit; {
	case unit == UnitCost:
		p.billedUnit = unit
	case unit == UnitTime && !spec.rateOnly:
		p.billedUnit, p.billed = unit, amount
	}
	p.generation, p.borrowed = f.tenant.pool.buckets.Generation(), kind == borrowing
	if p.uncounted = spec.rateOnly; spec.rateOnly && !spec.settle {
		p.token = Token{}
		s.noteIdle(f.tenant)
		return p
	}
	s.insertPermit(p)
	if s.featureLevel.has(boundedRefunds) {
		s.writeBuckets(f.tenant).OpenRefund(&p.Usage, p.fence)
	}
	return p
}

// newPermit makes a permit that nothing was charged for.
func (pt *permitTable) newPermit(f *flow, spec grantSpec) *permitRow {
	pt.grants++
	pt.positions++
	spec.Category = f.lane.pool.namedCategory(spec.Category)
	ttl := cmp.Or(spec.ttl, f.tenant.pool.permitTTL)
	return &permitRow{
		version: pt.version,
		token:   Token{Epoch: pt.epoch, Index: pt.index, Position: pt.positions, Nonce: spec.nonce},
		fence:   int64(pt.epoch)<<fenceBits | pt.grants,
		flow:    f,
		granted: pt.t,
		expires: pt.lease().Add(ttl),
		ttl:     ttl, Usage: spec.Usage, entry: spec.entry, occurrence: spec.occurrence, worker: spec.worker, node: spec.node, lock: spec.lock, job: spec.job,
	}
}

// fenceBits is where a fence's epoch begins.
const fenceBits = 48

// insertPermit enters a live permit into the state. What is in use is counted here and in
// drop, nowhere else.
func (s *State) insertPermit(p *permitRow) {
	s.permits.live.Load(permitItem{p.token.key(), p})
	s.permits.addExpiry(p)
	s.lend(p)
	p.count(1)
	s.permits.countOnNode(p, 1)
	t := p.flow.tenant
	s.waiters.takeLock(t, p.lock)
	s.takeJob(p)
	s.setIdle(t, 0, false)
}

// removePermit takes a permit out of the state, with its job done or not.
func (s *State) removePermit(p *permitRow, done bool) {
	s.permits.live.Delete(permitItem{permitKey: p.token.key()})
	s.permits.removeExpiry(p)
	s.writeBuckets(p.flow.tenant).CloseRefund(&p.Usage, p.fence)
	s.fair.billEnd(p)
	p.count(-1)
	s.permits.countOnNode(p, -1)
	t := p.flow.tenant
	s.waiters.freeLock(t, p.lock)
	s.freeJob(t, p.job, done)
	s.fair.markTenantDirty(t)
	s.noteIdle(t)
}

func (p *permitRow) count(n int64) {
	f := p.flow
	f.lane.permits += n
	f.tenant.permits += n
	if p.uncounted {
		return
	}
	if p.borrowed {
		f.lane.borrowed += n
	}
	debt, weight := f.tenant.debt(), f.tenant.holdingWeight()
	f.active += n
	f.lane.active += n
	f.tenant.active += n
	f.tenant.pool.active += n
	f.tenant.pool.debt += f.tenant.debt() - debt
	f.tenant.pool.holderWeight += f.tenant.holdingWeight() - weight
}

// addExpiry uses Load, which is Set without a search for what comes last, as most do.
func (pt *permitTable) addExpiry(p *permitRow) {
	p.flow.tenant.pool.expiries.Load(p.expiry())
	if l := p.flow.tenant.lockFor(p.lock); l != nil {
		l.permits.Set(p.expiry())
	}
	if !p.uncounted {
		p.flow.lane.slots.Load(p.expiry())
		p.slot = &slot{ends: p.expires}
		p.flow.slots.Push(p.slot)
	}
	if p.shareAsked > 0 {
		p.flow.tenant.addShare(p.expiry())
	}
}

func (pt *permitTable) removeExpiry(p *permitRow) {
	p.flow.tenant.pool.expiries.Delete(p.expiry())
	if l := p.flow.tenant.lockFor(p.lock); l != nil {
		l.permits.Delete(p.expiry())
	}
	if !p.uncounted {
		p.flow.lane.slots.Delete(p.expiry())
		p.flow.slots.Remove(p.slot.index)
	}
	if p.shareAsked > 0 {
		p.flow.tenant.removeShare(p.expiry())
	}
}

// takeTokens charges every bucket that applies to the usage.
func (s *State) takeTokens(f *flow, u *limit.Usage) {
	f.tenant.markCharged()
	for b := range s.writeBuckets(f.tenant).Buckets(limit.AllScopes, u) {
		b.Take(b.Charge())
		s.noteUse(f, &b, b.Charge(), true)
	}
}

// view returns the permit as its holder sees it.
func (pt *permitTable) view(p *permitRow, now Instant) Permit {
	v := Permit{
		Token: p.token, Fence: p.fence, State: PermitLive,
		ExpiresIn: max(p.expires.Sub(now.Add(-pt.leaseOffset)), 0),
		Pool:      p.flow.tenant.pool.name, Tenant: p.flow.tenant.id, Lane: p.flow.lane.name,
	}
	switch {
	case p.token == Token{}:
		v.State, v.ExpiresIn = PermitSpent, 0
	case p.cancelled:
		v.State = PermitCancelled
	}
	return v
}

// viewOf returns what a claim holds as its holder sees it.
func (pt *permitTable) viewOf(ref permitRef, now Instant) Permit {
	v := pt.view(ref.permit, now)
	if ref.part != nil {
		v.Token, v.Fence = ref.part.token, ref.part.fence
		if ref.part.cancelled {
			v.State = PermitCancelled
		}
	}
	return v
}

// permits stores the permits of all pools, live or recently ended, and finds them by token.
type permitTable struct {
	*counters
	live collection.Tree[permitItem]
	// parts are the entries' parts of batch permits.
	parts collection.Tree[partItem]
	ended collection.Tree[endedItem]
	nodes collection.Tree[nodeHolding]
}

func newPermitTable(c *counters) permitTable {
	return permitTable{
		counters: c, live: collection.NewTree(permitLess), parts: collection.NewTree(partLess),
		ended: collection.NewTree(endedLess), nodes: collection.NewTree(nodeHoldingLess),
	}
}
