package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// What sidecars hold of a bucket is counted in its state, and follows from the permits
// that are shares.

// lend marks the tokens of a permit that is a token lease as lent.
func (s *State) lend(p *permitRow) {
	s.eachLent(p, func(b limit.Bucket) { b.Lend(p.Cost) })
}

// endLoan ends the loan, if the permit is a token lease. Its tokens refill from now on.
func (s *State) endLoan(p *permitRow) {
	s.eachLent(p, func(b limit.Bucket) { b.EndLoan(p.Cost) })
}

func (s *State) eachLent(p *permitRow, fn func(limit.Bucket)) {
	if p.shareAsked == 0 {
		return
	}
	for b := range s.writeBuckets(p.flow.tenant).Charged(limit.PoolScope|limit.TenantScope, &p.Usage, p.generation) {
		if !b.PerPermit() {
			fn(b)
		}
	}
}

// holdsOf reports whether the token lease holds tokens of the bucket.
func (p *permitRow) holdsOf(b *limit.Bucket) bool { return b.ChargedCost(&p.Usage, p.generation) }

// recountLent recomputes the lent tokens after a policy change. A bucket that has forgotten
// which permits it charged has lent nothing to them.
func (s *State) recountLent(p *pool) {
	collection.Scan(p.shares, func(e expiry) bool {
		for b := range s.writeBuckets(s.permits.get(e.permit).flow.tenant).All(limit.AllScopes) {
			b.Lend(-b.Lent())
		}
		return true
	})
	collection.Scan(p.shares, func(e expiry) bool {
		s.lend(s.permits.get(e.permit))
		return true
	})
}

// firstShare returns when, on the lease clock, the bucket's first token lease ends, or Never.
func (pt *permitTable) firstShare(t *tenant, b *limit.Bucket) Instant {
	first := logtime.Never
	if shares := t.sharesOf(b); shares != nil {
		collection.Scan(shares, func(e expiry) bool {
			if pt.get(e.permit).holdsOf(b) {
				first = e.at
			}
			return first == logtime.Never
		})
	}
	return first
}

// sharesOf returns the token leases that may hold tokens of the bucket, or nil.
func (t *tenant) sharesOf(b *limit.Bucket) collection.Tree[expiry] {
	if b.Scope() == ScopeTenant {
		return t.shares
	}
	return t.pool.shares
}

func (t *tenant) addShare(e expiry) {
	t.pool.shares.Set(e)
	if t.shares == nil {
		t.shares = collection.NewTree(expiryLess)
	}
	t.shares.Set(e)
}

func (t *tenant) removeShare(e expiry) {
	t.pool.shares.Delete(e)
	if t.shares.Delete(e); t.shares.Len() == 0 {
		t.shares = nil
	}
}
