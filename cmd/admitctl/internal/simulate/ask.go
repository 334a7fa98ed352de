package simulate

import (
	"time"

	"github.com/admitd/admit/admission"
)

// queue makes a job wait for a worker to call Acquire for it. A fleet of sidecars serves
// the job at once.
func (f *fleet) queue(j *job) {
	if len(f.sidecars) > 0 {
		f.serve(j)
		return
	}
	f.pending = append(f.pending, j)
	f.scheduleAssignment()
}

// scheduleAssignment schedules a call to assignPending at the current instant, after the events that are already
// scheduled for it. It does nothing before the fleet has started.
func (f *fleet) scheduleAssignment() {
	if f.started && !f.stirred {
		f.stirred = true
		f.run.events.Add(f.run.now, f.assignPending)
	}
}

// assignPending assigns pending jobs to idle workers. If the number of workers is unlimited, each
// job gets a new one.
func (f *fleet) assignPending() {
	f.stirred = false
	for len(f.pending) > 0 {
		w := &worker{fleet: f, name: f.workers.Name}
		if f.workers.Count > 0 {
			if len(f.idle) == 0 {
				return
			}
			w, f.idle = f.idle[0], f.idle[1:]
		}
		j := f.pending[0]
		f.pending = f.pending[1:]
		j.worker = w
		if !j.asked {
			j.asked, j.since = true, f.run.now
		}
		f.ask(j)
	}
}

// ask sends the Acquire for the job's permit.
func (f *fleet) ask(j *job) {
	s := j.source
	if j.away {
		j.away = false
		s.load.away--
	}
	op := j.acquire()
	op.TTL, op.MaxWait, op.WorkerID, op.Nonce = f.workers.TTL, f.workers.MaxWait, j.worker.name, f.run.nextNonce()
	if u := j.usage(); u.rateOnly {
		op.RateOnly, op.Settle = true, u.corrected()
	}
	f.run.apply(call{job: j, op: op})
}

// acquire builds the job's Acquire, without the fields that depend on its worker, such
// as TTL and MaxWait.
func (j *job) acquire() *admission.Acquire {
	s, u := j.source.stream, j.usage()
	return &admission.Acquire{
		Pool: s.Pool, Tenant: j.source.want.tenant.id, Category: s.Category, Cost: u.cost, Costs: u.costs, Keys: j.keys,
		LockKey: j.lockKey(), MaxHold: s.MaxHold, Backlog: admission.Absent,
	}
}

// answered handles the decision on an Acquire. It counts a queued job as waiting, and
// retries or gives up a shed one.
func (r *run) answered(j *job, d *admission.Decision) {
	s := j.source
	if d.Shed == nil {
		if r.asks[d.Waiter] == j { // a wait can end in the log entry that began it
			j.enqueue()
		}
		return
	}
	j.countShed(d.Shed.Reason, d.Shed.Blocking)
	wait := max(d.Shed.RetryAfter, d.Shed.PollAfter)
	if wait == admission.Absent || s.fleet.workers.Drop {
		s.fleet.freed(j)
		j.giveUp()
		return
	}
	j.away = d.Shed.Reason >= admission.LaneYield && d.Shed.Reason < admission.KeyRate // held by the pool, not by the tenant's own limits
	if j.away {
		s.load.away++
	}
	r.events.Add(r.now.Add(max(wait, time.Millisecond)), func() { s.fleet.ask(j) })
}

// waitEnd is how the wait of a job's Acquire ended.
type waitEnd struct {
	job      *job
	decision *admission.Decision
}

// waitsEnded returns the waits that the last log entry ended.
func (r *run) waitsEnded() []waitEnd {
	var ended []waitEnd
	for _, end := range r.state.Ended() {
		ended = append(ended, waitEnd{r.asks[end.Waiter], &end.Result.Decision})
		delete(r.asks, end.Waiter)
	}
	return ended
}

// gaveUpWaiting handles a wait that ended in a shed. It ignores one that ended in a
// grant.
func (r *run) gaveUpWaiting(end waitEnd) {
	if end.decision.Granted() {
		return
	}
	end.job.source.lane.ledger.idle.graceUntil = r.now.Add(tickInterval)
	end.job.dequeue()
	end.job.source.want.tenant.settle()
	r.answered(end.job, end.decision)
}

// freed detaches the job's worker, and makes it available for the next job.
func (f *fleet) freed(j *job) {
	w := j.worker
	j.worker = nil
	if f.workers.Count > 0 {
		f.markIdle(w)
	}
}
