package proxy

import (
	"hash/maphash"
	"sync"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// cacheHitSlots is the size of a target's hash table of (tenant, model) pairs. A pair that is evicted is estimated as
// uncached.
const cacheHitSlots = 1 << 14

// cacheHits tracks what fraction of a tenant's recent input a target read from its prompt cache. Cached input costs
// about a tenth as much, so an estimate that ignored it would be several times an agent's real bill.
type cacheHits struct {
	mu    sync.Mutex
	slots map[uint64]recentInput
}

// recentInput holds decaying sums of cached and of all input tokens. Each new call multiplies the old sums by 3/4.
type recentInput struct {
	owner       uint64
	cached, all int64
}

var cacheHitSeed = maphash.MakeSeed()

// apply returns the usage to charge. Reported usage updates the cache hit ratio, and estimated input is split into
// cached and uncached by that ratio.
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
