package admission

// CancelEntries removes the jobs, in any state, that match every filter that is set, a bounded number at
// a time. Its result is a *CancelResult.
type CancelEntries struct {
	Pool                               string
	Tenant, Category, Group, KeyPrefix string
	From                               CancelCursor
}

func (*CancelEntries) isOp() {}

// CancelCursor is the next job to examine. The zero value is the start.
//
// In a pool with ordered jobs, cancelling takes two passes. The first skips the earliest job (the head) of each
// sequence of ordered jobs, and the second (Heads) removes what is left. Removing a head first would unblock its
// successor, which a worker could claim before the next call cancels it.
type CancelCursor struct {
	Heads      bool
	Tenant     uint64
	Key        string
	Occurrence uint64
}

// CancelResult is the result of CancelEntries.
type CancelResult struct {
	// Claimed is how many of the cancelled jobs were claimed by a worker.
	Cancelled, Claimed int64
	// Next is the cursor for the next call, or zero when the scan is complete.
	Next CancelCursor
	Err  *Error
}

const (
	// MaxCancel is the most jobs that one CancelEntries removes.
	MaxCancel = 250
	// cancelScanLimit bounds the jobs that one call examines. Skipping a tenant counts as cancelSeekCost jobs.
	cancelScanLimit = 10_000
	cancelSeekCost  = 10
	cancelExamples  = 10
)

func (s *State) cancelJobs(op *CancelEntries) *CancelResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &CancelResult{Err: s.moves.notServed(op.Pool)}
	}
	var found []jobName
	res := &CancelResult{}
	res.Next = s.scanMatching(p, op, func(v *jobView) bool {
		if e := v.job(); op.From.Heads || !e.hasPlaceInOrder() || e.hasPredecessor() {
			found = append(found, e.storedAs())
		}
		return len(found) < MaxCancel
	})
	if res.Next == (CancelCursor{}) && !op.From.Heads && p.ordered.Len() > 0 {
		res.Next.Heads = true
	}
	for _, at := range found {
		e := s.due.jobs.job(s.due.jobs.seek(&s.due.jobs.last, at)) // removing an ordered predecessor may have changed it
		res.Cancelled++
		if s.cancelMatching(op, e) {
			res.Claimed++
		}
	}
	return res
}

// cancelMatching cancels a job, its pending rerun or both: they can differ in category and group. It reports whether it
// cancelled a claim.
func (s *State) cancelMatching(op *CancelEntries, e *dueJob) (claimed bool) {
	if !op.selects(e.category, e.queue.group) {
		s.due.writeJob(e).dropRerun()
		return false
	}
	s.recordCancelled(e)
	r := e.pendingRerun()
	if r == nil || op.selects(r.spec.Category, r.spec.Group) || !s.featureLevel.has(cancelIsFinal) {
		return s.withdraw(e)
	}
	s.stopJob(e)
	s.startRerun(e, r, true, nil) // as after a success, it does not stand in for the cancelled run
	return true
}

// CheckCancel is a dry run of CancelEntries that also returns a few of the matching jobs. MaxCancel does not
// apply, so a full scan takes fewer calls.
func (s *State) CheckCancel(op *CancelEntries) (res CancelResult, examples []ListedJob) {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return CancelResult{Err: s.moves.notServed(op.Pool)}, nil
	}
	next := s.scanMatching(p, op, func(v *jobView) bool {
		res.Cancelled++
		if v.state == jobClaimed && op.selects(v.category, v.queue.group) {
			res.Claimed++
		}
		if len(examples) < cancelExamples {
			examples = append(examples, s.listed(v.job()))
		}
		return true
	})
	res.Next = next
	return res, examples
}

// scanMatching visits the matching jobs from the cursor on, until visit returns false or cancelScanLimit is
// reached. It returns the cursor to continue from, or zero at the end.
func (s *State) scanMatching(p *pool, op *CancelEntries, visit func(*jobView) bool) (next CancelCursor) {
	from, last := jobName{tenant: op.From.Tenant, key: op.From.Key, occurrence: op.From.Occurrence}, ^uint64(0)
	if op.Tenant != "" {
		last = p.tenant(op.Tenant).num // 0 if it is unknown
		if from.tenant < last {
			from = jobName{tenant: last}
		}
	}
	for budget, seek := cancelScanLimit, true; seek; budget -= cancelSeekCost {
		seek = false
		for v := range s.due.jobs.from(from) {
			switch ours := v.tenant.pool == p; {
			case v.tenant.num > last:
			case budget <= 0:
				next = CancelCursor{op.From.Heads, v.tenant.num, string(v.key), v.occurrence}
			case ours && v.keyBefore(op.KeyPrefix):
				from, seek = jobName{tenant: v.tenant.num, key: op.KeyPrefix}, true
			case !ours || !v.keyBegins(op.KeyPrefix):
				from, seek = jobName{tenant: v.tenant.num + 1}, true
			default:
				budget--
				if op.matches(v) && !visit(v) {
					budget = 0
				}
				continue
			}
			break
		}
	}
	return next
}

func (op *CancelEntries) matches(v *jobView) bool {
	final := v.tenant.pool.featureLevel.has(cancelIsFinal)
	if r := v.pendingRerun(); final && r != nil && op.selects(r.spec.Category, r.spec.Group) {
		return true
	}
	return (final || v.state != jobDead) && op.selects(v.category, v.queue.group)
}

func (op *CancelEntries) selects(category, group string) bool {
	return (op.Category == "" || op.Category == category) && (op.Group == "" || op.Group == group)
}
