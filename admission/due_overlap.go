package admission

// This file keeps two runs of one key from overlapping. Besides its job, a key can have a cancelled claim whose worker
// has not stopped yet, and redriven occurrences of a recurring job. While any of them runs, the key's queued jobs are in
// a queue that is always parked (queueKeys.follows), and they return to their positions when that run ends.

// runKey is a key in dueIndex.cancelledRuns.
type runKey struct {
	tenant *tenant
	key    string
}

// countCancelledRun adds n to the live cancelled claims of a key.
func (x *dueIndex) countCancelledRun(t *tenant, key string, n int64) {
	t.otherRuns += n
	at := runKey{t, key}
	if left := x.cancelledRuns.Get(at) + n; left > 0 {
		x.cancelledRuns.Set(at, left)
	} else {
		x.cancelledRuns.Delete(at)
	}
}

// keyRuns reports whether a job with this key, which is not running itself, must wait for another run.
func (x *dueIndex) keyRuns(t *tenant, key string) bool {
	if t.otherRuns == 0 || !x.featureLevel.has(oneRunPerKey) {
		return false
	}
	for _, e := range x.occurrences(t, key) {
		if e.state == jobClaimed {
			return true
		}
	}
	return x.cancelledRuns.Get(runKey{t, key}) > 0
}

// runBegan parks the key's other jobs after one was claimed.
func (x *dueIndex) runBegan(t *tenant, key string) {
	if t.otherRuns > 0 {
		x.reviewRuns(t, key)
	}
}

// runEnded lets the key's other jobs run after a claim has ended and its outcome was applied.
func (x *dueIndex) runEnded(ref permitRef) {
	t := ref.permit.flow.tenant
	shared := t.otherRuns > 0 || ref.occurrence() != 0 // the outcome may have removed that occurrence
	if ref.cancelled() {
		x.countCancelledRun(t, ref.job(), -1)
	}
	if shared {
		x.reviewRuns(t, ref.job())
	}
}

// reviewRuns parks the key's queued jobs if it runs, and otherwise returns them to their queues.
func (x *dueIndex) reviewRuns(t *tenant, key string) {
	runs := x.keyRuns(t, key)
	for _, e := range x.occurrences(t, key) {
		if follows := runs || e.hasPredecessor(); e.state == jobQueued && e.queue.keys.follows != follows {
			to := e.queue.name()
			to.keys.follows = follows
			q := x.move(e, to)
			if follows && e.due <= x.w && x.canBeReady(q) { // or polls would be told that a job is coming due
				x.readyNow(q)
				x.countMore(q, moveCost)
			}
		}
	}
}

// canBeReady reports whether a queue has a retry, or a first job whose position has been reached. A due job is not enough: one
// that fails after the wall clock has stepped back is due before its position, and waits for the latter.
func (x *dueIndex) canBeReady(q *queue) bool {
	first, ok := x.firstQueued(q)
	return q.retries > 0 || ok && first.at.first <= x.w
}

// parkOverlappingRuns parks the jobs that the oneRunPerKey rule finds queued beside a run of their key.
func (s *State) parkOverlappingRuns() {
	for _, p := range s.permits.live.Items() {
		if p.row.job != "" {
			s.due.runBegan(p.row.flow.tenant, p.row.job)
		}
	}
	for _, part := range s.permits.parts.Items() {
		s.due.runBegan(s.permits.get(part.row.permit).flow.tenant, part.row.job)
	}
}
