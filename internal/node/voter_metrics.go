package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/raftstore"
)

// voterCollector exports the leader's view of the quorum. Scrape health is no substitute:
// it misses a partition between nodes, and a voter that has left service discovery.
type voterCollector struct {
	store            *raftstore.Store
	total, reachable *prometheus.Desc
}

func newVoterCollector(store *raftstore.Store) *voterCollector {
	return &voterCollector{
		store: store,
		total: prometheus.NewDesc("admit_raft_voters", "Voters in the cluster. Exported by the leader only.", nil, nil),
		reachable: prometheus.NewDesc("admit_raft_voters_reachable",
			"Voters that the leader has heard from recently, including itself. Exported by the leader only.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *voterCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.total
	ch <- c.reachable
}

// Collect implements prometheus.Collector.
func (c *voterCollector) Collect(ch chan<- prometheus.Metric) {
	if total, reachable, ok := c.store.VoterCounts(); ok {
		ch <- prometheus.MustNewConstMetric(c.total, prometheus.GaugeValue, float64(total))
		ch <- prometheus.MustNewConstMetric(c.reachable, prometheus.GaugeValue, float64(reachable))
	}
}
