package admission

import (
	"fmt"
	"strconv"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file keeps a policy from erasing the usage of window and one_shot buckets unless it is forced, and a
// runtime override from erasing it at all.

// ErasedBy returns the usage that applying a valid policy would erase, at any feature level.
func (s *State) ErasedBy(next Policy) (erased []ErasedUsage) {
	for _, p := range s.pools.list {
		cfg := policy.FindPool(&next, p.name)
		if cfg == nil && p.draining {
			continue // decided when it began to drain
		}
		// A draining pool's work still charges its buckets, and they are deleted with the pool.
		drains := cfg == nil && p.use() != (use{})
		if cfg == nil {
			cfg = &PoolPolicy{}
		}
		holders := func(yield func(limit.Holder) bool) { p.eachHolder(cfg, yield) }
		for _, l := range p.buckets.Losses(cfg.Buckets, holders, s.t) {
			if l.Used > 0 || drains {
				erased = append(erased, ErasedUsage{
					Pool: p.name, Bucket: l.Bucket, Scope: l.Scope, Used: l.Used, Holders: l.Holders, Until: l.Until, Draining: drains, Money: l.Money,
				})
			}
		}
	}
	return erased
}

// eachHolder yields every registered tenant's buckets, with its overrides under the pool's next policy.
func (p *pool) eachHolder(next *PoolPolicy, yield func(limit.Holder) bool) {
	overrides := make(map[string]map[string]BucketOverride, len(next.Overrides))
	for i := range next.Overrides {
		overrides[next.Overrides[i].ID] = next.Overrides[i].Buckets
	}
	//unordered: the caller only adds up their usage
	for _, t := range p.tenants.Unordered() {
		h := limit.Holder{Numbers: t.config.numbers, Account: &t.row.account, Next: overrides[t.id]}
		if row := p.runtimeOverrides[t.id]; row != nil {
			h.Next = row.tenant.Buckets
		}
		if !yield(h) {
			return
		}
	}
}

// usageInUse names the first bucket. The result's Erased has the amounts and times.
func usageInUse(first ErasedUsage) *Error {
	return &Error{
		Reason: InUse, Field: "policy", Meta: []string{"pool", first.Pool, "bucket", first.Bucket},
		Message: "the policy would erase the usage of bucket " + first.Bucket + " of pool " + first.Pool + "; keep the bucket, or force the policy",
	}
}

// checkOverrideUsage refuses the first row that would erase a tenant's usage. field names a row in the request.
func (s *State) checkOverrideUsage(p *pool, rows []TenantPut, field func(i int) string) *Error {
	if !s.featureLevel.has(guardUsage) {
		return nil
	}
	for i := range rows {
		t := p.tenants.Get(rows[i].Tenant.ID)
		if t == nil {
			continue
		}
		h := limit.Holder{Numbers: t.config.numbers, Account: &t.row.account, Next: rows[i].Tenant.Buckets}
		if rows[i].Remove {
			h.Next = nil
			if cfg := p.overrides[t.id]; cfg != nil {
				h.Next = cfg.buckets
			}
		}
		if l, ok := p.buckets.OverrideLoss(h, s.t); ok {
			return &Error{
				Reason: InUse, Field: field(i) + ".buckets[" + l.Bucket + "]",
				Meta: []string{"pool", p.name, "bucket", l.Bucket, "tenant", t.id, "used", strconv.FormatInt(l.Used, 10)},
				Message: fmt.Sprintf("a refill would erase the %d tokens that tenant %s has used of bucket %s, which was a window or "+
					"one_shot before it was blocked; unblock the bucket in the policy first", l.Used, t.id, l.Bucket),
			}
		}
	}
	return nil
}
