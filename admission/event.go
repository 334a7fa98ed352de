package admission

import (
	"strconv"
	"time"

	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/logtime"
)

// The types of the events that admit itself records.
const (
	EventEntryDead       = "admit.entry.dead"
	EventPermitExpired   = "admit.permit.expired"
	EventProviderPaused  = eventlog.ProviderPaused
	EventProviderResumed = eventlog.ProviderResumed
	EventLaneYielding    = "admit.lane.yielding"
	EventLaneResumed     = "admit.lane.resumed"
	EventPolicyChanged   = "admit.policy.changed"
)

// trimLimit bounds the events that one log entry drops for their age or for a lowered max_count.
const trimLimit = 2000

// The contents of a stream.
type (
	// Event is one item of a pool's stream. It never changes, so readers may keep it.
	Event = eventlog.Event
	// EventSpec is the content of an event. ID is empty for admit's own, and Tenant for an
	// event of the whole pool.
	EventSpec = eventlog.EventSpec
	// Consumer is a named position in a stream. Offset is the last one that it has processed.
	Consumer = eventlog.Consumer
)

// emit records one of admit's own events, if the pool keeps events.
func (s *State) emit(p *pool, eventType, tenant, key string) {
	if p.events.Enabled() {
		p.events.Append(EventSpec{Type: eventType, Tenant: tenant, Key: key}, s.t, s.w)
	}
}

// ageStreams reports the pauses that have run out and drops old events. It runs before
// the entry's operations, which may pause a bucket again or publish a dropped ID.
func (s *State) ageStreams() {
	trims, resumes := trimLimit, resumeLimit
	for _, p := range s.pools.list {
		if p.events.Enabled() {
			trims = p.events.Trim(s.t, trims)
			resumes = p.events.EndPauses(s.t, s.w, resumes)
		}
	}
}

// streamDeadline returns when the pool's stream needs a log entry even without traffic.
func (s *State) streamDeadline(p *pool) Instant {
	if !p.events.Enabled() {
		return logtime.Never
	}
	at := p.events.TrimAt()
	if at <= s.t || p.yieldStale(s.t, s.w) {
		return s.t
	}
	if at != logtime.Never { // whole seconds, so that old events do not cost a log entry each
		at = at.Add(time.Second - 1)
		at -= at % Instant(time.Second)
	}
	return min(at, p.events.NextPauseEnd())
}

// emitExpired reports a permit, or one entry of a batch. A sidecar's share is left out:
// it cannot be renewed, so its expiry is no fault.
func (s *State) emitExpired(ref permitRef) {
	t := ref.permit.flow.tenant
	if !t.pool.events.Enabled() || ref.permit.shareAsked > 0 {
		return
	}
	key := ref.entry()
	if key == "" {
		key = strconv.FormatInt(ref.permit.fence, 10)
	}
	s.emit(t.pool, EventPermitExpired, t.id, key)
}
