package admission

import (
	"slices"
	"strconv"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file records admit's own events in a pool's stream. event_stream.go has the stream's API.

// The types of the events that admit itself records.
const (
	EventEntryDead       = "admit.entry.dead"
	EventPermitExpired   = "admit.permit.expired"
	EventProviderPaused  = eventlog.ProviderPaused
	EventProviderResumed = eventlog.ProviderResumed
	EventLaneYielding    = "admit.lane.yielding"
	EventLaneResumed     = "admit.lane.resumed"
	EventPolicyChanged   = "admit.policy.changed"
	EventLimitChanged    = "admit.limit.changed"
	EventKeyPaused       = "admit.key.paused"
	EventKeyResumed      = "admit.key.resumed"
	EventBudgetWarning   = "admit.budget.warning"
	EventBudgetSpent     = "admit.budget.spent"
	// Events for a key's budget have their own prefix, so that a consumer of admit.budget.* does not mistake
	// them for the tenant's.
	EventKeyBudgetWarning = "admit.key_budget.warning"
	EventKeyBudgetSpent   = "admit.key_budget.spent"
)

// trimLimit bounds the events that one log entry drops for their age or for a lowered max_count.
const trimLimit = 2000

// emit records one of admit's own events, if the pool keeps events.
func (s *State) emit(p *pool, eventType, tenant, key string) {
	if p.events.Enabled() {
		p.events.Append(EventSpec{Type: eventType, Tenant: tenant, Key: key}, s.t, s.w)
	}
}

// emitFailure is emit for an event about a tenant's failed attempt.
func (s *State) emitFailure(t *tenant, eventType, key, worker, code string) {
	if !s.featureLevel.has(eventsNameWorkers) {
		worker = ""
	}
	if t.pool.events.Enabled() {
		t.pool.events.AppendFailure(EventSpec{Type: eventType, Tenant: t.id, Key: key}, worker, code, s.t, s.w)
	}
}

// ageStreams reports expired pauses and drops old events. It runs before the log entry's operations, which may
// pause a bucket again or reuse the ID of a dropped event.
func (s *State) ageStreams() {
	trims, resumes := trimLimit, resumeLimit
	for _, p := range s.pools.list {
		if p.events.Enabled() {
			trims = p.events.Trim(s.t, trims)
			resumes = p.events.EndPauses(s.t, s.w, resumes)
		}
	}
}

// streamDeadline returns when a log entry is needed, even without traffic, to trim the pool's event stream or
// to report a change in a pause or yield.
func (s *State) streamDeadline(p *pool) Instant {
	if !p.events.Enabled() {
		return logtime.Never
	}
	at := p.events.TrimAt()
	if at <= s.t || p.yieldStale(s.t, s.w) {
		return s.t
	}
	if at != logtime.Never { // round up to a second, so that one log entry drops many events
		at = at.Add(time.Second - 1)
		at -= at % Instant(time.Second)
	}
	return min(at, p.events.NextPauseEnd())
}

// emitExpired reports the expiry of a permit, or of one part of a batch. It skips token leases: they cannot
// be renewed, so their expiry is normal.
func (s *State) emitExpired(ref permitRef, code string) {
	t := ref.permit.flow.tenant
	if !t.pool.events.Enabled() || ref.permit.shareAsked > 0 {
		return
	}
	key := ref.job()
	if key == "" {
		key = strconv.FormatInt(ref.permit.fence, 10)
	}
	s.emitFailure(t, EventPermitExpired, key, ref.permit.worker, code)
}

// While events stay enabled, the start and end events of a POOL or TENANT bucket's pause alternate, as do those of
// a lane's yield (see fair_yield.go). Such a pause or yield gets a start event if it is in effect when events are
// enabled, and an end event if a policy change removes it.

// resumeLimit bounds the pause ends that one log entry reports. The rest carries over.
const resumeLimit = 1000

// notePause emits an event if a bucket's pause has started or ended. tenant is used only for a TENANT bucket.
func (s *State) notePause(p *pool, tenant string, b *limit.Bucket) {
	if b.Scope() != ScopeTenant {
		tenant = ""
	}
	if p.events.Enabled() {
		p.events.SetPause(eventlog.Pause{Tenant: tenant, Bucket: b.Name(), Until: b.PausedUntil()}, s.t, s.w)
	}
}

func (s *State) notePoolPauses(p *pool) {
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		s.notePause(p, "", &b)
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

// emitReconfigured emits the events that follow from reconfigurePool. hadEvents and reported are whether the pool had
// events before it, and the lanes that they had reported as yielding.
func (s *State) emitReconfigured(p *pool, previous *Policy, hadEvents bool, reported []string) {
	if !p.events.Enabled() {
		return
	}
	if previous != nil {
		was, is := policy.FindPool(previous, p.name), policy.FindPool(&s.policy, p.name)
		if (was == nil) != (is == nil) || (was != nil && !policy.PoolsEqual(*was, *is)) {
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
		if (pause.Tenant == "" && !p.buckets.Has(ScopePool, pause.Bucket)) || (pause.Tenant != "" && !p.buckets.Has(ScopeTenant, pause.Bucket)) {
			pause.Until = 0
			p.events.SetPause(pause, s.t, s.w)
		}
	}
	if !hadEvents {
		s.reportInFlight(p)
	} else if s.featureLevel.has(pauseByLane) { // a removed lane's pause has ended
		s.notePoolPauses(p)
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
	s.notePoolPauses(p)
	if s.featureLevel.has(editInSteps) { // the rollout reports the tenants' pauses
		return
	}
	collection.Scan(p.named, func(t *tenant) bool {
		for b := range t.buckets(s.t).All(limit.TenantScope) {
			s.notePause(p, t.id, &b)
		}
		return true
	})
}
