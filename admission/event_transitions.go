package admission

import (
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// The start and end events of a pause or a yield alternate. What is under way when events
// are enabled is reported as starting then, and what a policy removes as ending.

// resumeLimit bounds the pauses whose end one log entry reports; the next goes on.
const resumeLimit = 1000

// notePause reports a change of a bucket's pause, if there was one. tenant counts only for a TENANT bucket.
func (s *State) notePause(p *pool, tenant string, b *limit.Bucket) {
	if b.Scope() != ScopeTenant {
		tenant = ""
	}
	if p.events.Enabled() {
		p.events.SetPause(eventlog.Pause{Tenant: tenant, Bucket: b.Name(), Until: b.PausedUntil()}, s.t, s.w)
	}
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
	hadEvents, reported := p.events.Enabled(), p.reportedYields()
	s.configurePool(p)
	if !p.events.Enabled() {
		return
	}
	if previous != nil {
		was, is := policy.FindPool(previous, p.name), policy.FindPool(&s.policy, p.name)
		if (was == nil) != (is == nil) || was != nil && !policy.PoolsEqual(*was, *is) {
			s.emit(p, EventPolicyChanged, "", strconv.FormatInt(s.revision, 10))
		}
	}
	yielding := p.reportedYields()
	for _, name := range reported {
		if !slices.Contains(yielding, name) {
			s.emit(p, EventLaneResumed, "", name)
		}
	}
	for _, pause := range p.events.Pauses() {
		if pause.Tenant == "" && !p.buckets.Has(ScopePool, pause.Bucket) || pause.Tenant != "" && !p.buckets.Has(ScopeTenant, pause.Bucket) {
			pause.Until = 0
			p.events.SetPause(pause, s.t, s.w)
		}
	}
	if !hadEvents {
		s.reportInFlight(p)
	}
}

func (p *pool) reportedYields() (lanes []string) {
	for _, l := range p.lanes {
		if l.yielding && p.events.Enabled() {
			lanes = append(lanes, l.name)
		}
	}
	return lanes
}

func (s *State) reportInFlight(p *pool) {
	for _, name := range p.reportedYields() {
		s.emit(p, EventLaneYielding, "", name)
	}
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		s.notePause(p, "", &b)
	}
	collection.Scan(p.named, func(t *tenant) bool {
		for b := range t.buckets(s.t).All(limit.TenantScope) {
			s.notePause(p, t.id, &b)
		}
		return true
	})
}
