package admission

import (
	"strconv"
	"time"
)

// The types of the events that admit itself records.
const (
	EventEntryDead       = "admit.entry.dead"
	EventPermitExpired   = "admit.permit.expired"
	EventProviderPaused  = "admit.provider.paused"
	EventProviderResumed = "admit.provider.resumed"
	EventLaneYielding    = "admit.lane.yielding"
	EventLaneResumed     = "admit.lane.resumed"
	EventPolicyChanged   = "admit.policy.changed"
)

const (
	maxEventCount     = 1_000_000
	defaultEventCount = 100_000
	defaultEventAge   = 7 * 24 * time.Hour
	// trimLimit bounds the events that one log entry drops for their age or for a lowered
	// max_count; the next goes on.
	trimLimit = 2000
)

// EventsPolicy bounds a pool's event stream. Zero limits mean the defaults.
type EventsPolicy struct {
	Enabled  bool
	MaxCount int64
	// MaxAge is in cluster time.
	MaxAge time.Duration
}

// WithDefaults returns the limits in force.
func (p EventsPolicy) WithDefaults() EventsPolicy {
	return EventsPolicy{p.Enabled, firstOf(p.MaxCount, defaultEventCount), firstOf(p.MaxAge, defaultEventAge)}
}

// Event is one item of a pool's stream. It never changes, so readers may keep it.
type Event struct {
	Offset uint64
	// Time is shown to users; At is the cluster time that its age counts from.
	Time Wall
	At   Instant
	EventSpec
}

// EventSpec is the content of an event. ID is empty for admit's own, and Tenant for an
// event of the whole pool.
type EventSpec struct {
	ID, Type, Tenant, Key string
}

func eventLess(a, b *Event) bool { return a.Offset < b.Offset }

type eventID struct{ tenant, id string }

// stream is a pool's events. It exists from the first policy that enables them until the
// pool is removed, so that offsets are not reused while consumers remember them.
type stream struct {
	EventsPolicy
	next      uint64
	events    ordered[*Event]
	published table[eventID, *Event]
	consumers ordered[Consumer]
	// pauses are the reported pauses whose end is still to be reported; pauseEnds indexes
	// them by time.
	pauses, pauseEnds ordered[openPause]
}

func newStream() *stream {
	st := &stream{next: 1, consumers: newTree(consumerLess)}
	st.clear()
	return st
}

func (st *stream) clear() {
	st.events, st.published = newTree(eventLess), table[eventID, *Event]{}
	st.pauses, st.pauseEnds = newTree(pauseLess), newTree(pauseEndLess)
}

// first returns the oldest retained offset, or next if there is none.
func (st *stream) first() uint64 { return st.next - uint64(st.events.Len()) }

func (p *pool) hasEvents() bool { return p.stream != nil && p.stream.Enabled }

func (p *pool) configureStream(cfg EventsPolicy) {
	switch {
	case p.stream == nil && !cfg.Enabled:
		return
	case p.stream == nil:
		p.stream = newStream()
	case !cfg.Enabled:
		p.stream.clear()
	}
	p.stream.EventsPolicy = cfg.WithDefaults()
}

// emit records one of admit's own events, if the pool keeps events.
func (s *State) emit(p *pool, eventType, tenant, key string) {
	if p.hasEvents() {
		s.appendEvent(p.stream, EventSpec{Type: eventType, Tenant: tenant, Key: key})
	}
}

func (s *State) appendEvent(st *stream, spec EventSpec) *Event {
	if int64(st.events.Len()) >= st.MaxCount {
		st.dropOldest()
	}
	e := &Event{Offset: st.next, Time: s.w, At: s.t, EventSpec: spec}
	st.add(e)
	return e
}

func (st *stream) add(e *Event) {
	st.next = e.Offset + 1
	st.events.Load(e)
	if e.ID != "" {
		st.published.set(eventID{e.Tenant, e.ID}, e)
	}
}

func (st *stream) dropOldest() {
	if e, _ := st.events.PopMin(); e.ID != "" {
		st.published.drop(eventID{e.Tenant, e.ID})
	}
}

// ageStreams reports the pauses that have run out and drops old events. It runs before
// the entry's operations, which may pause a bucket again or publish a dropped ID.
func (s *State) ageStreams() {
	trims, resumes := trimLimit, resumeLimit
	for _, p := range s.pools.list {
		if !p.hasEvents() {
			continue
		}
		for ; trims > 0 && p.stream.trimAt() <= s.t; trims-- {
			p.stream.dropOldest()
		}
		resumes = s.endPauses(p, resumes)
	}
}

// trimAt returns when the oldest event is to be dropped.
func (st *stream) trimAt() Instant {
	oldest, ok := st.events.Min()
	switch {
	case !ok:
		return never
	case int64(st.events.Len()) > st.MaxCount:
		return oldest.At
	}
	return oldest.At.Add(st.MaxAge)
}

// streamDeadline returns when the pool's stream needs a log entry even without traffic.
func (s *State) streamDeadline(p *pool) Instant {
	if !p.hasEvents() {
		return never
	}
	at := p.stream.trimAt()
	if at <= s.t || p.yieldStale(s.t, s.w) {
		return s.t
	}
	if at != never { // whole seconds, so that old events do not cost a log entry each
		at = at.Add(time.Second - 1)
		at -= at % Instant(time.Second)
	}
	if first, ok := p.stream.pauseEnds.Min(); ok {
		at = min(at, first.until)
	}
	return at
}

// emitExpired reports a permit, or one entry of a batch. A sidecar's share is left out:
// it cannot be renewed, so its expiry is no fault.
func (s *State) emitExpired(h holding) {
	t := h.permit.demand.tenant
	if !t.pool.hasEvents() || h.permit.wanted > 0 {
		return
	}
	key := h.entry()
	if key == "" {
		key = strconv.FormatInt(h.permit.fence, 10)
	}
	s.emit(t.pool, EventPermitExpired, t.id, key)
}
