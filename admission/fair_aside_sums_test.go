package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// checkOwnSums compares the ledgers with a scan, also for tenants that have too few flows to use them.
func (c *census) checkOwnSums(f *flow) {
	var sums ownSums
	for src := range queuedSources {
		if !f.hasHead(src) || !c.featureLevel.has(setAside) {
			continue
		}
		n := f.headNeed(src)
		for b := range f.tenant.buckets(c.t).Buckets(limit.TenantScope, &n.Usage) {
			c.equal("summed tokens", sums.summedTokens(f, &n, &b, c.t), f.ownAside(&n, &b, c.t))
		}
		for _, own := range f.tenantCaps() {
			c.equal("summed slots", sums.summedSlots(f, &n, own.Rank, c.t), f.capAside(&n, own.Rank, c.t))
		}
	}
}

// BenchmarkBusyCategories claims and releases one job of a tenant with a cap and a budget, and jobs in every category.
func BenchmarkBusyCategories(b *testing.B) {
	for _, models := range []int{1, 50, 200} {
		b.Run(fmt.Sprint("categories=", models), func(b *testing.B) {
			ample := BucketPolicy{Name: "budget", Scope: ScopeTenant, Capacity: 1 << 40, Refill: 1 << 40, Period: time.Second}
			p := modelPool(models, 1)
			p.Defaults.MaxActive, p.Buckets = 30, []BucketPolicy{ample}
			jobs := &Schedule{Pool: "p"}
			for i := range models {
				ample.Name, ample.Scope, ample.Categories = modelName(i), ScopePool, NewNames([]string{modelName(i)})
				p.Buckets = append(p.Buckets, ample)
				jobs.Entries = append(jobs.Entries, EntrySpec{Tenant: "a", Key: modelName(i), Category: modelName(i)})
			}
			s := newBench(p)
			s.apply(0, jobs)
			for b.Loop() {
				poll := &NextDue{Pool: "p", MaxItems: 1}
				s.PollDelay(s.t, s.w, poll)
				claim := s.apply(time.Millisecond, poll)[0].(*NextDueResult).Claims[0]
				s.apply(time.Millisecond,
					&Release{Token: claim.Permit.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent},
					&Schedule{Pool: "p", Entries: []EntrySpec{{Tenant: "a", Key: claim.Key, Category: claim.Category}}})
			}
		})
	}
}
