package admission

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the part of check that verifies concurrent buckets.

type heldBucket struct{ name, tenant, value string }

type heldSum struct {
	used, holders int64
	firstExpiry   Instant
}

// sumHeld adds up the live permits from the policy's text, without package limit.
func (c *census) sumHeld(p *pool) map[heldBucket]heldSum {
	sums := map[heldBucket]heldSum{}
	for _, permit := range c.holders(p) {
		t := permit.flow.tenant
		for _, b := range c.effectivePolicy(p).Buckets {
			value, keyed := permit.Keys.Get(b.Key)
			if !b.Concurrent || t.pool != p || permit.Slotless || b.Categories != "" && !b.Categories.Has(permit.Category) || b.Key != "" && !keyed {
				continue
			}
			if perCall := b.PerPermit && b.Scope == ScopePool; permit.Role == limit.Rides && perCall || permit.Role == limit.Call && !perCall {
				continue
			}
			n, metered := permit.Costs.Get(b.Meter)
			if b.PerPermit {
				n = 1
			} else if !metered {
				n = c.permits.unsettledCost(permit)
			}
			prepaid, _ := permit.Prepaid.Get(b.Name)
			n -= prepaid
			id := heldBucket{b.Name, t.id, value}
			if b.Scope == ScopePool || b.AllTenants {
				id.tenant = ""
			}
			if sum, ok := sums[id]; n > 0 && ok {
				sums[id] = heldSum{sum.used + n, sum.holders + 1, min(sum.firstExpiry, permit.expires)}
			} else if n > 0 {
				sums[id] = heldSum{n, 1, permit.expires}
			}
		}
	}
	return sums
}

// checkHeld checks that each concurrent bucket counts exactly the live permits.
func (c *census) checkHeld(p *pool) {
	if !p.buckets.HasConcurrent() {
		return
	}
	found := map[heldBucket]heldSum{}
	note := func(b limit.Bucket, tenant, value string) {
		holders, first := b.Holders()
		if sum := (heldSum{b.Capacity() - b.Available(), holders, first}); b.Concurrent() && sum != (heldSum{firstExpiry: logtime.Never}) {
			found[heldBucket{b.Name(), tenant, value}] = sum
		}
	}
	for b := range p.buckets.View(c.t).All(limit.PoolScope) {
		note(b, "", "")
	}
	for _, t := range p.tenants.Unordered() {
		for b := range t.buckets(c.t).All(limit.TenantScope) {
			note(b, t.id, "")
		}
	}
	for row := range p.buckets.Snapshot(p.name).Keys {
		b, _ := p.tenant(row.Tenant).buckets(c.t).Lookup(row.Bucket, row.Value)
		if b.AllTenants() {
			row.Tenant = ""
		}
		note(b, row.Tenant, row.Value)
	}
	c.equal("concurrent buckets of pool "+p.name, found, c.sumHeld(p))
	c.checkInTheWay(p)
}

// checkInTheWay compares the holders' index with a scan of the permits, youngest first.
func (c *census) checkInTheWay(p *pool) {
	for b := range p.buckets.View(c.t).All(limit.PoolScope) {
		held := int64(0)
		for _, permit := range slices.Backward(c.holders(p)) {
			u := permit.Usage
			u.Cost = c.permits.unsettledCost(permit)
			n, applies := b.ChargeFor(&u)
			if !b.Concurrent() || permit.flow.tenant.pool != p || !applies || n == 0 {
				continue
			}
			c.equal("the permit in the way", b.InTheWay(b.Available()-b.Charge()+held+1), permit.granted)
			if held += min(n, MaxTokens); held >= MaxTokens { // the index stops counting at some point
				break
			}
		}
	}
}

// checkCapLines checks that no line is forgotten: its first waiter has a timer, or needs a permit to end.
func (c *census) checkCapLines(p *pool) {
	for _, at := range p.capLines.Items() {
		w := at.waiter
		where := fmt.Sprintf("waiter %v in the line for %s", w.key, at.name)
		c.equal(where+" is parked on it", w.end == nil && w.attached() && w.row.parking.inCapLine() && w.row.parking.key == at.name, true)
		covered := w.row.parking.until != logtime.Never || firstWaiterIn(p.capLines, w.capLine()) != w
		for b := range w.flow.buckets(c.t).Held(&w.Usage) {
			covered = covered || b.Key() == at.name && b.Available() < b.Charge()
		}
		c.equal(where+" will be woken", covered, true)
	}
}
