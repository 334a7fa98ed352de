package proxy

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

// routeMetrics are the metrics of one route. None has a tenant label; the cluster's metrics have
// those.
type routeMetrics struct {
	responses, refusals, tokens                   *prometheus.CounterVec
	throttled, targetErrors, abandoned, uncounted prometheus.Counter
	waiting, running                              prometheus.Gauge
	moved, unpriced                               prometheus.Counter
	wait, firstByte                               prometheus.Histogram
	stats                                         *middleware.Stats
}

// metrics keeps the metrics of every route that the proxy has ever had, so that a reload resets no
// counter.
type metrics struct {
	reg     prometheus.Registerer
	byRoute map[string]routeMetrics
}

func newMetrics(reg prometheus.Registerer, current *atomic.Pointer[routing]) *metrics {
	reg.MustRegister(targetCollector{current})
	return &metrics{reg, map[string]routeMetrics{}}
}

func (m *metrics) of(route string) routeMetrics {
	if _, known := m.byRoute[route]; !known {
		m.byRoute[route] = newRouteMetrics(m.reg, route)
	}
	return m.byRoute[route]
}

func newRouteMetrics(reg prometheus.Registerer, path string) routeMetrics {
	stats := new(middleware.Stats)
	with := promauto.With(prometheus.WrapRegistererWith(prometheus.Labels{"route": path}, reg))
	counter := func(name, help string) prometheus.CounterOpts { return prometheus.CounterOpts{Name: name, Help: help} }
	with.NewCounterFunc(counter("admit_proxy_failed_open_total", "Requests forwarded without a decision."),
		func() float64 { return float64(stats.FailedOpen()) })
	return routeMetrics{
		stats:        stats,
		responses:    with.NewCounterVec(counter("admit_proxy_responses_total", "Responses passed on from the target."), []string{"code"}),
		refusals:     with.NewCounterVec(counter("admit_proxy_refusals_total", "Error responses of the proxy's own."), []string{"reason"}),
		tokens:       with.NewCounterVec(counter("admit_proxy_tokens_total", "Tokens of the calls that were billed."), []string{"kind"}),
		throttled:    with.NewCounter(counter("admit_proxy_throttled_total", "Responses of 429 from the target, retried or not.")),
		targetErrors: with.NewCounter(counter("admit_proxy_target_errors_total", "Calls to the target that got no response.")),
		abandoned:    with.NewCounter(counter("admit_proxy_abandoned_total", "Requests whose caller left before the response.")),
		uncounted:    with.NewCounter(counter("admit_proxy_uncounted_total", "Calls to a model API whose tokens could not be counted.")),
		unpriced:     with.NewCounter(counter("admit_proxy_unpriced_total", "Calls that may have cost money and were charged none.")),
		waiting:      with.NewGauge(prometheus.GaugeOpts{Name: "admit_proxy_waiting", Help: "Requests that wait for a permit."}),
		running:      with.NewGauge(prometheus.GaugeOpts{Name: "admit_proxy_running", Help: "Calls to the target in progress."}),
		moved:        with.NewCounter(counter("admit_proxy_failovers_total", "Calls that moved to another target.")),
		firstByte: with.NewHistogram(prometheus.HistogramOpts{
			Name: "admit_proxy_first_byte_seconds", Help: "Time from sending a call to its first token, on routes with first_byte_target.",
			Buckets: prometheus.ExponentialBuckets(0.0125, 2, 13),
		}),
		wait: with.NewHistogram(prometheus.HistogramOpts{
			Name: "admit_proxy_wait_seconds", Help: "Time from a request's arrival until it was sent for the last time.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 10),
		}),
	}
}

// targetCollector exports the metrics of each target. It labels targets by index, because a URL may
// contain an API key.
type targetCollector struct{ current *atomic.Pointer[routing] }

var (
	targetRunning = prometheus.NewDesc("admit_proxy_target_running", "Calls in progress at one target.", []string{"route", "target"}, nil)
	targetDown    = prometheus.NewDesc("admit_proxy_target_down", "1 while a target is left out because it cannot be reached or does not answer.", []string{"route", "target"}, nil)
)

func (targetCollector) Describe(to chan<- *prometheus.Desc) {
	to <- targetRunning
	to <- targetDown
}

func (c targetCollector) Collect(to chan<- prometheus.Metric) {
	for _, r := range c.current.Load().routes {
		for target := range r.upstreams {
			status, down := r.targets.Status(target), 0.0
			if status.Health != targets.Healthy {
				down = 1
			}
			to <- prometheus.MustNewConstMetric(targetRunning, prometheus.GaugeValue, float64(status.Running), r.name, strconv.Itoa(target))
			to <- prometheus.MustNewConstMetric(targetDown, prometheus.GaugeValue, down, r.name, strconv.Itoa(target))
		}
	}
}

func (m *routeMetrics) refused(r *refusal) { m.refusals.WithLabelValues(r.reason).Inc() }

func (m *routeMetrics) forwarded(status int, waited time.Duration) {
	m.responses.WithLabelValues(strconv.Itoa(status)).Inc()
	m.wait.Observe(waited.Seconds())
}

func (m *routeMetrics) used(u provider.Usage) {
	m.tokens.WithLabelValues("input").Add(float64(u[provider.Input] + u[provider.AudioInput]))
	m.tokens.WithLabelValues("cache_read").Add(float64(u[provider.CacheRead]))
	m.tokens.WithLabelValues("cache_write").Add(float64(u[provider.CacheWrite] + u[provider.CacheWriteLong]))
	m.tokens.WithLabelValues("output").Add(float64(u.AllOutput()))
}
