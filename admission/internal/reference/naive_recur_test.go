package reference

import (
	"time"

	"github.com/admitd/admit/admission"
)

// The most boundaries of a grid that are caught up.
const naiveCatchUp = 64

func (e *naiveEntry) recurs() bool { return !e.letter && (e.spec.Every > 0 || e.cadence != nil) }

// cadence finds a cadence by name; no name is none.
func (p *naivePool) cadence(name string) (c *admission.CadencePolicy, ok bool) {
	for i := range p.policy.Cadences {
		if p.policy.Cadences[i].Name == name {
			return &p.policy.Cadences[i], true
		}
	}
	return nil, name == ""
}

func noCadence(pool, cadence string) *admission.Error {
	return &admission.Error{
		Reason: admission.InvalidField, Field: "cadence",
		Meta: []string{"pool", pool, "cadence", cadence},
	}
}

// measure looks at a claimed boundary how far the grid is behind, unless it is
// catching up.
func (e *naiveEntry) measure(p *naivePool, w admission.Wall) {
	if e.letter || e.spec.Every == 0 || e.left > 0 {
		return
	}
	if e.spec.CatchUpLatest {
		for ; e.attempts == 0 && e.namedBy != admission.OutcomeSnoozed && e.first.Add(e.spec.Every) <= w; p.skipped++ {
			e.first = e.first.Add(e.spec.Every)
			e.due = max(e.due, e.first)
		}
		e.resume = e.dueAt().Add(e.spec.Every)
		return
	}
	for e.resume = e.dueAt(); e.resume <= w; e.resume = e.resume.Add(e.spec.Every) {
		if e.left == naiveCatchUp {
			p.skipped++
		} else {
			e.left++
		}
	}
	if e.left == 1 {
		e.left = 0 // nothing is caught up
	}
}

// recur lets an entry go on after the end of an occurrence, at a time.
func (n *naive) recur(e *naiveEntry, hit bool, from admission.Wall) {
	e.claim, e.waits, e.attempts, e.unstarted, e.throttled, e.history = nil, false, 0, 0, 0, nil
	n.seq++
	e.seq = n.seq
	switch {
	case e.cadence != nil:
		e.misses++
		if hit {
			e.misses = 0
		}
		e.due = from.Add(naiveDelay(e.cadence, e.misses))
	case e.left > 1:
		e.left--
		e.due = e.dueAt().Add(e.spec.Every)
	default:
		e.left = 0
		e.due = e.resume
	}
	e.first, e.again, e.namedBy, e.cameDue = e.due, true, 0, 0
}

// overtaken reports whether an occurrence that has had five of the default attempts gives way to the next one.
func (p *naivePool) overtaken(e *naiveEntry, retry admission.Wall) bool {
	if !e.recurs() || e.attempts < 5 || p.statedAttempts(e) != 0 {
		return false
	}
	next := *e
	new(naive).recur(&next, false, e.dueAt())
	return next.due <= retry
}

// followCadence spreads the entries that wait for longer than a shortened max over that max.
func (n *naive) followCadence(p *naivePool, e *naiveEntry) {
	now, _ := p.cadence(e.spec.Cadence)
	if now != nil && e.recurs() && e.queued() && e.again && e.namedBy == 0 && now.Max < e.cadence.Max && e.first > n.w.Add(now.Max) {
		p.followPolicy(e)
		e.due = n.w.Add(e.between(0, now.Max))
		e.first, e.waits = e.due, false
	}
}

// naiveDelay is base times factor for each miss in a row, at most max.
func naiveDelay(c *admission.CadencePolicy, misses int) time.Duration {
	delay := c.Base
	for range misses {
		if delay = min(delay*time.Duration(c.Factor), c.Max); delay == c.Max {
			break
		}
	}
	return delay
}

// sameTiming reports whether an entry recurs, with the first time and the interval of a spec.
func (e *naiveEntry) sameTiming(spec admission.JobSpec) bool {
	timing := func(s admission.JobSpec) admission.JobSpec {
		return admission.JobSpec{Relative: s.Relative, DueAt: s.DueAt, DueIn: s.DueIn, Every: s.Every, Cadence: s.Cadence}
	}
	return e.recurs() && sameSpec(timing(e.spec), timing(spec))
}

// changeFields gives a queued entry the fields of its rerun, which has the same timing.
func (n *naive) changeFields(p *naivePool, e *naiveEntry) {
	if e.rerun == nil || e.claim != nil {
		return
	}
	had, began := e.spec.DeadlineIn, e.extended.Add(-e.spec.DeadlineIn)
	e.spec, e.asked, e.rerun, e.extended = e.rerun.spec, e.rerun.asked, nil, 0
	if lane, err := p.laneOf(e.tenant, e.spec.Category); err == nil {
		e.lane = lane
	}
	if e.spec.CatchUpLatest && e.left > 1 {
		e.left = 0
	}
	switch {
	case e.namedBy != 0 && had > 0:
		e.extended = began.Add(e.spec.DeadlineIn)
	case e.namedBy == admission.OutcomeDone:
		e.extended = e.first.Add(e.spec.DeadlineIn)
	case e.namedBy == admission.OutcomeSnoozed:
		e.extended = e.dueAt().Add(e.spec.DeadlineIn)
	}
	n.seq++
	e.seq, e.waits = n.seq, e.due > e.first
	p.followPolicy(e)
}
