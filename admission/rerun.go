package admission

// rerun is a Schedule that takes effect when the entry's current claim ends.
type rerun struct {
	spec EntrySpec
	due  Wall
}

// pendingRerun returns the entry's rerun, or nil. Only a claimed entry has one.
func (e *dueEntry) pendingRerun() *rerun {
	if e.extra == nil {
		return nil
	}
	return e.extra.rerun
}

// setRerun replaces the entry's rerun. The row must be writable.
func (e *dueEntry) setRerun(spec EntrySpec, due Wall) {
	var next entryExtra
	if e.extra != nil {
		next = *e.extra
	}
	next.rerun = &rerun{spec, due}
	e.extra = &next
}

// startRerun replaces an entry whose claim has ended with its rerun. The rerun was already
// accepted, so it stays in the old lane if the policy would now reject it.
func (s *State) startRerun(old *dueEntry, r *rerun) {
	f := old.flow()
	if lane, err := f.tenant.laneFor(r.spec.Category); err == nil {
		f = f.tenant.flowOn(lane.trackOf(r.spec.Category))
	}
	due := r.due
	if old.due > s.w { // THROTTLED delayed the entry
		due = max(due, old.due)
	}
	s.removeEntry(old)
	s.queueEntry(f, &r.spec, due, nil)
}
