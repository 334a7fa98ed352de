package admission

import "github.com/admitd/admit/admission/internal/limit"

// checkLayers checks that every refund layer belongs to a live permit and an existing bucket,
// which bounds their number, and lets the buckets check their own invariants.
func (c *census) checkLayers() {
	live := map[int64]bool{}
	for _, p := range c.permits.live.Items() {
		live[p.row.fence] = true
	}
	for _, p := range c.pools.list {
		found, stored := 0, 0
		verify := func(v limit.View, scopes limit.Scopes) {
			n, err := v.Verify(scopes)
			c.equal("buckets of pool "+p.name, err, nil)
			found += n
		}
		verify(p.buckets.View(c.t), limit.AllScopes)
		for _, t := range p.tenants.Unordered() {
			verify(t.buckets(c.t), limit.TenantScope)
		}
		for l := range p.buckets.Snapshot(p.name).Layers {
			c.equal("a layer's permit is live", live[l.Fence], true)
			stored++
		}
		c.equal("layers", stored, found)
		c.equal("level 1 has no layers", found == 0 || c.featureLevel >= Level2, true)
	}
}
