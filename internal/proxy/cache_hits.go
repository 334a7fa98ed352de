package proxy

import (
	"hash/maphash"
	"sync"

	"github.com/admitd/admit/internal/proxy/provider"
)

// cacheHitSlots bounds the pairs of tenant and model that a target remembers. One that loses its slot counts as uncached.
const cacheHitSlots = 1 << 14

// cacheHits remembers how much of a tenant's recent input a target has read from its cache. That costs about a tenth,
// so an estimate without it would be several times an agent's bill.
type cacheHits struct {
	mu    sync.Mutex
	slots map[uint64]recentInput
}

// recentInput has sums of tokens, in which each call counts a quarter less than the next.
type recentInput struct {
	owner       uint64
	cached, all int64
}

var cacheHitSeed = maphash.MakeSeed()

// apply learns from an input that was reported, and splits one that is estimated. It returns the usage to charge.
func (c *cacheHits) apply(tenant, model string, r provider.Report) provider.Usage {
	owner, u := maphash.Comparable(cacheHitSeed, [2]string{tenant, model}), r.Usage
	c.mu.Lock()
	defer c.mu.Unlock()
	recent := c.slots[owner%cacheHitSlots]
	if recent.owner != owner {
		recent = recentInput{}
	}
	switch {
	case r.Reported && recent.cached+u[provider.CacheRead] > 0:
		if c.slots == nil {
			c.slots = map[uint64]recentInput{}
		}
		c.slots[owner%cacheHitSlots] = recentInput{owner, recent.cached*3/4 + u[provider.CacheRead], recent.all*3/4 + u.AllInput()}
	case !r.Reported && recent.all > 0:
		u[provider.CacheRead] = u[provider.Input] * recent.cached / recent.all
		u[provider.Input] -= u[provider.CacheRead]
	}
	return u
}
