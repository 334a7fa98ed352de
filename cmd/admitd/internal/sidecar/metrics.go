package sidecar

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// metrics holds the sidecar's Prometheus metrics. Workers cannot choose any label value.
type metrics struct {
	limits   *saturation.Monitor
	calls    *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	refused  *prometheus.CounterVec
	retries  prometheus.Counter
	orphans  prometheus.Gauge
	renewals *prometheus.CounterVec
	lapsed   prometheus.Counter
	returns  *prometheus.CounterVec
	serving  prometheus.Gauge

	// grants counts the granted requests that were eligible for leased tokens. grantsFrom caches its counters
	// by source.
	grants     *prometheus.CounterVec
	grantsFrom map[admitv1.DecisionSource]prometheus.Counter
	fallbacks  *prometheus.CounterVec
	// acquired and acquireTook cache the Acquire series of the calls and seconds metrics.
	acquired             prometheus.Counter
	acquireTook          prometheus.Observer
	leases, shareReturns *prometheus.CounterVec
}

func newMetrics(limits *saturation.Monitor) *metrics {
	m := &metrics{
		limits: limits,
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_calls_total", Help: "Completed worker calls.",
		}, []string{"call", "grpc_code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "admit_sidecar_call_seconds", Help: "Latency of worker calls, including time spent queued.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 60},
		}, []string{"call"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_refused_total",
			Help: "Rejections caused by a sidecar limit. limit is calls, permits (a permit that a worker renewed is not tracked), or shares (the request went to the cluster instead).",
		}, []string{"limit"}),
		retries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "admit_sidecar_retries_total", Help: "Retries of upstream calls.",
		}),
		orphans: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "admit_sidecar_permits_orphaned", Help: "Permits of disconnected workers that are not yet released.",
		}),
		renewals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_renewals_total",
			Help: "Automatic permit renewals. result is renewed, lost, cancelled, released (during the renewal), or failed (will be retried).",
		}, []string{"result"}),
		lapsed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "admit_sidecar_lapsed_total", Help: "Permits no longer renewed because they reached the maximum lifetime.",
		}),
		returns: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_returns_total",
			Help: "Permits released on behalf of disconnected workers. outcome is FAILED or NOT_STARTED; result is the cluster's response, or failed (will be retried).",
		}, []string{"outcome", "result"}),
		serving: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "admit_sidecar_upstream_serving", Help: "1 if a healthy upstream node is reachable, otherwise 0.",
		}),
		grants: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_token_grants_total",
			Help: "Granted rate-only requests. source is SHARE, CLUSTER, or FALLBACK (the cluster was unavailable).",
		}, []string{"source"}),
		fallbacks: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_fallback_total",
			Help: "Requests for shared buckets while the cluster was unavailable. on_loss is the policy setting: CLOSED, OPEN or SAFE.",
		}, []string{"on_loss"}),
		leases: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_leases_total",
			Help: "Requests to lease tokens. result is share, shed, not_shared, refused (any other reason), or failed.",
		}, []string{"result"}),
		shareReturns: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_sidecar_share_returns_total",
			Help: "Token leases returned. cause is spent, idle, ending, policy, paused, denied, crowded or stopping; result is the cluster's response, denied (out of scope), failed (will be retried), or expired (no return needed).",
		}, []string{"cause", "result"}),
	}
	m.grantsFrom = map[admitv1.DecisionSource]prometheus.Counter{
		admitv1.DecisionSource_DECISION_SOURCE_SHARE:    m.grants.WithLabelValues("SHARE"),
		admitv1.DecisionSource_DECISION_SOURCE_CLUSTER:  m.grants.WithLabelValues("CLUSTER"),
		admitv1.DecisionSource_DECISION_SOURCE_FALLBACK: m.grants.WithLabelValues("FALLBACK"),
	}
	m.acquired, m.acquireTook = m.calls.WithLabelValues("Acquire", codes.OK.String()), m.seconds.WithLabelValues("Acquire")
	for _, limit := range []string{"calls", "permits", "shares"} {
		m.refused.WithLabelValues(limit)
	}
	return m
}

