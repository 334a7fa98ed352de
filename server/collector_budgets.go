package server

import (
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

var budgetsPassed = prometheus.NewDesc("admit_budgets_passed",
	"Tenants that have spent at least this percentage of a budget; 1 for a POOL bucket. Absent if there are none.", []string{"pool", "bucket", "percent"}, nil)

// budgetPagesPerScrape is how many pages of State.TenantBudgets, of 500 buckets each, a scrape reads in each pool.
const budgetPagesPerScrape = 20

// budgetCollector counts the budgets that are nearly or fully spent.
//
// The engine has no such count, because a window resets and a capacity changes without a write to each tenant. So the
// collector must read every tenant, and a pool can have millions. To bound a scrape's cost, each scrape continues one
// pass over the tenants where the previous scrape stopped. A small pool's pass fits in one scrape, and its count is exact.
// A pool of 100,000 tenants takes ten scrapes, and meanwhile reports the last pass's count, or this one's once that is higher.
type budgetCollector struct {
	replica Replica

	mu     sync.Mutex
	passes map[string]budgetPass // by pool
}

// budgetPass is the progress of a pass over one pool's tenants.
type budgetPass struct {
	// next is the tenant at which to continue, or empty to begin a pass.
	next          string
	current, last passedBudgets
}

// passedBudgets counts the budgets that have passed each threshold.
type passedBudgets map[budgetThreshold]float64

type budgetThreshold struct {
	bucket  string
	percent int64
	// resetsAt is Budget.ResetsAt. The count is void from then on, without waiting for another pass.
	resetsAt admission.Wall
}

func (p passedBudgets) count(list []admission.Budget) {
	for i := range list {
		b := &list[i]
		for _, percent := range []int64{admission.BudgetWarningPercent, 100} {
			if (b.Tenant == "" || b.Spent+b.Reserved > 0) && b.Passed(percent) {
				p[budgetThreshold{b.Bucket, percent, b.ResetsAt}]++
			}
		}
	}
}

// inForce returns the counts whose windows have not ended by w, summed by bucket and percentage.
func (p passedBudgets) inForce(w admission.Wall) passedBudgets {
	sums := passedBudgets{}
	for t, n := range p {
		if t.resetsAt == 0 || w < t.resetsAt {
			sums[budgetThreshold{bucket: t.bucket, percent: t.percent}] += n
		}
	}
	return sums
}

// Describe implements prometheus.Collector.
func (*budgetCollector) Describe(ch chan<- *prometheus.Desc) { ch <- budgetsPassed }

// Collect implements prometheus.Collector.
func (c *budgetCollector) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var policy admission.Policy
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { policy, _, _ = st.Policy() })
	passes := map[string]budgetPass{} // without the pools that have been removed
	for _, p := range policy.Pools {
		pass := c.advance(p.Name, c.passes[p.Name])
		passes[p.Name] = pass
		var passed passedBudgets
		c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, w admission.Wall) {
			pool := passedBudgets{}
			pool.count(st.Budgets(at, p.Name, ""))
			passed = pass.current.inForce(w)
			for _, others := range []passedBudgets{pass.last, pool} {
				for t, n := range others.inForce(w) {
					passed[t] = max(passed[t], n)
				}
			}
		})
		for t, n := range passed {
			ch <- prometheus.MustNewConstMetric(budgetsPassed, prometheus.GaugeValue, n, p.Name, t.bucket, strconv.FormatInt(t.percent, 10))
		}
	}
	c.passes = passes
}

// advance continues a pass by one scrape's pages, or to its end. It locks the state for one page at a time.
func (c *budgetCollector) advance(pool string, pass budgetPass) budgetPass {
	if pass.next == "" {
		pass.current = passedBudgets{}
	}
	var list []admission.Budget
	for range budgetPagesPerScrape {
		c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
			list, pass.next = st.TenantBudgets(list[:0], at, pool, pass.next)
		})
		pass.current.count(list)
		if pass.next == "" {
			pass.last = pass.current
			break
		}
	}
	return pass
}
