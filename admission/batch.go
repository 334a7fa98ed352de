package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// A batch is one permit for several entries of one tenant: one slot, one call of
// the provider. Each entry has its part of it, with a token and an outcome of its
// own. The parts stand in State.parts, those of one permit side by side; the slot
// is free when the last is gone.

// partRow is one entry's part of a batch's permit.
type partRow struct {
	version   uint32
	cancelled bool
	token     Token
	fence     int64
	permit    permitKey
	// entry is the key of the claimed entry, and letter which of its occurrences.
	entry      string
	occurrence uint64
}

// partItem keys a part in State.parts.
type partItem struct {
	permitKey
	row *partRow
}

func partLess(a, b partItem) bool { return a.less(b.permitKey) }

// part returns the live part, or nil.
func (pt *permitTable) part(k permitKey) *partRow {
	found, _ := pt.parts.Get(partItem{permitKey: k})
	return found.row
}

// firstPart returns the first part of a batch's permit, or nil if none is left.
func (pt *permitTable) firstPart(p *permitRow) (first *partRow) {
	key := p.token.key()
	collection.Ascend(pt.parts, partItem{permitKey: key}, func(i partItem) bool {
		if i.row.permit == key {
			first = i.row
		}
		return false
	})
	return first
}

// permitRef is what a token names: a permit, or a part of a batch's.
type permitRef struct {
	permit *permitRow // nil if it names nothing that lives
	part   *partRow   // nil if it names the whole
}

// lookup returns what the token names. Nobody is given the token of a batch's
// permit: it names nothing.
func (pt *permitTable) lookup(t Token) permitRef {
	if p := pt.get(t.key()); p != nil && p.token == t && !p.batch {
		return permitRef{permit: p}
	}
	if part := pt.part(t.key()); part != nil && part.token == t {
		return permitRef{pt.get(part.permit), part}
	}
	return permitRef{}
}

func (ref permitRef) token() Token {
	if ref.part != nil {
		return ref.part.token
	}
	return ref.permit.token
}

func (ref permitRef) entry() string {
	if ref.part != nil {
		return ref.part.entry
	}
	return ref.permit.entry
}

func (ref permitRef) occurrence() uint64 {
	if ref.part != nil {
		return ref.part.occurrence
	}
	return ref.permit.occurrence
}

// claimed returns the entry that is claimed by what is held and not cancelled.
func (x *dueIndex) claimed(ref permitRef) *dueEntry {
	return x.occurrence(ref.permit.flow.tenant, ref.entry(), ref.occurrence())
}

func (ref permitRef) cancelled() bool {
	if ref.part != nil {
		return ref.part.cancelled
	}
	return ref.permit.cancelled
}

// cancel marks a claim whose entry is gone. It keeps its slot.
func (pt *permitTable) cancel(claim permitKey) {
	if p := pt.get(claim); p != nil {
		pt.writePermit(p).cancelled = true
		return
	}
	if part := pt.part(claim); part != nil {
		row := *part
		row.version, row.cancelled = pt.version, true
		pt.parts.Set(partItem{claim, &row})
	}
}

// batches says whether the poll is given batches of the demand.
func (q *poll) batches(f *flow) bool { return q.op.Batch && f.lane.batch.Size > 0 }

// roomIn returns how many of the demand's entries may go into one permit of the
// poll: no more than there are tokens for.
func (d *dispatch) roomIn(q *poll, f *flow, first *dueEntry) int64 {
	if !q.batches(f) || first.terms().costly() {
		return 1
	}
	u := first.usage()
	n := min(f.lane.batch.Size, int64(q.op.MaxItems-len(q.result.Claims)))
	for b := range f.tenant.buckets(d.t).Buckets(limit.PoolScope|limit.TenantScope, &u) {
		if !b.PerPermit() {
			n = min(n, b.Available()-f.lane.leaveFor(f, &b, 1))
		}
	}
	return n
}

// joinsBatch reports whether an entry takes the same tokens as the first of a batch.
func (x *dueIndex) joinsBatch(e, first *dueEntry) bool {
	p := e.flow().lane.pool
	return !e.terms().costly() && !x.overdue(e) && p.namedCategory(e.category) == p.namedCategory(first.category)
}

// claimBatch grants one permit for all the entries to the poll.
func (d *dispatch) claimBatch(q *poll, f *flow, entries []*dueEntry) {
	p := d.grant(f, grantSpec{Usage: limit.Usage{Cost: int64(len(entries)), Category: entries[0].category}, ttl: q.op.TTL, worker: q.op.WorkerID, node: q.op.Node.ID})
	p.batch, p.Cost = true, 1 // what each part cost
	q.count(f)
	q.lastBatch++
	for _, e := range entries {
		d.grants++
		d.positions++
		part := &partRow{
			version: d.version,
			token:   Token{Epoch: d.epoch, Index: d.index, Position: d.positions, Nonce: claimNonce(q.op.Nonce, len(q.tokens))},
			fence:   int64(d.epoch)<<fenceBits | d.grants,
			permit:  p.token.key(), entry: e.key, occurrence: e.occurrence,
		}
		d.permits.parts.Set(partItem{part.token.key(), part})
		e.claim = part.token.key()
		c := d.claimOf(permitRef{p, part}, e)
		c.Batch = q.lastBatch
		q.take(c)
	}
}

// endRef ends what was held, with its job done or not. The permit ends with its
// last part.
func (s *State) endRef(ref permitRef, done bool) {
	if ref.part != nil {
		s.permits.parts.Delete(partItem{permitKey: ref.part.token.key()})
		if s.permits.firstPart(ref.permit) != nil {
			s.fair.markTenantDirty(ref.permit.flow.tenant) // what was told may have moved its buckets
			return
		}
	}
	s.removePermit(ref.permit, done)
}

// expirePermit ends a permit by itself, with all its parts, and returns how many entries
// it held.
func (s *State) expirePermit(p *permitRow) int {
	ended := s.w.Add(-s.lease().Sub(p.expires))
	p.flow.tenant.pool.expired++
	s.endLoan(p)
	n := 0
	for ref := (permitRef{permit: p}); ; n++ {
		if p.batch {
			ref.part = s.permits.firstPart(p)
		}
		s.emitExpired(ref)
		if !ref.cancelled() && ref.entry() != "" {
			s.finishClaim(ref, OutcomeExpired, false, ended)
		}
		s.endRef(ref, false)
		if s.featureLevel.has(rememberExpiredPermits) {
			s.permits.remember(ref, true)
		}
		if s.permits.get(p.token.key()) == nil {
			return n + 1
		}
	}
}
