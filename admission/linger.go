package admission

// In a lane whose batches linger, a tenant's entries are no demand until there are
// enough of them for a whole batch, or the oldest has been due for that long. They
// have no seat until then, and a place in pool.lingering instead.

// lingerEnd is a demand's place in pool.lingering.
type lingerEnd struct {
	at   Wall
	flow *flow
}

func lingerEndLess(a, b lingerEnd) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return flowLess(a.flow, b.flow)
}

// lingers says whether the demand's entries wait for more of them.
func (f *flow) lingers() bool { return f.row.lingers != 0 }

// relinger decides anew until when the demand's entries wait for more of them.
func (s *scheduler) relinger(f *flow) {
	until := Wall(0)
	if rules := f.lane.batch; rules.Linger > 0 && f.due < rules.Size && !f.ring.empty() {
		oldest, _ := f.oldestDue()
		if at := oldest.Add(rules.Linger); at > s.w {
			until = at
		}
	}
	s.setLinger(f, until)
}

// setLinger keeps pool.lingering true; 0 takes the demand out.
func (s *scheduler) setLinger(f *flow, until Wall) {
	if until == f.row.lingers {
		return
	}
	row := s.writeFlow(f)
	lingering := f.tenant.pool.lingering
	if row.lingers != 0 {
		lingering.Delete(lingerEnd{row.lingers, f})
	}
	if row.lingers = until; until != 0 {
		lingering.Set(lingerEnd{until, f})
	}
}

// endLingering marks the demands that have waited long enough for more.
func (s *scheduler) endLingering(p *pool) {
	for range wakeLimit {
		next, ok := p.lingering.Min()
		if !ok || next.at > s.w {
			return
		}
		s.relinger(next.flow)
		s.markDirty(next.flow)
	}
}
