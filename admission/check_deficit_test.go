package admission

import "strings"

// checkLayers checks that every layer belongs to a live permit and an existing bucket,
// which bounds their number, and that each bucket knows their sum.
func (c *census) checkLayers() {
	live := map[int64]bool{}
	for _, p := range c.permits.Items() {
		live[p.row.fence] = true
	}
	found := 0
	checkBucket := func(d deficit) {
		var sum amount
		for l, ok := d.above(0); ok; l, ok = d.above(l.fence) {
			c.equal("a layer's permit is live", live[l.fence], true)
			c.equal("a layer holds tokens unless it is empty", amount{}.less(l.tokens), !l.empty)
			sum = d.spec.add(sum, l.tokens)
			found++
		}
		c.equal("sum of a bucket's layers", d.state.layered, sum)
	}
	for _, p := range c.pools.list {
		for _, b := range p.buckets {
			checkBucket(c.poolDeficit(p, b.bucketSpec, &b.bucketState))
		}
		for _, b := range p.keyed {
			names := map[string]bool{}
			for _, l := range c.layers.Items() {
				if name, ok := strings.CutPrefix(l.bucket.name, b.name+keySeparator); ok && l.bucket.pool == p {
					names[name] = true
				}
			}
			for name := range b.layered.rows {
				names[name] = true
			}
			for name := range names {
				d := c.poolDeficit(p, b.bucketSpec, &bucketState{layered: b.layered.get(name)})
				d.id.name += keySeparator + name
				checkBucket(d)
			}
		}
		for _, t := range p.tenants.rows {
			for i, spec := range t.share.buckets {
				checkBucket(c.deficit(t, spec, &t.row.buckets[i]))
			}
		}
	}
	c.equal("layers", c.layers.Len(), found)
	c.equal("level 1 has no layers", found == 0 || c.featureLevel >= Level2, true)
}
