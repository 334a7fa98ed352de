package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/internal/envoy/descriptor"
	"github.com/admitd/admit/internal/envoy/ratelimit"
)

// envoyMetrics count the descriptors of Envoy's requests. Labels come from the policy
// and from fixed lists.
type envoyMetrics struct {
	descriptors *prometheus.CounterVec
	unmatched   *prometheus.CounterVec
	overrides   prometheus.Counter
	local       prometheus.Counter
	tableFull   *prometheus.CounterVec
}

func newEnvoyMetrics() *envoyMetrics {
	m := &envoyMetrics{
		descriptors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_envoy_descriptors_total",
			Help: "Envoy descriptors that matched a rule. decision is ok, over_limit, " +
				"shadow_over_limit or unlimited. In a denied request, descriptors within their limits " +
				"count as ok and consume no tokens.",
		}, []string{"pool", "rule", "decision"}),
		unmatched: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_envoy_unmatched_total",
			Help: "Envoy descriptors that matched no rule. unknown is descriptor if they were allowed, " +
				"and domain if they got an error because no pool serves their domain.",
		}, []string{"unknown"}),
		overrides: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "admit_envoy_overrides_ignored_total",
			Help: "Envoy descriptors whose limit override was ignored.",
		}),
		local: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "admit_envoy_share_grants_total",
			Help: "Envoy requests that this node granted from leased tokens.",
		}),
		tableFull: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_envoy_table_full_total",
			Help: "Envoy descriptors with a value or tenant that the pool had no room for.",
		}, []string{"pool", "rule"}),
	}
	m.unmatched.WithLabelValues("domain")
	m.unmatched.WithLabelValues("descriptor")
	return m
}

func (m *envoyMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.descriptors, m.unmatched, m.overrides, m.local, m.tableFull}
}

// decided counts the outcome of each descriptor of a request.
func (m *envoyMetrics) decided(q *ratelimit.RateLimitQuery, rows []ratelimit.JudgedDescriptor) {
	for i := range rows {
		d := &rows[i]
		if asked := &q.Descriptors[i]; asked.Multiplied || (asked.Overridden && d.Rule != descriptor.LimitRule) {
			m.overrides.Inc()
		}
		if d.NoRoom {
			m.tableFull.WithLabelValues(q.Op.Pool, d.Rule.Name).Inc()
		}
		decision := "ok"
		switch {
		case d.Rule == nil:
			m.unmatched.WithLabelValues("descriptor").Inc()
			continue
		case d.Rule.Unlimited:
			decision = "unlimited"
		case d.Over():
			decision = "over_limit"
		case d.Held != nil:
			decision = "shadow_over_limit"
		}
		m.descriptors.WithLabelValues(q.Op.Pool, d.Rule.Name, decision).Inc()
	}
}
