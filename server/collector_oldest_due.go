package server

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

var oldestDueJob = prometheus.NewDesc("admit_job_oldest_due_seconds",
	"Age of the oldest unclaimed due job, by what holds it. It is a lower bound: a scrape reads 10,000 of a pool's tenants with waiting work, "+
		"and only the oldest of a tenant's jobs that wait for a lock, a key or a quota.", []string{"pool", "lane", "reason"}, nil)

// reasonRetrying is the reason label of the jobs that have failed or been throttled. The other values are shed reasons.
const reasonRetrying = "RETRYING"

// oldestDuePagesPerScrape is how many pages of State.OldestDue, of 500 flows each, a scrape reads in each pool.
const oldestDuePagesPerScrape = 20

// oldestDueCollector reports the ages of the oldest due jobs.
//
// As in budgetCollector, a scrape of a large pool continues where the previous one stopped. But it reports only what it has
// read itself, because a job that an earlier scrape saw may have run since.
type oldestDueCollector struct {
	replica Replica

	mu   sync.Mutex
	next map[string]uint32 // the page at which to continue, by pool
}

// Describe implements prometheus.Collector.
func (c *oldestDueCollector) Describe(ch chan<- *prometheus.Desc) { ch <- oldestDueJob }

// Collect implements prometheus.Collector.
func (c *oldestDueCollector) Collect(ch chan<- prometheus.Metric) {
	var pools []string
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { pools = st.PoolNames() })
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(map[string]uint32, len(pools))
	for _, pool := range pools {
		var ages map[laneReason]time.Duration
		ages, next[pool] = c.read(pool, c.next[pool])
		for key, age := range ages {
			ch <- prometheus.MustNewConstMetric(oldestDueJob, prometheus.GaugeValue, age.Seconds(), pool, key.lane, key.reason)
		}
	}
	c.next = next
}

type laneReason struct{ lane, reason string }

// read returns the greatest ages in one scrape's pages. Every lane has WORKER_WAIT and RETRYING, so that an idle lane reads 0.
func (c *oldestDueCollector) read(pool string, from uint32) (ages map[laneReason]time.Duration, next uint32) {
	ages = map[laneReason]time.Duration{}
	add := func(key laneReason, age time.Duration) { ages[key] = max(ages[key], age) }
	sawFirstPage := false
	for range oldestDuePagesPerScrape {
		sawFirstPage = sawFirstPage || from == 0
		var lanes []admission.OldestDue
		c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, w admission.Wall) {
			lanes, from = st.OldestDue(at, w, pool, from)
		})
		for _, l := range lanes {
			add(laneReason{l.Lane, reasonRetrying}, l.Retrying)
			for i, age := range l.Held {
				if why := admission.Reason(i); age > 0 || why == admission.WorkerWait {
					add(laneReason{l.Lane, why.String()}, age)
				}
			}
		}
		if from == 0 && sawFirstPage {
			break
		}
	}
	return ages, from
}
