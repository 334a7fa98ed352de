package workers

import (
	"maps"
	"slices"
	"time"
)

// unpolledAfter covers a worker's restart, and its move to a new leader.
const unpolledAfter = 15 * time.Second

// View is a pool's pollers at one moment.
type View struct {
	Pollers []Poller
	// Watched is for how long this leader has recorded polls.
	Watched time.Duration
}

// Running returns the number of claims by worker ID. It may be slow.
type Running func() map[string]int64

func (p *Poller) serves(lane string) bool { return len(p.Lanes) == 0 || slices.Contains(p.Lanes, lane) }

// Unpolled returns for how long no worker has served a lane, or 0 if one does. A worker that runs jobs may be too busy
// to poll, so it counts for the lanes of its last polls, or for all if those are not known.
func (v View) Unpolled(lane string, running Running) time.Duration {
	idle, serves := v.Watched, map[string]bool{}
	for _, p := range v.Pollers {
		if serves[p.Worker] = serves[p.Worker] || p.serves(lane); p.serves(lane) {
			idle = min(idle, p.Idle)
		}
	}
	if idle < unpolledAfter {
		return 0
	}
	for id := range running() {
		if does, known := serves[id]; does || !known {
			return 0
		}
	}
	return idle
}

// Worker is all that has one worker ID.
type Worker struct {
	ID string
	// Lanes and Tenants are empty for all.
	Lanes, Tenants []string
	Running        int64
	// Idle is as in Poller, if Polled is set.
	Idle   time.Duration
	Polled bool
}

// Workers returns those that have polled lately or run a job, by ID.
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

// maxNames bounds a worker's lanes and tenants in a list.
const maxNames = 16

func (w Worker) with(p Poller) Worker {
	var tenants []string
	if p.Tenant != "" {
		tenants = []string{p.Tenant}
	}
	if !w.Polled {
		return Worker{p.Worker, p.Lanes, tenants, w.Running, p.Idle, true}
	}
	return Worker{w.ID, union(w.Lanes, p.Lanes), union(w.Tenants, tenants), w.Running, min(w.Idle, p.Idle), true}
}

// union treats an empty list as all names.
func union(a, b []string) []string {
	if len(a) == 0 || len(b) == 0 {
		return nil
	}
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
	return both[:min(len(both), maxNames)]
}
