package server

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/workers"
)

// workerWatch combines the leader's record of polls with the state's claims and due jobs, for
// ListWorkers and the worker metrics.
type workerWatch struct {
	store    Store
	registry *workers.Registry
}

func newWorkerWatch(store Store) workerWatch { return workerWatch{store, workers.New(time.Now)} }

// polling records a poll until end is called.
func (w workerWatch) polling(op *admission.NextDue) (end func()) {
	return w.registry.Poll(op.Pool, workers.Poller{Worker: op.WorkerID, Tenant: op.Tenant, Lanes: op.Lanes, Categories: op.Categories}, func() (valid bool) {
		w.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { valid = st.Idle(op).Err == nil })
		return valid
	})
}

// claimed records the lanes and categories in which a poll has claimed jobs.
func (w workerWatch) claimed(res *admission.NextDueResult) {
	var last *admission.Claim
	for i := range res.Claims {
		if c := &res.Claims[i]; last == nil || c.Permit.Lane != last.Permit.Lane || c.Category != last.Category {
			w.registry.Claimed(c.Permit.Pool, c.Permit.Lane, c.Category)
			last = c
		}
	}
}

// poolWorkers is one pool's workers and jobs. lanes is nil if there is no such pool.
type poolWorkers struct {
	workers.View
	lanes   []admission.CategoryJobs
	running workers.Running
}

func (w workerWatch) of(pool string) poolWorkers {
	p := poolWorkers{View: w.registry.View(pool), running: sync.OnceValue(func() map[string]int64 { return w.store.Image().RunningJobs(pool) })}
	w.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
		p.lanes = st.RunnableByCategory(at, pool)
	})
	return p
}

// runnableJobs returns a pool's running and startable jobs by lane. It locks the state for one pool
// at a time, so that decisions can proceed in between.
func runnableJobs(r Replica, pool string) (lanes []admission.LaneJobs) {
	r.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) { lanes = st.Runnable(at, pool) })
	return lanes
}

func (s *dueWorkService) ListWorkers(ctx context.Context, in *admitv1.ListWorkersRequest) (*admitv1.ListWorkersResponse, error) {
	pool, limit, err := convert.ReadListWorkers(in)
	if err != nil {
		return nil, err
	}
	if _, err := s.store.ReadPoint(ctx); err != nil { // fails on a follower, which then forwards the call
		return nil, err
	}
	done, err := s.turn(ctx, "")
	if err != nil {
		return nil, err
	}
	defer done()
	p := s.workers.of(pool)
	if p.lanes == nil {
		return nil, unknownPool(s.store, pool)
	}
	all := p.Workers(p.running())
	out := &admitv1.ListWorkersResponse{Total: int64(len(all))}
	for _, w := range all[:min(limit, len(all))] {
		row := &admitv1.Worker{Id: w.ID, Lanes: w.Lanes, Categories: w.Categories, Tenants: w.Tenants, Running: w.Running}
		if w.Polled {
			row.LastPoll = durationpb.New(w.Idle)
		}
		out.Workers = append(out.Workers, row)
	}
	for _, l := range p.lanes {
		if jobs, d := p.Unpolled(&l, p.running); jobs > 0 {
			out.Unpolled = append(out.Unpolled, &admitv1.UnpolledLane{
				Lane: l.Lane, Category: l.Category, ExceptCategories: l.Except, StartableJobs: jobs, UnpolledFor: durationpb.New(d),
			})
		}
	}
	return out, nil
}

var (
	jobsRunning  = prometheus.NewDesc("admit_jobs_running", "Jobs that workers have claimed. A batch counts once.", []string{"pool", "lane", "category"}, nil)
	jobsRunnable = prometheus.NewDesc("admit_jobs_runnable",
		"Running jobs, plus the due jobs that the limits would let start now. Scale workers on this.", []string{"pool", "lane", "category"}, nil)
	permitsStopping = prometheus.NewDesc("admit_permits_stopping",
		"Live permits that are cancelled, or past their max_hold and its grace period. The labels name the oldest.", []string{"pool", "fence", "worker"}, nil)
	laneUnpolled = prometheus.NewDesc("admit_lane_unpolled_seconds",
		"On the leader: time since a worker served the lane, while its jobs could start; otherwise 0.", []string{"pool", "lane", "category"}, nil)
)

// workerCollector reports the jobs that run or could start, and those that lack a worker or starve.
type workerCollector struct {
	workerWatch
	traffic *trafficCounter
}

// Describe implements prometheus.Collector.
func (workerCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- jobsRunning
	ch <- jobsRunnable
	ch <- laneUnpolled
	ch <- permitsStopping
	ch <- laneStarved
	ch <- servedInstead
}

// Collect implements prometheus.Collector.
func (c workerCollector) Collect(ch chan<- prometheus.Metric) {
	var pools []string
	c.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { pools = st.PoolNames() })
	c.registry.Keep(pools)
	leads := c.store.Leader().NodeID == c.store.NodeID()
	for _, pool := range pools {
		ch <- c.stoppingMetric(pool)
		p := c.of(pool)
		c.collectStarved(ch, pool, p)
		for _, l := range p.lanes {
			ch <- prometheus.MustNewConstMetric(jobsRunning, prometheus.GaugeValue, float64(l.Running), pool, l.Lane, l.Category)
			ch <- prometheus.MustNewConstMetric(jobsRunnable, prometheus.GaugeValue, float64(p.Runnable(&l)), pool, l.Lane, l.Category)
			if leads {
				_, idle := p.Unpolled(&l, p.running)
				ch <- prometheus.MustNewConstMetric(laneUnpolled, prometheus.GaugeValue, idle.Seconds(), pool, l.Lane, l.Category)
			}
		}
	}
}

// stoppingMetric returns a pool's single admit_permits_stopping series. It identifies the oldest
// permit by its fence, because keys and tenants can be personal data.
func (w workerWatch) stoppingMetric(pool string) prometheus.Metric {
	var total int64
	var oldest []admission.StoppingPermit
	w.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
		total, oldest = st.Stopping(at, pool)
	})
	fence, worker := "", ""
	if total > 0 {
		fence, worker = strconv.FormatInt(oldest[0].Fence, 10), oldest[0].Worker
	}
	return prometheus.MustNewConstMetric(permitsStopping, prometheus.GaugeValue, float64(total), pool, fence, worker)
}
