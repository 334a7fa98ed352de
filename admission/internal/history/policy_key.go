package history

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// shareKey sometimes gives a KEY bucket all_tenants, and changes the settings that cannot go with it.
func (g *Generator) shareKey(p *admission.PoolPolicy, b *admission.BucketPolicy) {
	if b.Calendar.Window != 0 || !g.oneIn(2, "all_tenants") {
		return
	}
	if i := slices.IndexFunc(p.Buckets, func(o admission.BucketPolicy) bool { return o.AllTenants }); i >= 0 {
		b.Key, b.Categories = p.Buckets[i].Key, p.Buckets[i].Categories
	}
	b.AllTenants, b.AdaptiveMin = true, 0
	if b.Concurrent {
		b.PerPermit, b.Meter = true, ""
	}
}

// editKeyBucket changes a KEY bucket's capacity, or turns all_tenants on or off. Queued work stays in its queues.
func (g *Generator) editKeyBucket(p *admission.PoolPolicy) {
	p.Buckets = slices.Clone(p.Buckets)
	for i := range p.Buckets {
		switch b := &p.Buckets[i]; {
		case b.Scope != admission.ScopeKey || g.oneIn(3, "same bucket"):
		case g.oneIn(2, "other capacity"):
			b.Capacity = max(pick[int64](g, "capacity", 1, 2, 5), b.AdaptiveMin)
		case b.AllTenants:
			b.AllTenants = false
		default:
			g.shareKey(p, b)
		}
	}
}
