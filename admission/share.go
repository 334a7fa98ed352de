package admission

import (
	"cmp"

	"github.com/admitd/admit/admission/internal/limit"
)

// tenantConfig is what a tenant gets.
type tenantConfig struct {
	source    ConfigSource
	weight    int64
	preferred int64
	maxActive int64 // 0: no cap
	lane      *lane
	laneMax   []int64 // by rank, 0: no cap; nil if none has one
	plan      limit.Plan
}

// ConfigSource is where a tenant's numbers come from.
type ConfigSource uint8

// The sources.
const (
	FromDefault ConfigSource = iota + 1
	FromPolicy
	FromPut
)

// configOf returns what the pool gives the tenant: by its own row, else by the
// policy's override, else by the defaults.
func (p *pool) configOf(id string) *tenantConfig {
	if row := p.runtimeOverrides[id]; row != nil {
		return p.resolveConfig(&row.tenant, p.defaults, FromPut)
	}
	if cfg := p.overrides[id]; cfg != nil {
		return cfg
	}
	return p.defaults
}

// resolveConfig returns the base with what the tenant has of its own. A part that names
// what the pool does not have, or that does not fit it any more, is left out: rows
// outlive policies.
func (p *pool) resolveConfig(t *TenantPolicy, base *tenantConfig, source ConfigSource) *tenantConfig {
	cfg := *base
	cfg.source = source
	cfg.weight = cmp.Or(t.Weight, base.weight)
	cfg.maxActive = cmp.Or(t.MaxActive, base.maxActive)
	if t.PreferredActive != nil {
		cfg.preferred = *t.PreferredActive
	}
	if l := p.lane(t.Lane); l != nil && !l.draining {
		cfg.lane = l
	}
	if len(t.LaneMaxActive) > 0 {
		cfg.laneMax = make([]int64, len(p.lanes))
		for _, l := range p.lanes {
			cfg.laneMax[l.rank] = t.LaneMaxActive[l.name]
		}
	}
	if len(t.Buckets) > 0 {
		cfg.plan = p.buckets.Plan(t.Buckets)
	}
	return &cfg
}

// laneFull says whether a cap of the tenant's on the lane, or on one above it
// that counts it in, lets it hold no more permits there.
func (t *tenant) laneFull(l *lane) bool {
	for rank := range t.config.laneMax[:min(l.rank+1, len(t.config.laneMax))] {
		if t.laneCapped(rank) {
			return true
		}
	}
	return false
}

// laneCapped says whether the tenant's cap on the lanes from rank down is reached.
func (t *tenant) laneCapped(rank int) bool {
	limit := t.config.laneMax[rank]
	return limit > 0 && t.activeFrom(rank) >= limit
}

// activeFrom counts the tenant's live permits in lanes of at least that rank.
func (t *tenant) activeFrom(rank int) int64 {
	n := int64(0)
	for _, f := range t.flows {
		if f.lane.rank >= rank {
			n += f.active
		}
	}
	return n
}
