package simulate

import (
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// fleet is the runtime state of a group of identical workers.
type fleet struct {
	run     *run
	workers *Workers
	ledger  *ledger
	all     []*worker
	started bool

	// callSize is the size of the largest shared call that its workers claim, or 0 if they claim none.
	callSize int64

	// polls is the group in which the fleet's long polls wait.
	polls *pollGroup

	// pending are the jobs that wait for a worker to call Acquire, and idle are the free
	// workers, both in FIFO order.
	pending []*job
	idle    []*worker
	stirred bool

	// sidecars serve the jobs round robin. turn counts the jobs served so far.
	sidecars []*sidecar
	turn     int
}

// worker is one simulated worker.
type worker struct {
	fleet  *fleet
	name   string
	tasks  []*task
	parked bool
	// parkedAt is when its long poll began. empty counts how often that poll was woken and logged without having
	// anything set aside for it; see NextDueResult.Leased.
	parkedAt admission.Instant
	empty    int
	// gone is true from the worker's crash until its restart.
	gone bool
}

func newFleet(r *run, g *Workers) *fleet {
	f := &fleet{run: r, workers: g, ledger: r.ledger(g.Pool), polls: r.pollGroup(g)}
	if g.kind.due() {
		f.callSize = f.polls.callSize()
	}
	if g.kind == workSidecar {
		f.addSidecars()
		return f
	}
	for i := range g.Count {
		f.all = append(f.all, &worker{fleet: f, name: fmt.Sprint(g.Name, "-", i+1)})
	}
	if !g.kind.due() {
		f.idle = slices.Clone(f.all)
	}
	return f
}

// begin schedules the workers' start, their periodic polls and any crash.
func (f *fleet) begin() {
	start := admission.Instant(f.workers.Start)
	f.run.events.Add(start, f.open)
	for i, w := range f.all {
		if f.workers.kind == workPoll { // stagger the workers
			first := f.workers.Interval * time.Duration(i) / time.Duration(len(f.all))
			f.run.events.Add(start.Add(first), w.pollEvery)
		}
	}
	if at := f.workers.CrashAt; at > 0 {
		f.run.events.Add(admission.Instant(at), func() {
			for _, w := range f.all {
				w.vanish()
			}
			for _, s := range f.sidecars {
				s.vanish()
			}
		})
	}
}

// open starts the fleet: long polls begin to wait, and workers begin to call Acquire for
// pending jobs.
func (f *fleet) open() {
	f.started = true
	for _, w := range f.all {
		w.park()
	}
	f.scheduleAssignment()
	f.run.wake()
}

// give removes a permit from those that the worker holds, so that the worker can poll
// again. It does not release the permit.
func (w *worker) give(h *hold) {
	h.worker = nil
	h.task.held--
	if h.task.held == 0 {
		w.tasks = slices.DeleteFunc(w.tasks, func(t *task) bool { return t == h.task })
	}
	w.park()
}

// vanish crashes the worker. Its permits are left to expire, and it restarts after
// Workers.Restart.
func (w *worker) vanish() {
	f := w.fleet
	for _, t := range w.tasks {
		for _, h := range t.holds {
			if h.held() {
				h.worker = nil
				f.ledger.lose(h)
			}
		}
	}
	w.tasks = nil
	w.gone = true
	if w.parked {
		w.parked = false
		f.polls.parked = slices.DeleteFunc(f.polls.parked, func(other *worker) bool { return other == w })
	}
	f.run.events.Add(f.run.now.Add(f.workers.Restart), func() {
		w.gone = false
		w.park()
		if !f.workers.kind.due() && f.workers.Count > 0 {
			f.markIdle(w)
		}
		f.run.wake()
	})
}

// markIdle marks a worker as idle, so that it takes the next pending job.
func (f *fleet) markIdle(w *worker) {
	f.idle = append(f.idle, w)
	f.scheduleAssignment()
}
