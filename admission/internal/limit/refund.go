package limit

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file bounds refunds. A permit must not be refunded tokens that have already refilled since its grant.
//
// A bucket's deficit (its used tokens) is therefore kept as a stack of layers, one for each grant that OpenRefund
// tracks, in grant order. Refill removes tokens from the top. So a permit's layer and those below it add up to the
// lowest deficit since its grant, which is the most that it may be refunded; admission/DESIGN.md has the proof.
// Charges that cannot be refunded join the next layer above them.

// OpenRefund starts to track how much of a grant can be refunded. It must directly follow the grant's Take in every
// bucket. fence is the permit's sequence number, and must be higher in each call.
func (v View) OpenRefund(u *Usage, fence int64) {
	for b := range v.Buckets(AllScopes, u) {
		if !b.spec.concurrent && (!b.perPermit || (v.set.rules.RefundPermits && b.spec.refillsSlowly())) {
			b.open()
			b.pushLayer(fence)
			b.store()
		}
	}
}

// instantRefill is assumed to be shorter than the time from any grant to its release. A bucket that charges per
// permit and refills a token faster than this has nothing left to refund, so it keeps no refund layers. Layers would
// slow down every grant in the busiest pools.
const instantRefill = 100 * time.Microsecond

func (s *spec) refillsSlowly() bool { return s.refill <= int64(s.period/instantRefill) }

// Refundable reports whether the bucket tracks a refund for the grant with that fence.
func (b *Bucket) Refundable(fence int64) bool {
	key := layer{bucket: b.stack().id, fence: fence}
	if _, ok := b.spec.layers.Get(key); ok {
		return true
	}
	key.empty = true
	_, ok := b.spec.layers.Get(key)
	return ok
}

// Forfeit gives up the refund of the grant with that fence, in this bucket only.
func (b *Bucket) Forfeit(fence int64) {
	b.open()
	s := b.stack()
	b.state.layered = b.spec.mergeLayer(s.id, s.sum, fence)
	b.store()
}

// CloseRefund stops tracking a grant that has ended. If a bucket was added or edited after the grant, it may visit
// every bucket, since one may have forgotten that it charged the grant (see keptChanges).
func (v View) CloseRefund(u *Usage, g Generation, fence int64) {
	if v.set.layers.Len() == 0 {
		return
	}
	sel := v.set.index.charged(u.Category, g)
	for _, i := range sel.pool {
		if s, st := v.set.pool[i], &v.set.states[i]; st.hadLayers {
			st.layered = s.mergeLayer(bucketID{name: s.name}, st.layered, fence)
		}
	}
	for _, i := range sel.tenant {
		if v.account == nil { // the tenant was evicted, and its layers were dropped with it
			break
		}
		if s := v.numbers.own(v.set.tenant[i]); s != nil && v.account.states[s.index].hadLayers {
			st := &v.account.states[s.index]
			st.layered = s.mergeLayer(bucketID{v.account.num, s.name}, st.layered, fence)
		}
	}
	for _, i := range sel.keyed {
		s := v.set.keyed[i]
		if value, ok := u.Keys.Get(s.key); ok {
			name := s.rowName(v.tenant, value)
			s.keys.setLayered(name, s.mergeLayer(s.keyID(name), s.keys.layered.Get(name), fence))
		}
	}
}

// DropTenantLayers deletes up to n layers of the TENANT buckets, which are about to be dropped, and returns how many.
func (v View) DropTenantLayers(n int) (dropped int) {
	for i, s := range v.numbers.specs {
		st := &v.account.states[i]
		if !st.hadLayers {
			continue
		}
		layers := stack{s, bucketID{v.account.num, s.name}, st.layered}
		for l, ok := layers.above(0); ok && dropped < n; l, ok = layers.above(l.fence) {
			layers.delete(l.fence)
			dropped++
		}
		st.layered = layers.sum
	}
	return dropped
}

// amount is an exact number of tokens: whole + fraction/period, with the bucket's period in nanoseconds.
type amount struct{ whole, fraction int64 }

func (a amount) less(b amount) bool {
	return a.whole < b.whole || (a.whole == b.whole && a.fraction < b.fraction)
}

func (s *spec) add(x, y amount) amount {
	sum := amount{x.whole + y.whole, x.fraction + y.fraction}
	if s.period > 0 && sum.fraction >= int64(s.period) {
		return amount{sum.whole + 1, sum.fraction - int64(s.period)}
	}
	return sum
}

func (s *spec) sub(x, y amount) amount {
	if x.fraction < y.fraction {
		x = amount{x.whole - 1, x.fraction + int64(s.period)}
	}
	return amount{x.whole - y.whole, x.fraction - y.fraction}
}

// bucketID identifies a bucket across policy changes. account is set for a TENANT bucket.
type bucketID struct {
	account uint64
	name    string
}

// keyID returns the ID of one row of a KEY bucket.
func (s *spec) keyID(row string) bucketID { return bucketID{name: s.name + keySeparator + row} }

// layer is the part of a bucket's used tokens that belongs to one permit, which is identified by its fence (sequence
// number). The comment at the top of this file explains how layers bound refunds.
type layer struct {
	bucket bucketID
	// empty layers sort apart from the others, so that remove never has to skip them.
	empty  bool
	fence  int64
	tokens amount
}

// topFence sorts above every layer of a bucket.
const topFence = math.MaxInt64

