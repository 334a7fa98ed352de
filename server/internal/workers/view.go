package workers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// unpolledAfter is how long jobs must lack a worker before they are reported. It allows for a
// worker to restart, or to move to a new leader.
const unpolledAfter = 15 * time.Second

// View is a pool's pollers at one moment.
type View struct {
	Pollers []Poller
	// Watched is for how long this leader has recorded polls.
	Watched time.Duration
	// busy has the lanes and categories in which a job was claimed within busyFor.
	busy []laneCategory
}

// Running returns the number of jobs that each worker is running, by worker ID. It may be slow.
type Running func() map[string]int64

func (p *Poller) serves(q admission.WorkerQueue) bool {
	return (len(p.Lanes) == 0 || slices.Contains(p.Lanes, q.Lane)) && (len(p.Categories) == 0 || slices.Contains(p.Categories, q.Category))
}

// Unpolled returns how many of the startable jobs no worker has polled for within unpolledAfter, and at least
// how long that has been so. A worker that is running jobs may be too busy
// to poll, so it is assumed to serve what it last polled for, or everything if that is not known.
func (v View) Unpolled(of *admission.CategoryJobs, running Running) (jobs int64, idle time.Duration) {
	jobs, _ = v.unpolled(of, nil)
	if jobs == 0 {
		return 0, 0
	}
	busy, known := running(), map[string]bool{}
	for _, p := range v.Pollers {
		known[p.Worker] = true
	}
	for id := range busy {
		if !known[id] {
			return 0, 0
		}
	}
	return v.unpolled(of, busy)
}

func (v View) unpolled(of *admission.CategoryJobs, busy map[string]int64) (jobs int64, idle time.Duration) {
	served := map[string]time.Duration{} // by tenant ("" for all): when last served, relative to the start of Watched
	for _, p := range v.Pollers {
		if busy[p.Worker] > 0 && (len(p.Categories) != 1 || of.Running > 0) { // workers of several kinds may share an ID
			p.Idle = 0
		}
		if p.serves(admission.WorkerQueue{Lane: of.Lane, Category: of.Category}) {
			served[p.Tenant] = max(served[p.Tenant], v.Watched-p.Idle)
		}
	}
	for tenant, n := range of.ByTenant {
		if d := min(v.Watched-max(served[""], served[tenant]), of.LaneAge); d >= unpolledAfter {
			jobs, idle = jobs+n, min(cmp.Or(idle, d), d)
		}
	}
	return jobs, idle
}

// Worker combines the pollers and running jobs with one worker ID.
type Worker struct {
	ID string
	// Lanes, Categories and Tenants are the worker's filters. Empty means all.
	Lanes, Categories, Tenants []string
	Running                    int64
	// Idle is as in Poller, if Polled is set.
	Idle   time.Duration
	Polled bool
}

// Workers returns the workers that have polled recently or are running a job, sorted by ID.
func (v View) Workers(running map[string]int64) []Worker {
	all := map[string]Worker{}
	for id, n := range running {
		all[id] = Worker{ID: id, Running: n}
	}
	for _, p := range v.Pollers {
		if w := all[p.Worker]; p.Idle < forgetAfter || w.Running > 0 {
			all[p.Worker] = w.with(p)
		}
	}
	list := make([]Worker, 0, len(all))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, all[id])
	}
	return list
}

// maxNames bounds a worker's lanes, categories and tenants in a list.
const maxNames = 16

func (w Worker) with(p Poller) Worker {
	var tenants []string
	if p.Tenant != "" {
		tenants = []string{p.Tenant}
	}
	if !w.Polled {
		return Worker{p.Worker, p.Lanes, p.Categories, tenants, w.Running, p.Idle, true}
	}
	return Worker{w.ID, union(w.Lanes, p.Lanes), union(w.Categories, p.Categories), union(w.Tenants, tenants), w.Running, min(w.Idle, p.Idle), true}
}

// union merges two filters, keeping up to maxNames names. An empty filter means all names, so if either is empty,
// so is the result.
func union(a, b []string) []string {
	if len(a) == 0 || len(b) == 0 {
		return nil
	}
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	return both[:min(len(both), maxNames)]
}
