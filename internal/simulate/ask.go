package simulate

import (
	"time"

	"github.com/admitd/admit/admission"
)

// queue lets a job wait for a worker who asks for its permit; a sidecar answers at once.
func (f *fleet) queue(j *job) {
	if len(f.sidecars) > 0 {
		f.serve(j)
		return
	}
	f.pending = append(f.pending, j)
	f.stir()
}

// stir lets idle workers ask, once what happens now is over.
func (f *fleet) stir() {
	if f.started && !f.stirred {
		f.stirred = true
		f.run.events.Add(f.run.now, f.hire)
	}
}

// hire gives pending jobs to idle workers; where their number is not bounded,
// each job has one of its own.
func (f *fleet) hire() {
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

// ask asks for the job's permit.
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

// acquire returns the job's request, without what its worker adds.
func (j *job) acquire() *admission.Acquire {
	s, u := j.source.stream, j.usage()
	return &admission.Acquire{
		Pool: s.Pool, Tenant: j.source.want.tenant.id, Category: s.Category, Cost: u.cost, Costs: u.costs, Keys: j.keys,
		LockKey: j.lockKey(), MaxHold: s.MaxHold, Backlog: admission.Absent,
	}
}

// answered is when an Acquire was decided, or its wait has ended.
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

// waitsEnded returns the waits that the last entry ended.
func (r *run) waitsEnded() []waitEnd {
	var ended []waitEnd
	for _, end := range r.state.Ended() {
		ended = append(ended, waitEnd{r.asks[end.Waiter], &end.Result.Decision})
		delete(r.asks, end.Waiter)
	}
	return ended
}

// gaveUpWaiting is when a wait was over before its turn came.
func (r *run) gaveUpWaiting(end waitEnd) {
	if end.decision.Granted() {
		return
	}
	end.job.source.lane.ledger.idle.graceUntil = r.now.Add(tickInterval)
	end.job.dequeue()
	end.job.source.want.tenant.settle()
	r.answered(end.job, end.decision)
}

// freed is when a job needs its worker no longer.
func (f *fleet) freed(j *job) {
	w := j.worker
	j.worker = nil
	if f.workers.Count > 0 {
		f.rest(w)
	}
}
