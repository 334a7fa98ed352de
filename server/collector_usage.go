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

// UsageCollector returns a collector for one scrape, of today's usage by each pool's costliest tenants. The policy's
// usage.metrics_tenants sets how many. It reads every row of the day, so it stops when ctx ends. New does not register
// it, because a registry gives its collectors no context.
func (s *Server) UsageCollector(ctx context.Context) prometheus.Collector {
	return usageCollector{ctx, s.router.store}
}

type usageCollector struct {
	scrape  context.Context
	replica Replica
}

func (usageCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{todayGrants, todaySlotTime, todayCost, todayAmount} {
		ch <- d
	}
}

func (c usageCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	var policy admission.Policy
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { policy, _, _ = st.Policy() })
	image := sync.OnceValue(c.replica.Image)
	for _, p := range policy.Pools {
		if p.Usage.MetricsTenants > 0 {
			collectToday(c.scrape, gauge, image(), p.Name, int(p.Usage.MetricsTenants))
		}
	}
}

func collectToday(ctx context.Context, gauge func(*prometheus.Desc, float64, ...string), image *admission.Image, pool string, tenants int) {
	ledger, failed := image.Usage(pool)
	if failed != nil { // the pool is sealed for a move or has moved, or the policy has just removed it or its ledger
		return
	}
	today := report.Today(ledger, image.Header().W)
	q := report.Query{From: today, To: today, By: []string{report.Tenant}, Top: tenants, Measure: report.Cost, Limit: tenants + 1}
	page, err := q.Run(ctx, ledger)
	if err != nil { // the scraper has left
		return
	}
	for _, r := range page.Rows {
		tenant := q.Values(r.Group)[report.Tenant]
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
