package admission

// RunNow makes queued jobs due at once: the one with Key, or else those that match the filters of a
// CancelEntries, a bounded number at a time. A job keeps its attempts and its deadline, and a recurring one its
// schedule. Dead jobs are left alone, and so are running ones, unless their release then names a next run. Its result is
// a *RunNowResult.
type RunNow struct {
	Pool                               string
	Tenant, Category, Group, KeyPrefix string
	From                               CancelCursor
	// Key, with Tenant, replaces the other filters.
	Key string
}

func (*RunNow) isOp() {}

// RunNowResult is the result of RunNow.
type RunNowResult struct {
	// Advanced counts the jobs that were not due before.
	Advanced int64
	// Running means that the job with Key is claimed.
	Running bool
	// Next is the cursor for the next call, or zero when the scan is complete.
	Next CancelCursor
	Err  *Error
}

func (op *RunNow) filter() *CancelEntries {
	return &CancelEntries{op.Pool, op.Tenant, op.Category, op.Group, op.KeyPrefix, op.From}
}

func (s *State) runNow(op *RunNow) *RunNowResult {
	p := s.pools.open(op.Pool)
	if p == nil {
		return &RunNowResult{Err: s.moves.notServed(op.Pool)}
	}
	if op.Key != "" {
		return s.runKeyNow(p, op.Tenant, op.Key)
	}
	var found, running []*dueJob
	next := s.scanMatching(p, op.filter(), func(v *jobView) bool {
		if v.waitsAt(s.w) {
			found = append(found, v.job())
		} else if v.row != nil && s.due.canHurry(v.row) {
			running = append(running, v.row)
		}
		return len(found)+len(running) < MaxCancel
	})
	for _, e := range running {
		s.due.hurry(e)
	}
	for _, e := range found {
		s.due.makeDue(e)
	}
	return &RunNowResult{Advanced: int64(len(found)), Next: next}
}

func (s *State) runKeyNow(p *pool, tenant, key string) *RunNowResult {
	e := s.due.job(p.tenant(tenant), key)
	switch {
	case e == nil:
		err := jobNotFound(p.name, tenant, key)
		if s.featureLevel.has(unhashedMessages) {
			err.Message = s.jobGone(s.w, p.name, tenant, key).Message // its Meta would change the digest
		}
		return &RunNowResult{Err: err}
	case e.state == jobDead:
		err := jobNotFound(p.name, tenant, key)
		err.Message = "the job is a dead letter; redrive it, or schedule it again"
		return &RunNowResult{Err: err}
	case e.waitsAt(s.w):
		s.due.makeDue(e)
		return &RunNowResult{Advanced: 1}
	case s.due.canHurry(e):
		s.due.hurry(e)
	}
	return &RunNowResult{Running: e.state == jobClaimed}
}

// CheckRunNow is a dry run of a RunNow without a key, at wall time w. It also returns a few of the jobs. MaxCancel does
// not apply, so a full scan takes fewer calls.
func (s *State) CheckRunNow(w Wall, op *RunNow) (res RunNowResult, examples []ListedJob) {
	p := s.pools.open(op.Pool)
	if p == nil {
		return RunNowResult{Err: s.moves.notServed(op.Pool)}, nil
	}
	next := s.scanMatching(p, op.filter(), func(v *jobView) bool {
		if !v.waitsAt(w) {
			return true
		}
		res.Advanced++
		if len(examples) < cancelExamples {
			examples = append(examples, s.listed(v.job()))
		}
		return true
	})
	res.Next = next
	return res, examples
}

func (e *dueJob) waitsAt(w Wall) bool { return e.state == jobQueued && e.due > w }

// makeDue moves a queued job's due time to the present. For a job with fixed intervals, this is an extra occurrence.
func (x *dueIndex) makeDue(e *dueJob) {
	x.dequeue(e)
	x.fair.markDirty(e.flow())
	e = x.writeJob(e)
	if r := e.recur; r != nil && r.every > 0 && r.behind == 0 && e.firstDue() > x.w {
		next := *r
		next.behind, next.resume = 1, e.firstDue()
		e.recur = &next
	}
	deadline := e.deadline()
	e.wake(runIn(x.w, 0))
	e.first = min(e.first, x.w)
	if e.deadline() != deadline { // deadline_in counts from the due time
		next := *e.extra
		next.terms.deadlineAt = deadline
		e.extra = &next
	}
	x.queueAgain(e, x.w)
}
