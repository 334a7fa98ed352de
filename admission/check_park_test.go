package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// checkWaking checks that whatever makes room for parked work will find it.
func (c *census) checkWaking(p *pool) {
	var byKey, byNeed, reviews, forRefunds int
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
		if at.awaitsRefund() {
			forRefunds++
		}
		if byNeed++; carriesOver || !c.featureLevel.has(wakeByBucket) {
			return
		}
		b, _ := f.buckets(c.t).Lookup(at.Bucket, at.Value)
		c.equal("work that is parked on "+at.Bucket+" does not fit", b.Available() < at.Need, true)
		c.equal("work that is parked on "+at.Bucket+" is reviewed", at.ReviewAt, b.WindowEnd())
		c.equal("refunds of "+at.Bucket+" can serve their waiter", !at.awaitsRefund() || at.Need <= b.Unspent(), true)
	}
	for _, at := range p.parked.Items() {
		w := at.waiter
		if parked(w.flow, w.row.parking); w.row.parking.inCapLine() {
			byKey++
		} else if w.row.parking.onValue() {
			continue
		} else if w.row.parking.Bucket == "" || !c.featureLevel.has(wakeByBucket) {
			byKey += len(w.flow.tenant.keysAndLock(w.Keys, w.lockKey))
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
	c.equal("parked waiters by key", p.parkedByKey.Len()+p.capLines.Len(), byKey)
	c.equal("parked work by need", p.parkedByNeed.Len(), byNeed)
	c.equal("reviews that are not indexed", reviews, 0)
	c.checkPoolShortcuts(p)
	c.equal("touched buckets", len(p.touched), 0)
	c.equal("waiters for refunds", p.refundWaiters.Len(), forRefunds)
	c.checkReserved(p)
}

// checkReserved checks that no bucket counts more as reserved than the live permits were charged in it.
func (c *census) checkReserved(p *pool) {
	if !p.buckets.HasFixed() {
		return
	}
	charged, reserved := map[keyLimit]int64{}, map[keyLimit]int64{}
	note := func(t *tenant, b *limit.Bucket, n int64) {
		key := keyLimit{t.id, b.Name(), b.Value()}
		if b.Scope() == ScopePool || b.AllTenants() {
			key.tenant = ""
		}
		charged[key], reserved[key] = charged[key]+n, b.Reserved()
	}
	for _, t := range p.tenants.Unordered() {
		for b := range t.buckets(c.t).All(limit.AllScopes) {
			note(t, &b, 0)
		}
	}
	c.eachHolder(p, func(permit *permitRow) {
		t, u := permit.flow.tenant, permit.Usage
		u.Cost = c.permits.unsettledCost(permit)
		for b := range t.buckets(c.t).Charged(limit.AllScopes, &u, permit.generation) {
			if !permit.outlivedWindow(&b) {
				note(t, &b, b.Charge())
			}
		}
	})
	for key, n := range reserved {
		c.equal("live permits hold what is reserved of "+key.bucket, n <= charged[key], true)
	}
}
