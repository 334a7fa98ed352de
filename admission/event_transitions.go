package admission

import (
	"cmp"
	"slices"
	"strconv"
)

// The start and end events of a pause or a yield alternate. What is under way when events
// are enabled is reported as starting then, and what a policy removes as ending.

// resumeLimit bounds the pauses whose end one log entry reports; the next goes on.
const resumeLimit = 1000

// openPause is a bucket's pause that was reported. tenant is empty for a POOL bucket, and
// until is never for an operator's pause.
type openPause struct {
	tenant, bucket string
	until          Instant
}

func pauseLess(a, b openPause) bool {
	return cmp.Or(cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.bucket, b.bucket)) < 0
}

func pauseEndLess(a, b openPause) bool {
	if a.until != b.until {
		return a.until < b.until
	}
	return pauseLess(a, b)
}

// notePause reports a change of the bucket's pause, if there was one.
func (s *State) notePause(p *pool, tenant, bucket string, b *bucketState) {
	if !p.hasEvents() {
		return
	}
	pause := openPause{tenant, bucket, b.pausedUntil}
	if b.pausedByHand {
		pause.until = never
	}
	old, open := p.stream.pauses.Get(pause)
	if open && (old.until <= s.t || pause.until <= s.t) {
		s.closePause(p, old)
		open = false
	}
	switch {
	case pause.until <= s.t:
		return
	case open:
		p.stream.pauseEnds.Delete(old)
	default:
		s.emit(p, EventProviderPaused, tenant, bucket)
	}
	p.stream.addPause(pause)
}

func (st *stream) addPause(pause openPause) {
	st.pauses.Set(pause)
	st.pauseEnds.Set(pause)
}

func (s *State) closePause(p *pool, pause openPause) {
	p.stream.pauses.Delete(pause)
	p.stream.pauseEnds.Delete(pause)
	s.emit(p, EventProviderResumed, pause.tenant, pause.bucket)
}

// endPauses reports the pauses that have run out, and returns what is left of the budget.
func (s *State) endPauses(p *pool, budget int) int {
	for ; budget > 0; budget-- {
		first, ok := p.stream.pauseEnds.Min()
		if !ok || first.until > s.t {
			break
		}
		s.closePause(p, first)
	}
	return budget
}

func (s *State) setYielding(l *lane, yielding bool) {
	switch {
	case yielding == l.yielding:
	case yielding:
		s.emit(l.pool, EventLaneYielding, "", l.name)
	default:
		s.emit(l.pool, EventLaneResumed, "", l.name)
	}
	l.yielding = yielding
}

// reconfigurePool is configurePool with the events that follow from it. previous is the
// policy that was just replaced, or nil if only a drain has ended.
func (s *State) reconfigurePool(p *pool, previous *Policy) {
	hadEvents, reported := p.hasEvents(), p.reportedYields()
	s.configurePool(p)
	if !p.hasEvents() {
		return
	}
	if previous != nil {
		was, is := previous.pool(p.name), s.policy.pool(p.name)
		if (was == nil) != (is == nil) || was != nil && !was.equal(*is) {
			s.emit(p, EventPolicyChanged, "", strconv.FormatInt(s.revision, 10))
		}
	}
	yielding := p.reportedYields()
	for _, name := range reported {
		if !slices.Contains(yielding, name) {
			s.emit(p, EventLaneResumed, "", name)
		}
	}
	for _, pause := range p.stream.pauses.Items() {
		if pause.tenant == "" && p.bucket(pause.bucket) == nil || pause.tenant != "" && specNamed(p.fairUse, pause.bucket) == nil {
			s.closePause(p, pause)
		}
	}
	if !hadEvents {
		s.reportUnderWay(p)
	}
}

func (p *pool) reportedYields() (lanes []string) {
	for _, l := range p.lanes {
		if l.yielding && p.hasEvents() {
			lanes = append(lanes, l.name)
		}
	}
	return lanes
}

func (s *State) reportUnderWay(p *pool) {
	for _, name := range p.reportedYields() {
		s.emit(p, EventLaneYielding, "", name)
	}
	for i := range p.buckets {
		s.notePause(p, "", p.buckets[i].name, &p.buckets[i].bucketState)
	}
	scan(p.named, func(t *tenant) bool {
		for i, spec := range t.share.buckets {
			s.notePause(p, t.id, spec.name, &t.row.buckets[i])
		}
		return true
	})
}
