package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/raftstore"
)

// voterCollector exports the leader's view of the quorum. Scrape health is no substitute:
// it misses a partition between nodes, and a voter that has left service discovery.
type voterCollector struct {
	store                 *raftstore.Store
	total, reachable, lag *prometheus.Desc
}

func newVoterCollector(store *raftstore.Store) *voterCollector {
	return &voterCollector{
		store: store,
		total: prometheus.NewDesc("admit_raft_voters", "Voters in the cluster. Exported by the leader only.", nil, nil),
		reachable: prometheus.NewDesc("admit_raft_voters_reachable",
			"Voters that respond to the leader and keep up with its log, including itself. Exported by the leader only.", nil, nil),
		lag: prometheus.NewDesc("admit_raft_follower_lag_seconds",
			"How far each other member's log is behind the leader's commits. Exported by the leader only.", []string{"member"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *voterCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.total
	ch <- c.reachable
	ch <- c.lag
}

// Collect implements prometheus.Collector.
func (c *voterCollector) Collect(ch chan<- prometheus.Metric) {
	if total, reachable, ok := c.store.VoterCounts(); ok {
		ch <- prometheus.MustNewConstMetric(c.total, prometheus.GaugeValue, float64(total))
		ch <- prometheus.MustNewConstMetric(c.reachable, prometheus.GaugeValue, float64(reachable))
	}
	for member, lag := range c.store.FollowerLag() {
		ch <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, lag.Seconds(), member)
	}
}
