package proxy

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/internal/proxy/provider"
)

// routeMetrics are the metrics of one route. None names a tenant: the cluster's do that.
type routeMetrics struct {
	responses, refusals, tokens                   *prometheus.CounterVec
	throttled, targetErrors, abandoned, uncounted prometheus.Counter
	waiting, running                              prometheus.Gauge
	moved                                         prometheus.Counter
	wait, firstByte                               prometheus.Histogram
}

func newRouteMetrics(reg prometheus.Registerer, path string, stats *middleware.Stats) routeMetrics {
	with := promauto.With(prometheus.WrapRegistererWith(prometheus.Labels{"route": path}, reg))
	counter := func(name, help string) prometheus.CounterOpts { return prometheus.CounterOpts{Name: name, Help: help} }
	with.NewCounterFunc(counter("admit_proxy_failed_open_total", "Requests forwarded without a decision."),
		func() float64 { return float64(stats.FailedOpen()) })
	return routeMetrics{
		responses:    with.NewCounterVec(counter("admit_proxy_responses_total", "Responses passed on from the target."), []string{"code"}),
		refusals:     with.NewCounterVec(counter("admit_proxy_refusals_total", "Error responses of the proxy's own."), []string{"reason"}),
		tokens:       with.NewCounterVec(counter("admit_proxy_tokens_total", "Tokens of the calls that were billed."), []string{"kind"}),
		throttled:    with.NewCounter(counter("admit_proxy_throttled_total", "Responses of 429 from the target, retried or not.")),
		targetErrors: with.NewCounter(counter("admit_proxy_target_errors_total", "Calls to the target that got no response.")),
		abandoned:    with.NewCounter(counter("admit_proxy_abandoned_total", "Requests whose caller left before the response.")),
		uncounted:    with.NewCounter(counter("admit_proxy_uncounted_total", "Calls to a model API whose tokens could not be counted.")),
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

// registerTargets names targets by their position, because a URL may hold a key.
func registerTargets(reg prometheus.Registerer, r *route) {
	for target := range r.upstreams {
		with := promauto.With(prometheus.WrapRegistererWith(prometheus.Labels{"route": r.Name(), "target": strconv.Itoa(target)}, reg))
		with.NewGaugeFunc(prometheus.GaugeOpts{Name: "admit_proxy_target_running", Help: "Calls in progress at one target."}, func() float64 {
			running, _ := r.targets.Status(target)
			return float64(running)
		})
		with.NewGaugeFunc(prometheus.GaugeOpts{Name: "admit_proxy_target_down", Help: "1 while a target is left out because it cannot be reached."}, func() float64 {
			if _, up := r.targets.Status(target); up {
				return 0
			}
			return 1
		})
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
