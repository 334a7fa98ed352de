package server

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/report"
)

var (
	todayGrants = prometheus.NewDesc("admit_usage_today_grants",
		"Grants in today's usage ledger.", []string{"pool", "tenant"}, nil)
	todaySlotTime = prometheus.NewDesc("admit_usage_today_slot_seconds",
		"Slot time in today's usage ledger.", []string{"pool", "tenant"}, nil)
	todayCost = prometheus.NewDesc("admit_usage_today_cost",
		"Settled cost in today's usage ledger.", []string{"pool", "tenant"}, nil)
	todayAmount = prometheus.NewDesc("admit_usage_today_amount",
		"Settled amount of a meter in today's usage ledger; money is in currency units.", []string{"pool", "tenant", "meter"}, nil)
)

// usageRowsPerScrape is how many of today's rows a scrape reads in each pool. It is the highest usage.rows_per_day, so
// only a pool with more tenants than that in one day needs several scrapes.
const usageRowsPerScrape = 100_000

// usageCollector reports today's usage by each pool's costliest tenants. The policy's usage.metrics_tenants sets how many.
//
// The ledger does not rank its tenants, which would slow every release. So, like budgetCollector, each scrape continues
// one pass over them. It reports the last pass that was completed today, because a partial sum would look like a fall.
type usageCollector struct {
	replica Replica

	mu     sync.Mutex
	passes map[usageSubject]usagePass
}

// usageSubject is what a pass ranks. When it changes, a new pass begins.
type usageSubject struct {
	pool, date string
	tenants    int
}

type usagePass struct {
	current report.TenantRanking
	last    []*report.Row
}

func (*usageCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{todayGrants, todaySlotTime, todayCost, todayAmount} {
		ch <- d
	}
}

func (c *usageCollector) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	var policy admission.Policy
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { policy, _, _ = st.Policy() })
	image := sync.OnceValue(c.replica.Image)
	passes := map[usageSubject]usagePass{} // without those of removed pools and past days
	for _, p := range policy.Pools {
		if p.Usage.MetricsTenants == 0 {
			continue
		}
		ledger, failed := image().Usage(p.Name)
		if failed != nil { // the pool is sealed for a move or has moved, or the policy has just removed it or its ledger
			continue
		}
		of := usageSubject{p.Name, report.Today(ledger, image().Header().W), int(p.Usage.MetricsTenants)}
		q := &report.Query{From: of.date, To: of.date, Top: of.tenants, Measure: report.Cost}
		pass := c.passes[of]
		if pass.current.Advance(context.Background(), q, ledger, usageRowsPerScrape) {
			pass = usagePass{last: pass.current.Rows()}
		}
		passes[of] = pass
		collectToday(gauge, p.Name, pass.last)
	}
	c.passes = passes
}

func collectToday(gauge func(*prometheus.Desc, float64, ...string), pool string, rows []*report.Row) {
	for _, r := range rows {
		tenant := r.Group[1]
		gauge(todayGrants, float64(r.Grants), pool, tenant)
		gauge(todaySlotTime, float64(r.SlotMicros)/1e6, pool, tenant)
		gauge(todayCost, float64(r.Cost), pool, tenant)
		for _, m := range r.Meters {
			amount := float64(m.Amount)
			if admission.IsMoney(m.Name) {
				amount /= 1e6
			}
			gauge(todayAmount, amount, pool, tenant, m.Name)
		}
	}
}
