package server

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

// metrics counts decisions. Labels come from the policy and from fixed lists:
// a decision about an unknown pool is an error and is not counted here.
type metrics struct {
	decisions *prometheus.CounterVec
	seconds   *prometheus.HistogramVec
	waits     *prometheus.HistogramVec
	// traffic counts grants and refusals by tenant.
	traffic *trafficCounter
}

func newMetrics(traffic *trafficCounter) *metrics {
	return &metrics{
		traffic: traffic,
		decisions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_decisions_total",
			Help: "Acquire decisions (excluding dry runs) and NextDue claims. decision is granted, replayed, shed " +
				"or would_shed (shadow mode); reason is why it was shed or would have been.",
		}, []string{"pool", "lane", "decision", "reason"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "admit_decision_seconds",
			Help: "Decision latency of Acquire and BatchAcquire, including the Raft commit; one observation for each decision " +
				"that did not wait. In a session, the time until the response.",
			// A shed that needs no log write takes microseconds, and a grant takes one fsync. Above a second,
			// something is wrong.
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5},
		}, []string{"pool", "decision"}),
		waits: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "admit_wait_seconds",
			Help:    "Time that each Acquire with max_wait was queued before it was granted or shed.",
			Buckets: []float64{.001, .005, .01, .05, .1, .25, .5, 1, 2.5, 5, 10, 20, 30, 60, 120, 300, 900, 3600},
		}, []string{"pool", "decision"}),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.decisions, m.seconds, m.waits, m.traffic.lostCorrections}
}

// timer measures the decisions of one call.
type timer struct {
	m     *metrics
	began time.Time
}

func (m *metrics) start() timer { return timer{m: m, began: time.Now()} }

// acquired counts the decision of one Acquire, unless it is a dry run or still queued.
func (t timer) acquired(a raftstore.Answer, pool string, d admission.Decision) {
	if a.DryRun || a.Queued {
		return
	}
	decision, lane, reason := "granted", d.Permit.Lane, ""
	switch {
	case d.Shed != nil:
		decision, lane, reason = "shed", d.Shed.Lane, d.Shed.Reason.String()
	case d.Replayed:
		decision = "replayed"
	case d.WouldShed != nil:
		decision, reason = "would_shed", d.WouldShed.Reason.String()
	}
	t.m.decisions.WithLabelValues(pool, lane, decision, reason).Inc()
	if a.Waited > 0 {
		t.m.waits.WithLabelValues(pool, decision).Observe(a.Waited.Seconds())
		return
	}
	t.m.seconds.WithLabelValues(pool, decision).Observe(time.Since(t.began).Seconds())
}

// claimed counts the claims of one NextDue.
func (m *metrics) claimed(pool string, r *admission.NextDueResult) {
	decision := "granted"
	if r.Replayed {
		decision = "replayed"
	}
	for _, c := range r.Claims {
		m.decisions.WithLabelValues(pool, c.Permit.Lane, decision, "").Inc()
	}
}

// sessionMetrics count the sessions that are open, and the calls on them.
type sessionMetrics struct {
	open, calls prometheus.Gauge
	answered    *prometheus.CounterVec
}

func newSessionMetrics() *sessionMetrics {
	return &sessionMetrics{
		open: prometheus.NewGauge(prometheus.GaugeOpts{Name: "admit_sessions_open", Help: "Open sessions."}),
		calls: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "admit_session_calls_open", Help: "Session calls in flight.",
		}),
		answered: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "admit_session_calls_total", Help: "Completed session calls. call is Acquire, Renew or Release, or empty if the call had no request.",
		}, []string{"call", "grpc_code"}),
	}
}

// ended counts a completed session call.
func (m *sessionMetrics) ended(method, code string) {
	m.answered.WithLabelValues(method[strings.LastIndex(method, "/")+1:], code).Inc()
}

func (m *sessionMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.open, m.calls, m.answered}
}
