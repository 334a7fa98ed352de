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
	demand     *demand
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
	entry  string
	letter uint64
	worker string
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
	// wanted makes it a share of the sidecar that worker names: the tokens it asked for,
	// of which it holds cost. 0 for all others.
	wanted int64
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
func (s *counters) lease() Instant { return s.t.Add(-s.leaseOffset) }

// permit returns the live permit, or nil.
func (s *permitTable) permit(k permitKey) *permitRow {
	found, _ := s.permits.Get(permitItem{permitKey: k})
	return found.row
}

// writePermit returns the permit for writing.
func (s *permitTable) writePermit(p *permitRow) *permitRow {
	if p.version == s.version {
		return p
	}
	row := *p
	row.version = s.version
	s.permits.Set(permitItem{row.token.key(), &row})
	return &row
}

// order is what a grant is to be like.
type order struct {
	limit.Usage
	ttl       time.Duration
	nonce     uint64
	worker    string
	entry     string
	letter    uint64
	node      string
	lock, job string
	// slotless says that it takes tokens only; there is a permit to settle by only
	// if settle says so.
	slotless, settle bool
}

// grant charges everything and creates the permit. The demand must not be in an
// order, and whatever it consults must have been tested.
func (s *State) grant(d *demand, o order) *permitRow {
	s.registerDemand(d)
	kind := d.kind()
	amount := d.amountOf(&o, kind)
	s.takeTokens(d, &o.Usage)
	s.fair.charge(d, kind, amount)
	p := s.permitTable.newPermit(d, o)
	switch unit := d.lane.pool.fairness.Unit; {
	case unit == UnitCost:
		p.billedUnit = unit
	case unit == UnitTime && !o.slotless:
		p.billedUnit, p.billed = unit, amount
	}
	p.generation, p.borrowed = d.tenant.pool.buckets.Generation(), kind == borrowing
	if p.uncounted = o.slotless; o.slotless && !o.settle {
		p.token = Token{}
		s.noteIdle(d.tenant)
		return p
	}
	s.hold(p)
	if s.featureLevel.has(boundedRefunds) {
		s.writeBuckets(d.tenant).OpenRefund(&p.Usage, p.fence)
	}
	return p
}

// newPermit makes a permit that nothing was charged for.
func (s *permitTable) newPermit(d *demand, o order) *permitRow {
	s.grants++
	s.positions++
	o.Category = d.lane.pool.namedCategory(o.Category)
	ttl := cmp.Or(o.ttl, d.tenant.pool.permitTTL)
	return &permitRow{
		version: s.version,
		token:   Token{Epoch: s.epoch, Index: s.index, Position: s.positions, Nonce: o.nonce},
		fence:   int64(s.epoch)<<fenceBits | s.grants,
		demand:  d,
		granted: s.t,
		expires: s.lease().Add(ttl),
		ttl:     ttl, Usage: o.Usage, entry: o.entry, letter: o.letter, worker: o.worker, node: o.node, lock: o.lock, job: o.job,
	}
}

// fenceBits is where a fence's epoch begins.
const fenceBits = 48

// hold enters a live permit into the state. What is in use is counted here and in
// drop, nowhere else.
func (s *State) hold(p *permitRow) {
	s.permitTable.permits.Load(permitItem{p.token.key(), p})
	s.permitTable.addExpiry(p)
	s.lend(p)
	p.count(1)
	s.permitTable.countOnNode(p, 1)
	t := p.demand.tenant
	s.waitList.takeLock(t, p.lock)
	s.takeJob(p)
	s.setIdle(t, 0, false)
}

// drop takes a permit out of the state, with its job done or not.
func (s *State) drop(p *permitRow, done bool) {
	s.permitTable.permits.Delete(permitItem{permitKey: p.token.key()})
	s.permitTable.removeExpiry(p)
	s.writeBuckets(p.demand.tenant).CloseRefund(&p.Usage, p.fence)
	s.fair.billEnd(p)
	p.count(-1)
	s.permitTable.countOnNode(p, -1)
	t := p.demand.tenant
	s.waitList.freeLock(t, p.lock)
	s.freeJob(t, p.job, done)
	s.fair.unsettleTenant(t)
	s.noteIdle(t)
}

func (p *permitRow) count(n int64) {
	d := p.demand
	d.lane.permits += n
	d.tenant.permits += n
	if p.uncounted {
		return
	}
	if p.borrowed {
		d.lane.borrowed += n
	}
	debt, weight := d.tenant.debt(), d.tenant.holdingWeight()
	d.active += n
	d.lane.active += n
	d.tenant.active += n
	d.tenant.pool.active += n
	d.tenant.pool.debt += d.tenant.debt() - debt
	d.tenant.pool.holderWeight += d.tenant.holdingWeight() - weight
}

// addExpiry uses Load, which is Set without a search for what comes last, as most do.
func (s *permitTable) addExpiry(p *permitRow) {
	p.demand.tenant.pool.expiries.Load(p.expiry())
	if l := p.demand.tenant.lockFor(p.lock); l != nil {
		l.permits.Set(p.expiry())
	}
	if !p.uncounted {
		p.demand.lane.slots.Load(p.expiry())
		p.slot = &slot{ends: p.expires}
		p.demand.slots.Push(p.slot)
	}
	if p.wanted > 0 {
		p.demand.tenant.addShare(p.expiry())
	}
}

func (s *permitTable) removeExpiry(p *permitRow) {
	p.demand.tenant.pool.expiries.Delete(p.expiry())
	if l := p.demand.tenant.lockFor(p.lock); l != nil {
		l.permits.Delete(p.expiry())
	}
	if !p.uncounted {
		p.demand.lane.slots.Delete(p.expiry())
		p.demand.slots.Remove(p.slot.index)
	}
	if p.wanted > 0 {
		p.demand.tenant.removeShare(p.expiry())
	}
}

// takeTokens charges every bucket that applies to the usage.
func (s *State) takeTokens(d *demand, u *limit.Usage) {
	d.tenant.markCharged()
	for b := range s.writeBuckets(d.tenant).Buckets(limit.AllScopes, u) {
		b.Take(b.Charge())
		s.noteUse(d, &b, b.Charge(), true)
	}
}

// view returns the permit as its holder sees it.
func (s *permitTable) view(p *permitRow, now Instant) Permit {
	v := Permit{
		Token: p.token, Fence: p.fence, State: PermitLive,
		ExpiresIn: max(p.expires.Sub(now.Add(-s.leaseOffset)), 0),
		Pool:      p.demand.tenant.pool.name, Tenant: p.demand.tenant.id, Lane: p.demand.lane.name,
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
func (s *permitTable) viewOf(h holding, now Instant) Permit {
	v := s.view(h.permit, now)
	if h.part != nil {
		v.Token, v.Fence = h.part.token, h.part.fence
		if h.part.cancelled {
			v.State = PermitCancelled
		}
	}
	return v
}

// permitTable stores the permits of all pools, live or recently ended, and finds them by token.
type permitTable struct {
	*counters
	permits collection.Tree[permitItem]
	// parts are the entries' parts of batch permits.
	parts collection.Tree[partItem]
	ended collection.Tree[endedItem]
	nodes collection.Tree[nodeHolding]
}

func newPermitTable(c *counters) permitTable {
	return permitTable{
		counters: c, permits: collection.NewTree(permitLess), parts: collection.NewTree(partLess),
		ended: collection.NewTree(endedLess), nodes: collection.NewTree(nodeHoldingLess),
	}
}
