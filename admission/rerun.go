package admission

// rerun is a Schedule that takes effect when the entry's current claim ends.
type rerun struct {
	spec EntrySpec
	due  Wall
}

// pendingRerun returns the entry's rerun, or nil. Only a claimed entry has one.
func (e *entryRow) pendingRerun() *rerun {
	if e.past == nil {
		return nil
	}
	return e.past.rerun
}

// setRerun replaces the entry's rerun. The row must be writable.
func (e *entryRow) setRerun(spec EntrySpec, due Wall) {
	var next past
	if e.past != nil {
		next = *e.past
	}
	next.rerun = &rerun{spec, due}
	e.past = &next
}

// startRerun replaces an entry whose claim has ended with its rerun. The rerun was already
// accepted, so it stays in the old lane if the policy would now reject it.
func (s *State) startRerun(old *entryRow, r *rerun) {
	d := old.demand()
	if lane, err := d.tenant.laneFor(r.spec.Category); err == nil {
		d = d.tenant.demandOn(lane.trackOf(r.spec.Category))
	}
	due := r.due
	if old.due > s.w { // THROTTLED delayed the entry
		due = max(due, old.due)
	}
	s.removeEntry(old)
	s.queueEntry(d, &r.spec, due, nil)
}
