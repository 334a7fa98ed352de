package admission

// A glance is an Acquire that would not wait, of which an earlier try is in line. It
// stands there for this one entry, and is told what came of it.
type probe struct {
	result *AcquireResult
	waiter *waiter
	// detached is until when the place was kept without anybody listening, or 0.
	detached Instant
}

// startProbe lets a waiter be served in this entry, though nobody may listen for it.
func (s *State) startProbe(w *waiter, r *AcquireResult) {
	s.probes = append(s.probes, probe{r, w, w.row.detached})
	if !w.attached() {
		s.waiters.attach(w, 0)
	}
}

// finishProbes answers them once everything is given out.
func (s *State) finishProbes() {
	if len(s.probes) == 0 {
		return
	}
	for _, p := range s.probes {
		if p.waiter.end == nil {
			p.result.Decision = s.refusalOf(p.waiter)
			continue
		}
		p.result.Decision = p.waiter.end.Decision
		p.result.Decision.Replayed = p.result.Decision.Shed == nil
	}
	for _, p := range s.probes {
		if p.detached != 0 && p.waiter.end == nil {
			s.waiters.setDeadline(p.waiter, p.waiter.row.until, p.detached)
			s.waiters.deactivate(p.waiter)
		}
	}
	clear(s.probes)
	s.probes = s.probes[:0]
	s.fair.requeueDirty()
}

// predictProbe replaces the place in line of an Acquire that would not wait by what it would
// be told at that moment: why it is refused, or nothing if it would be granted.
func (s *State) predictProbe(r *AcquireResult, op *Acquire, at Instant) {
	w := s.waiters.get(r.Decision.Waiter)
	if w == nil || op.MaxWait > 0 {
		return
	}
	r.Decision = Decision{}
	if c := s.checkLimits(w.flow, w.need(), at); len(c.blocking) > 0 {
		r.Decision.Shed = c.shed()
	}
}
