package server

import (
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
)

var latenessDescs = [admission.JobStages]*prometheus.Desc{
	admission.StageFirstClaim: prometheus.NewDesc("admit_job_start_delay_seconds",
		"Time from when a job was due until its first claim. Only the leader counts.", []string{"pool", "lane"}, nil),
	admission.StageDone: prometheus.NewDesc("admit_job_completion_seconds",
		"Time from when a job was first due until it was done, including retries and snoozes. Only the leader counts.", []string{"pool", "lane"}, nil),
}

// latenessBounds are the histograms' buckets, in seconds. They are round times, because an objective must be one of them.
var latenessBounds = [...]float64{.1, .5, 1, 5, 10, 30, 60, 120, 300, 900, 1800, 3600, 4 * 3600, 24 * 3600}

// latenessCounts is one histogram. Its counts are not cumulative, and the last is for values above every bound.
type latenessCounts struct {
	counts [len(latenessBounds) + 1]uint64
	sum    float64
}

// latenessTotals holds the histograms of latenessDescs, for the same lanes as outcomeTotals and also from 0. A HistogramVec
// would hash the labels and use atomics for every job, while the log waits.
type latenessTotals struct {
	mu    sync.Mutex
	lanes map[poolLane][admission.JobStages]latenessCounts
}

// configure adds the policy's lanes, and drops all others.
func (t *latenessTotals) configure(policy admission.Policy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lanes = policyLanes(policy, t.lanes)
}

// add counts the jobs of one log entry. configure must have been called first.
func (t *latenessTotals) add(jobs []admission.Lateness) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(jobs) > 0 {
		key := poolLane{jobs[0].Pool, jobs[0].Lane}
		stages := t.lanes[key]
		for len(jobs) > 0 && key == (poolLane{jobs[0].Pool, jobs[0].Lane}) {
			stages[jobs[0].Stage].observe(jobs[0].Late.Seconds())
			jobs = jobs[1:]
		}
		t.lanes[key] = stages
	}
}

func (h *latenessCounts) observe(seconds float64) {
	i, _ := slices.BinarySearch(latenessBounds[:], seconds)
	h.counts[i]++
	h.sum += seconds
}

func (t *latenessTotals) collect(ch chan<- prometheus.Metric) {
	t.mu.Lock()
	lanes := maps.Clone(t.lanes) // a slow scrape must not hold up the log
	t.mu.Unlock()
	for key, stages := range lanes {
		for stage, h := range stages {
			buckets, total := make(map[float64]uint64, len(latenessBounds)), uint64(0)
			for i, bound := range latenessBounds {
				total += h.counts[i]
				buckets[bound] = total
			}
			total += h.counts[len(latenessBounds)]
			ch <- prometheus.MustNewConstHistogram(latenessDescs[stage], total, h.sum, buckets, key.pool, key.lane)
		}
	}
}