// register adds all metrics to reg, including the gauges that l computes on each scrape.
func (m *metrics) register(reg prometheus.Registerer, l *limits) error {
	for _, c := range []prometheus.Collector{
		m.calls, m.seconds, m.refused, m.retries, m.orphans, m.renewals, m.lapsed, m.returns, m.serving,
		m.grants, m.fallbacks, m.leases, m.shareReturns,
		l,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "admit_sidecar_save_failed", Help: "1 while the sidecar cannot save its permits in state_dir, otherwise 0.",
		}, func() float64 {
			if l.table.saveFailing() {
				return 1
			}
			return 0
		}),
	} {
		if err := reg.Register(c); err != nil {
			return fmt.Errorf("register the sidecar's metrics: %w", err)
		}
	}
	return nil
}

// refuse counts a refusal, under its label in admit_sidecar_refused_total.
func (m *metrics) refuse(label string, limit saturation.Limit) {
	m.refused.WithLabelValues(label).Inc()
	m.limits.Reached(limit)
}

// granted records n Acquires that a session granted from leased tokens, bypassing the interceptors.
func (m *metrics) granted(n int, began time.Time) {
	m.acquired.Add(float64(n))
	took := time.Since(began).Seconds()
	for range n {
		m.acquireTook.Observe(took)
	}
}

// shareObserver implements share.Observer.
type shareObserver struct{ *metrics }

func (m shareObserver) Granted(source admitv1.DecisionSource) { m.grantsFrom[source].Inc() }
func (m shareObserver) Leased(result string)                  { m.leases.WithLabelValues(result).Inc() }
func (m shareObserver) Returned(cause, result string) {
	m.shareReturns.WithLabelValues(cause, result).Inc()
}
func (m shareObserver) Full() { m.refuse("shares", saturation.Shares) }
func (m shareObserver) Unavailable(onLoss admitv1.TokenShare_OnLoss) {
	m.fallbacks.WithLabelValues(onLoss.String()).Inc()
}

var (
	usedDesc = prometheus.NewDesc("admit_sidecar_limit_used",
		"Usage of each sidecar limit: in-flight calls, waiting calls, connections, tracked permits, and keys with current or past token leases.", []string{"limit"}, nil)
	capacityDesc = prometheus.NewDesc("admit_sidecar_limit_capacity", "Capacity of each sidecar limit.", []string{"limit"}, nil)
	sharesDesc   = prometheus.NewDesc("admit_sidecar_shares", "Token leases currently held.", nil, nil)
	tokensDesc   = prometheus.NewDesc("admit_sidecar_share_tokens", "Unspent tokens in leased shares.", nil, nil)
)

// limits is a Prometheus collector for the usage and capacity of the sidecar's limits.
type limits struct {
	gate        *gate
	table       *table
	connections *connections
	shares      *share.Cache
}

// Describe implements prometheus.Collector.
func (l *limits) Describe(ch chan<- *prometheus.Desc) {
	ch <- usedDesc
	ch <- capacityDesc
	ch <- sharesDesc
	ch <- tokensDesc
}

// Collect implements prometheus.Collector.
func (l *limits) Collect(ch chan<- prometheus.Metric) {
	leased := l.shares.Usage()
	waits, places := l.gate.waits.Usage()
	ch <- prometheus.MustNewConstMetric(sharesDesc, prometheus.GaugeValue, float64(leased.Shares))
	ch <- prometheus.MustNewConstMetric(tokensDesc, prometheus.GaugeValue, float64(leased.Tokens))
	for _, limit := range []struct {
		name       string
		used, most float64
	}{
		{"calls", float64(l.gate.open.Load()), float64(l.gate.most)},
		{"waits", float64(waits), float64(places)},
		{"connections", float64(l.connections.open.Load()), maxConnections},
		{"permits", float64(l.table.size()), float64(l.table.opts.MaxPermits)},
		{"shares", float64(leased.Keys), float64(leased.MaxKeys)},
	} {
		ch <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, limit.used, limit.name)
		ch <- prometheus.MustNewConstMetric(capacityDesc, prometheus.GaugeValue, limit.most, limit.name)
	}
}

func outcomeName(o admitv1.Outcome) string { return strings.TrimPrefix(o.String(), "OUTCOME_") }
