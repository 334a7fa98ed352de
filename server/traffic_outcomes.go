package server

import (
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/server/internal/traffic"
)

var permitsEnded = prometheus.NewDesc("admit_permits_ended_total",
	"Permits that ended while this node was the leader, by outcome. Each job of a batch counts.", []string{"pool", "lane", "outcome"}, nil)

var outcomeLabels = [len(traffic.Outcomes{})]string{
	admission.EndedDone: "done", admission.EndedFailed: "failed", admission.EndedThrottled: "throttled",
	admission.EndedNotStarted: "not_started", admission.EndedDead: "dead", admission.EndedExpired: "expired",
	admission.EndedRevoked: "revoked", admission.EndedCancelled: "cancelled", admission.EndedSnoozed: "snoozed",
}

type poolLane struct{ pool, lane string }

// outcomeTotals holds admit_permits_ended_total, for the policy's lanes and any other lane in which a permit has
// ended since the policy changed. Every node exports the policy's lanes from 0, because Prometheus's rate() misses
// the increase with which a series first appears, such as a lane's first throttled permits or a new leader's first
// counts.
type outcomeTotals struct {
	mu    sync.Mutex
	lanes map[poolLane]traffic.Outcomes
}

// configure adds the policy's lanes, and drops all others.
func (o *outcomeTotals) configure(policy admission.Policy) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lanes = policyLanes(policy, o.lanes)
}

// policyLanes returns a map of the policy's lanes, with their values from old.
func policyLanes[V any](policy admission.Policy, old map[poolLane]V) map[poolLane]V {
	lanes := map[poolLane]V{}
	for i := range policy.Pools {
		p := &policy.Pools[i]
		named := p.Lanes
		if len(named) == 0 {
			named = []admission.LanePolicy{{Name: "default"}}
		}
		for _, l := range named {
			key := poolLane{p.Name, l.Name}
			lanes[key] = old[key]
		}
	}
	return lanes
}

// add counts ended permits. configure must have been called first.
func (o *outcomeTotals) add(e admission.PermitEnd) {
	o.mu.Lock()
	defer o.mu.Unlock()
	key := poolLane{e.Pool, e.Lane}
	counts := o.lanes[key]
	counts[e.How] += e.Count
	o.lanes[key] = counts
}

func (o *outcomeTotals) collect(ch chan<- prometheus.Metric) {
	o.mu.Lock()
	lanes := maps.Clone(o.lanes) // a slow scrape must not hold up the log
	o.mu.Unlock()
	for key, counts := range lanes {
		for how, n := range counts {
			ch <- prometheus.MustNewConstMetric(permitsEnded, prometheus.CounterValue, float64(n), key.pool, key.lane, outcomeLabels[how])
		}
	}
}

// countCommit counts the permits that a log entry has ended, and the lateness of its jobs. Unlike grants, they are not
// counted in the handlers: an expiry has no call, and a release's result has no lane.
func (t *trafficCounter) countCommit(st *admission.State) {
	ends, lateness := st.PermitEnds(), st.Lateness()
	if len(ends)+len(lateness) == 0 {
		return
	}
	policy, revision, _ := st.Policy()
	t.setPolicy(policy, revision)
	t.lateness.add(lateness)
	for _, e := range ends {
		t.outcomes.add(e)
		t.recorder.End(e)
	}
}
