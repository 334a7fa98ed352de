package admission

import (
	"fmt"
	"math"
	"strings"
)

// A bucket's deficit is kept as a stack of layers, one for each live permit, in
// grant order. Refill removes tokens from the top, so the layers up to a permit's add up
// to the lowest deficit since its grant. That is the most it may get back; DESIGN.md has
// the proof. Charges that cannot be refunded join the next layer above them.

// amount is an exact number of tokens: whole + fraction/period, with the bucket's period
// in nanoseconds.
type amount struct{ whole, fraction int64 }

func (a amount) less(b amount) bool {
	return a.whole < b.whole || a.whole == b.whole && a.fraction < b.fraction
}

func (b *bucketSpec) add(x, y amount) amount {
	sum := amount{x.whole + y.whole, x.fraction + y.fraction}
	if b.period > 0 && sum.fraction >= int64(b.period) {
		return amount{sum.whole + 1, sum.fraction - int64(b.period)}
	}
	return sum
}

func (b *bucketSpec) sub(x, y amount) amount {
	if x.fraction < y.fraction {
		x = amount{x.whole - 1, x.fraction + int64(b.period)}
	}
	return amount{x.whole - y.whole, x.fraction - y.fraction}
}

// bucketID identifies a bucket across policy changes. tenant is 0 for a POOL bucket, and
// for a KEY bucket, whose name is followed by that of its row.
type bucketID struct {
	pool   *pool
	tenant uint64
	name   string
}

// layer is the part of a deficit that belongs to the permit with that fence.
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
	case x.pool != y.pool:
		return x.pool.num < y.pool.num
	case x.tenant != y.tenant:
		return x.tenant < y.tenant
	case x.name != y.name:
		return x.name < y.name
	case a.empty != b.empty:
		return a.empty
	}
	return a.fence < b.fence
}

// deficit is a writable bucket together with its layers.
type deficit struct {
	layers ordered[layer]
	id     bucketID
	spec   *bucketSpec
	state  *bucketState
}

// deficit returns the deficit of one of the tenant's buckets, or of its pool's.
func (s *State) deficit(t *tenant, spec *bucketSpec, b *bucketState) deficit {
	d := s.poolDeficit(t.pool, spec, b)
	if spec.scope == ScopeTenant {
		d.id.tenant = t.num
	}
	return d
}

func (s *State) poolDeficit(p *pool, spec *bucketSpec, b *bucketState) deficit {
	return deficit{s.layers, bucketID{pool: p, name: spec.name}, spec, b}
}

// total leaves out the tokens that sidecars hold, which do not refill.
func (d deficit) total() amount {
	return d.spec.sub(amount{whole: d.state.used - d.state.lent}, amount{fraction: d.state.rem})
}

// settle refills the bucket and trims the layers to what is still missing. It must run
// before the deficit grows, or the low point is lost.
func (d deficit) settle(now Instant) {
	d.state.settle(d.spec, now)
	if total := d.total(); total.less(d.state.layered) {
		d.remove(topFence, d.spec.sub(d.state.layered, total))
	}
}

// push makes everything above the top layer a new layer.
func (d deficit) push(fence int64) {
	d.put(fence, d.spec.sub(d.total(), d.state.layered))
}

func (d deficit) put(fence int64, tokens amount) {
	d.layers.Set(layer{d.id, tokens == amount{}, fence, tokens})
	d.state.layered = d.spec.add(d.state.layered, tokens)
}

func (d deficit) delete(fence int64) (tokens amount) {
	l, ok := d.layers.Delete(layer{bucket: d.id, fence: fence})
	if !ok {
		d.layers.Delete(layer{bucket: d.id, empty: true, fence: fence})
	}
	d.state.layered = d.spec.sub(d.state.layered, l.tokens)
	return l.tokens
}

// resize replaces the tokens of an existing layer.
func (d deficit) resize(l layer, tokens amount) {
	if l.empty != (tokens == amount{}) { // its key changes
		d.layers.Delete(l)
	}
	d.state.layered = d.spec.sub(d.state.layered, l.tokens)
	d.put(l.fence, tokens)
}

