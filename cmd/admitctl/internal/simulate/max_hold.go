package simulate

import "time"

// drawWork returns for how long an attempt runs. Its worker stops it at the stream's or the pool's max_hold.
func (j *job) drawWork() time.Duration {
	s := j.source
	work := s.stream.Work.draw(s.work)
	if j.recorded != nil {
		work = max(j.recorded.Duration, 0)
	}
	for _, most := range []time.Duration{s.stream.MaxHold, s.lane.ledger.policy.MaxHold} {
		if most > 0 {
			work = min(work, most)
		}
	}
	return work
}

// reachedMaxHold is called when no renewal can extend the permit. Unless the job ends first, the permit expires.
func (h *hold) reachedMaxHold() {
	if h.ends >= h.expires {
		h.job.source.lane.ledger.awaitExpiry(h)
	}
}

// timedOut frees the worker of a permit that has expired at its max_hold. That counts as a failed attempt. The
// engine may retry a scheduled job, but a job that uses Acquire is given up, because simulated callers do not
// retry failures.
func (r *run) timedOut(h *hold) {
	j, direct := h.job, h.job.source.fleet
	if direct != nil {
		j.giveUp()
	} else {
		r.requeued(j)
	}
	r.events.Add(r.now, func() { // deferred, because the worker's poll may be in the current log entry
		if !h.held() {
			return
		}
		h.worker.give(h)
		if direct != nil {
			direct.freed(j)
		}
		r.wake()
	})
}