func layerLess(a, b layer) bool {
	switch x, y := &a.bucket, &b.bucket; {
	case x.account != y.account:
		return x.account < y.account
	case x.name != y.name:
		return x.name < y.name
	case a.empty != b.empty:
		return a.empty
	}
	return a.fence < b.fence
}

// deficit returns the used tokens that are waiting to refill, which excludes leased tokens. It is 0 for a sliding
// bucket: there the log of charges (see sliding.go) bounds refunds, and empty layers only mark the grants that may be
// refunded.
func (b *Bucket) deficit() amount {
	if b.spec.sliding {
		return amount{}
	}
	return b.spec.sub(amount{whole: b.state.used - b.state.lent}, amount{fraction: b.state.rem})
}

func (b *Bucket) stack() stack {
	if b.spec.keys != nil {
		return stack{b.spec, b.spec.keyID(b.key.name), b.state.layered}
	}
	return stack{b.spec, bucketID{b.account, b.spec.name}, b.state.layered}
}

// trimLayers removes the tokens that have refilled from the newest layers, so that the layers do not exceed the
// deficit.
func (b *Bucket) trimLayers() {
	if deficit := b.deficit(); deficit.less(b.state.layered) {
		s := b.stack()
		s.remove(topFence, b.spec.sub(s.sum, deficit))
		b.state.layered = s.sum
	}
}

// pushLayer adds a layer for the permit with that fence. It holds the part of the deficit that no layer has yet.
func (b *Bucket) pushLayer(fence int64) {
	s := b.stack()
	s.put(fence, b.spec.sub(b.deficit(), s.sum))
	b.state.layered, b.state.hadLayers = s.sum, true
}

// refund returns up to n tokens of a permit.
func (b *Bucket) refund(fence, n int64) {
	s := b.stack()
	back := b.spec.add(s.remove(fence, amount{whole: n}), amount{fraction: b.state.rem})
	b.state.layered, b.state.rem = s.sum, back.fraction
	b.state.credit(back.whole)
}

// stack is the layers of one bucket, with their sum. It holds the sum by value, because a pointer would move every
// Bucket to the heap. So the caller must store the sum after a change.
type stack struct {
	spec *spec
	id   bucketID
	sum  amount
}

func (s *stack) put(fence int64, tokens amount) {
	s.spec.layers.Set(layer{s.id, tokens == amount{}, fence, tokens})
	s.sum = s.spec.add(s.sum, tokens)
}

func (s *stack) delete(fence int64) (tokens amount) {
	l, ok := s.spec.layers.Delete(layer{bucket: s.id, fence: fence})
	if !ok {
		s.spec.layers.Delete(layer{bucket: s.id, empty: true, fence: fence})
	}
	s.sum = s.spec.sub(s.sum, l.tokens)
	return l.tokens
}

// resize replaces the tokens of an existing layer.
func (s *stack) resize(l layer, tokens amount) {
	if l.empty != (tokens == amount{}) { // its key changes
		s.spec.layers.Delete(l)
	}
	s.sum = s.spec.sub(s.sum, l.tokens)
	s.put(l.fence, tokens)
}

// remove takes up to n tokens out of the layers from fence down, and returns how many.
func (s *stack) remove(fence int64, n amount) (removed amount) {
	for removed.less(n) {
		l, ok := collection.AtOrBefore(s.spec.layers, layer{bucket: s.id, fence: fence})
		if !ok || l.bucket != s.id || l.empty {
			break
		}
		var rest amount
		removed = s.spec.add(removed, l.tokens)
		if n.less(removed) {
			rest, removed = s.spec.sub(removed, n), n
		}
		s.resize(l, rest)
	}
	return removed
}

// mergeLayer joins the layer of a permit that has ended to the one above it, and returns the new sum.
func (s *spec) mergeLayer(id bucketID, sum amount, fence int64) amount {
	layers := stack{s, id, sum}
	if tokens := layers.delete(fence); tokens != (amount{}) {
		if next, ok := layers.above(fence); ok {
			layers.resize(next, s.add(next.tokens, tokens))
		}
	}
	return layers.sum
}

// above returns the next layer after fence, empty or not.
func (s *stack) above(fence int64) (next layer, ok bool) {
	for _, empty := range []bool{false, true} {
		collection.Ascend(s.spec.layers, layer{bucket: s.id, empty: empty, fence: fence + 1}, func(l layer) bool {
			if l.bucket == s.id && l.empty == empty && (!ok || l.fence < next.fence) {
				next, ok = l, true
			}
			return false
		})
	}
	return next, ok
}

// roundDown rounds every layer down to whole tokens, and carries the fractions up the stack. It runs when the period
// changes, because fractions are in units of the period.
func (s *stack) roundDown() {
	var sum amount
	for l, ok := s.above(0); ok; l, ok = s.above(l.fence) {
		sum = s.spec.add(s.delete(l.fence), amount{fraction: sum.fraction})
		s.put(l.fence, amount{whole: sum.whole})
	}
}

// dropLayers deletes the layers of a POOL or TENANT bucket that the policy no longer has.
func (s *spec) dropLayers(account uint64) {
	layers := stack{spec: s, id: bucketID{account, s.name}}
	layers.clear()
}

func (s *stack) clear() {
	for l, ok := s.above(0); ok; l, ok = s.above(l.fence) {
		s.delete(l.fence)
	}
}
