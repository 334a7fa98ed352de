package simulate

import "github.com/admitd/admit/admission"

// sharedCall is one provider call for the jobs of a lane with batch.shared. They all end together and in the same way,
// so the ledger books the call's tokens and slot time with the first of them.
type sharedCall struct {
	first *job
	task  task
	live  int64
	// seats counts the live jobs of each tenant.
	seats map[*tenantLane]int64
	reply reply
	// fate and crash are the random numbers that decide how it ends, once drawn is set.
	fate, crash float64
	drawn       bool
}

// callSize returns the size of the largest shared call in the group's lanes. It is 0 if one of them has batches that are
// not shared, which a poll for batches would get too, and the ledger cannot book.
func (g *pollGroup) callSize() (size int64) {
	for _, ln := range g.ledger.lanes {
		b := ln.policy.Batch
		if !g.takesFrom(ln) || b.Size == 0 {
			continue
		}
		if !b.Shared {
			return 0
		}
		size = max(size, b.Size)
	}
	return size
}

// askForCalls makes a poll's MaxItems count calls in each lane instead of jobs.
func (w *worker) askForCalls(op *admission.NextDue) {
	room := int64(op.MaxItems)
	op.Batch, op.MaxItems, op.LaneLimits = true, int(min(room*w.fleet.callSize, admission.MaxItems)), map[string]int64{}
	for _, ln := range w.fleet.ledger.lanes {
		op.LaneLimits[ln.name] = room
	}
}

// board puts a job that is being granted into a call, which may be nil.
func (j *job) board(c *sharedCall) {
	j.shared = c
	if c != nil && c.first == nil {
		c.first = j
	}
}

// carries reports whether a job of the tenant is live in the call, which may be nil.
func (c *sharedCall) carries(w *tenantLane) bool { return c != nil && c.seats[w] > 0 }

func (j *job) rides() bool { return j.shared != nil && j.shared.first != j }

// attemptInCall is attempt, made once for all jobs of a shared call.
func (j *job) attemptInCall() reply {
	if j.shared == nil {
		return j.attempt()
	}
	if !j.rides() {
		j.shared.reply = j.attempt()
	}
	return j.shared.reply
}

// drawEnd returns the random numbers that decide the job's outcome, and whether its worker crashes.
func (j *job) drawEnd() (fate, crash float64) {
	c, work := j.shared, j.source.work
	if c == nil {
		return work.Float64(), work.Float64()
	}
	if !c.drawn {
		c.fate, c.crash, c.drawn = work.Float64(), work.Float64(), true
	}
	return c.fate, c.crash
}

// takeSlot counts the job's slot if n is 1, and frees it if n is -1. A shared call takes one slot of the pool, and one
// of each of its tenants.
func (j *job) takeSlot(n int64, shadow bool) {
	c := j.shared
	if !j.rides() {
		j.source.take(n, shadow || c != nil)
	}
	if c == nil {
		return
	}
	own := j.source.want
	c.seats[own] += n
	if c.seats[own] == max(n, 0) {
		own.takeOwn(n)
	}
	c.live += n
	if c.live == max(n, 0) { // its first job starts, or its last one ends
		j.source.lane.take(n)
	}
}