// remove takes up to n tokens out of the layers from fence down, and returns how many.
func (d deficit) remove(fence int64, n amount) (removed amount) {
	for removed.less(n) {
		l, ok := atOrBefore(d.layers, layer{bucket: d.id, fence: fence})
		if !ok || l.bucket != d.id || l.empty {
			break
		}
		var rest amount
		if removed = d.spec.add(removed, l.tokens); n.less(removed) {
			rest, removed = d.spec.sub(removed, n), n
		}
		d.resize(l, rest)
	}
	return removed
}

// refund returns up to n tokens of a permit to the settled bucket.
func (d deficit) refund(fence, n int64) {
	back := d.spec.add(d.remove(fence, amount{whole: n}), amount{fraction: d.state.rem})
	d.state.rem = back.fraction
	d.state.giveBack(back.whole)
}

// merge joins the layer of a permit that has ended to the one above it.
func (d deficit) merge(fence int64) {
	tokens := d.delete(fence)
	if tokens == (amount{}) {
		return
	}
	if next, ok := d.above(fence); ok {
		d.resize(next, d.spec.add(next.tokens, tokens))
	}
}

// above returns the next layer after fence, empty or not.
func (d deficit) above(fence int64) (next layer, ok bool) {
	for _, empty := range []bool{false, true} {
		ascend(d.layers, layer{bucket: d.id, empty: empty, fence: fence + 1}, func(l layer) bool {
			if l.bucket == d.id && l.empty == empty && (!ok || l.fence < next.fence) {
				next, ok = l, true
			}
			return false
		})
	}
	return next, ok
}

// roundDown moves all fractions up the stack, because they only hold for one period.
func (d deficit) roundDown() {
	var sum amount
	for l, ok := d.above(0); ok; l, ok = d.above(l.fence) {
		sum = d.spec.add(d.delete(l.fence), amount{fraction: sum.fraction})
		d.put(l.fence, amount{whole: sum.whole})
	}
}

// reshape carries the bucket over to new numbers.
func (d deficit) reshape(next *bucketSpec, now Instant, level FeatureLevel) {
	d.settle(now)
	if next.period != d.spec.period {
		d.roundDown()
	}
	if level >= Level2 {
		d.state.keepUsage(d.spec, next)
	}
	d.state.reshape(d.spec, next, now)
	d.spec = next
	d.settle(now)
}

// clear deletes the layers of a bucket that the policy no longer has.
func (d deficit) clear() {
	for l, ok := d.above(0); ok; l, ok = d.above(l.fence) {
		d.delete(l.fence)
	}
}

// LayerRow is one permit's layer of a bucket's deficit, which bounds refunds. Tenant is 0
// for a POOL bucket. Fraction is in units of one token over the period in nanoseconds.
type LayerRow struct {
	Pool     string
	Tenant   uint64
	Bucket   string
	Fence    int64
	Tokens   int64
	Fraction int64
	// KeyTenant and KeyValue select a KEY bucket.
	KeyTenant, KeyValue string
}

func (LayerRow) isRow() {}

func (l layer) export() LayerRow {
	bucket, key, _ := strings.Cut(l.bucket.name, keySeparator)
	keyTenant, keyValue, _ := strings.Cut(key, keySeparator)
	return LayerRow{
		Pool: l.bucket.pool.name, Tenant: l.bucket.tenant, Bucket: bucket, KeyTenant: keyTenant, KeyValue: keyValue,
		Fence: l.fence, Tokens: l.tokens.whole, Fraction: l.tokens.fraction,
	}
}

func (r *restorer) addLayer(row LayerRow) error {
	p, err := r.pool(row.Pool)
	if err != nil {
		return err
	}
	tokens := amount{row.Tokens, row.Fraction}
	if row.KeyTenant != "" {
		b, err := r.keyBucket(row.Pool, row.Bucket)
		if err == nil {
			r.keyDeficit(b, row.KeyTenant+keySeparator+row.KeyValue, &bucketState{}, func(d deficit) { d.put(row.Fence, tokens) })
		}
		return err
	}
	if b := p.bucket(row.Bucket); b != nil && row.Tenant == 0 {
		r.poolDeficit(p, b.bucketSpec, &b.bucketState).put(row.Fence, tokens)
		return nil
	}
	if t := r.tenants[row.Tenant]; t != nil {
		for i, spec := range t.share.buckets {
			if spec.name == row.Bucket {
				r.deficit(t, spec, &t.row.buckets[i]).put(row.Fence, tokens)
				return nil
			}
		}
	}
	return fmt.Errorf("unknown bucket %q of tenant %d", row.Bucket, row.Tenant)
}
