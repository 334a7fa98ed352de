package server

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/traffic"
)

// comparedTenants is how many tenants are fetched by usage, and how many by refusals, to sum their weights.
const comparedTenants = 100

// trafficCollector reports how permits ended and how late jobs were, and compares each pool's busiest tenant with the others.
type trafficCollector struct {
	traffic                *trafficCounter
	usage, weight, refused *prometheus.Desc
}

func newTrafficCollector(t *trafficCounter) *trafficCollector {
	desc := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, []string{"pool"}, nil) }
	return &trafficCollector{
		traffic: t,
		usage:   desc("admit_top_tenant_usage_ratio", "The busiest tenant's share of the pool's usage in the last minute."),
		weight:  desc("admit_top_tenant_weight_ratio", "The busiest tenant's share of the weights of the tenants with traffic in the last minute."),
		refused: desc("admit_other_tenants_refused_ratio",
			"Share of the other tenants' requests in the last minute that were refused for lack of the pool's slots or tokens."),
	}
}

// Describe implements prometheus.Collector.
func (c *trafficCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.usage
	ch <- c.weight
	ch <- c.refused
	ch <- permitsEnded
	for _, d := range latenessDescs {
		ch <- d
	}
}

// Collect implements prometheus.Collector. Only the leader has the counts by tenant.
func (c *trafficCollector) Collect(ch chan<- prometheus.Metric) {
	c.traffic.configure()
	c.traffic.outcomes.collect(ch)
	c.traffic.lateness.collect(ch)
	for _, pool := range c.traffic.recorder.Pools() {
		all := c.traffic.report(pool, traffic.Query{N: comparedTenants})
		rows := slices.DeleteFunc(all.GetTenants(), func(row *admitv1.TenantTraffic) bool { return row.Tenant == "" })
		if len(rows) == 0 || all.LastMinute.Usage == 0 {
			continue
		}
		top := slices.MaxFunc(rows, func(a, b *admitv1.TenantTraffic) int { return cmp.Compare(a.LastMinute.Usage, b.LastMinute.Usage) })
		var weights int64
		for _, row := range rows {
			weights += row.Weight
		}
		ratio := func(d *prometheus.Desc, part, whole int64) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, min(max(float64(part)/float64(max(whole, 1)), 0), 1), pool)
		}
		total, own := all.LastMinute, top.LastMinute
		ratio(c.usage, own.Usage, total.Usage)
		ratio(c.weight, top.Weight, weights)
		ratio(c.refused, crowdedOut(total)-crowdedOut(own), total.Granted+total.Refused-own.Granted-own.Refused)
	}
}

// crowdedOut counts the refusals for lack of the pool's slots or tokens, which other tenants may have used.
func crowdedOut(c *admitv1.TrafficCounts) (n int64) {
	for _, r := range c.Refusals {
		switch r.Reason {
		case admitv1.Reason_REASON_POOL_CAP, admitv1.Reason_REASON_POOL_RATE, admitv1.Reason_REASON_RECLAIM_WAIT, admitv1.Reason_REASON_FAIR_SHARE:
			n += r.Count
		}
	}
	return n
}
