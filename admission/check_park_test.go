package admission

import "slices"

// checkWaking checks that whatever makes room for parked work will find it.
func (c *census) checkWaking(p *pool) {
	var byTenant, byNeed, reviews int
	carriesOver := slices.ContainsFunc(p.lanes, func(l *lane) bool {
		first, ok := l.reviews.Min()
		return ok && first.at <= c.w
	})
	parked := func(f *flow, at parking) {
		if at.ReviewAt != 0 {
			reviews++
		}
		if at.Bucket == "" {
			return
		}
		if byNeed++; carriesOver || !c.featureLevel.has(wakeByBucket) {
			return
		}
		b, _ := f.tenant.buckets(c.t).Lookup(at.Bucket, at.Value)
		c.equal("work that is parked on "+at.Bucket+" does not fit", b.Available() < at.Need, true)
		c.equal("work that is parked on "+at.Bucket+" is reviewed", at.ReviewAt, b.WindowEnd())
	}
	for _, at := range p.parked.Items() {
		w := at.waiter
		if parked(w.flow, w.row.parking); w.row.parking.Bucket == "" || !c.featureLevel.has(wakeByBucket) {
			byTenant++
		}
	}
	for q := range c.everyQueue {
		if f := q.route.flow; f.lane.pool == p && q.parked() {
			parked(f, q.row.parking)
		}
	}
	for _, l := range p.lanes {
		reviews -= l.reviews.Len()
	}
	c.equal("parked waiters by tenant", p.parkedByTenant.Len(), byTenant)
	c.equal("parked work by need", p.parkedByNeed.Len(), byNeed)
	c.equal("reviews that are not indexed", reviews, 0)
	c.equal("touched buckets", len(p.touched), 0)
}
