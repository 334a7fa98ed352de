package admission

import (
	"fmt"
	"strconv"

	"github.com/admitd/admit/admission/internal/eventlog"
)

// This file has the operations and reads of a pool's event stream: publishing, reading and consumer
// offsets.

// Publish appends an application's events in order, skipping any whose tenant and ID match a retained event.
// Its result is a *PublishResult.
type Publish struct {
	Pool   string
	Events []EventSpec
}

// PublishResult is the result of Publish.
type PublishResult struct {
	// Events has one result for each event, unless Err is set.
	Events []PublishedEvent
	Err    *Error
}

// PublishedEvent is the result for one event. Offset is 0 with Err.
type PublishedEvent struct {
	Offset    uint64
	Duplicate bool
	Err       *Error
}

func (*Publish) isOp() {}

func (s *State) publish(op *Publish) *PublishResult {
	p := s.pools.open(op.Pool)
	log, err := s.streamOf(p, op.Pool)
	if err != nil {
		return &PublishResult{Err: err}
	}
	res := &PublishResult{Events: make([]PublishedEvent, len(op.Events))}
	refused := map[string]*Error{}
	for i, spec := range op.Events {
		res.Events[i].Err = p.beingDeleted(spec.Tenant)
		switch old := log.Published(spec.Tenant, spec.ID); {
		case res.Events[i].Err != nil:
		case old == nil:
			// The tenant's later events are refused too, even if they are smaller, so that a retry keeps their order.
			if refused[spec.Tenant] == nil {
				refused[spec.Tenant] = s.memory.noRoomFor(spec.Tenant, nil, eventTable, log.Growth(spec))
			}
			if err := refused[spec.Tenant]; err != nil {
				res.Events[i].Err = err
				s.memory.refused++
				continue
			}
			res.Events[i].Offset = log.Append(spec, s.t, s.w)
		case old.EventSpec == spec:
			res.Events[i] = PublishedEvent{Offset: old.Offset, Duplicate: true}
		default:
			res.Events[i].Err = &Error{Reason: RequestMismatch, Field: "id", Message: fmt.Sprintf(
				"%q was already published with another type or key; give each event its own id", spec.ID)}
		}
	}
	return res
}

// streamOf returns a pool's stream, or an error if p is nil or keeps no events.
func (s *State) streamOf(p *pool, name string) (*eventlog.Log, *Error) {
	switch {
	case p == nil:
		return nil, s.moves.notServed(name)
	case !p.events.Enabled():
		return nil, &Error{
			Reason: EventsDisabled, Meta: []string{"pool", name},
			Message: fmt.Sprintf("pool %q keeps no events; add `events: {}` to the pool in the policy", name),
		}
	}
	return &p.events, nil
}

// The limits on consumers. A consumer without a tenant counts only against MaxConsumers.
const (
	MaxConsumers          = 1000
	MaxConsumersPerTenant = 100
)

// CommitOffset creates a consumer or moves it forward. Its result is a *ConsumerResult.
type CommitOffset struct {
	Pool     string
	Consumer Consumer
}

// DeleteConsumer deletes a consumer. Its result is a *ConsumerResult.
type DeleteConsumer struct {
	Pool, Tenant, Name string
}

// ConsumerResult is the result of CommitOffset and DeleteConsumer.
type ConsumerResult struct {
	// Offset is the stored offset after a commit.
	Offset uint64
	// Deleted reports whether a DeleteConsumer found the consumer.
	Deleted bool
	Err     *Error
}

func (*CommitOffset) isOp()   {}
func (*DeleteConsumer) isOp() {}

func (s *State) commitOffset(op *CommitOffset) *ConsumerResult {
	log, err := s.streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	c := op.Consumer
	if err := s.pools.byName(op.Pool).beingDeleted(c.Tenant); err != nil {
		return &ConsumerResult{Err: err}
	}
	_, next := log.Range()
	switch _, known := log.Consumer(c.Tenant, c.Name); {
	case c.Offset >= next:
		return &ConsumerResult{Err: offsetAhead(op.Pool, c.Offset, next)}
	case known:
	case !log.ConsumerCounts().Accepts(c.Tenant, 1, s.pools.byName(op.Pool).cappedTableLimit(MaxConsumers)):
		return &ConsumerResult{Err: tooManyConsumers(op.Pool, "consumers", MaxConsumers)}
	case c.Tenant != "" && log.ConsumerCounts().Held(c.Tenant) >= MaxConsumersPerTenant:
		return &ConsumerResult{Err: tooManyConsumers(op.Pool, "consumers_per_tenant", MaxConsumersPerTenant)}
	}
	return &ConsumerResult{Offset: log.Commit(c)}
}

func tooManyConsumers(pool, limit string, capacity int) *Error {
	return &Error{
		Reason: LimitReached, Meta: []string{"pool", pool, "limit", limit, "capacity", strconv.Itoa(capacity)},
		Message: fmt.Sprintf("pool %q has reached its limit of %d %s; delete an unused consumer", pool, capacity, limit),
	}
}

func (s *State) deleteConsumer(op *DeleteConsumer) *ConsumerResult {
	log, err := s.streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	return &ConsumerResult{Deleted: log.DeleteConsumer(op.Tenant, op.Name)}
}

// StreamRange is the part of a pool's stream that is retained: First up to but excluding Next.
type StreamRange struct {
	// ID differs for a pool that was removed and added again, whose offsets restart.
	ID          uint32
	First, Next uint64
}

// EventRange returns the retained range of a pool's stream. It fails with PoolNotFound, PoolMoved
// or EventsDisabled, as do Events and Consumers.
func (s *State) EventRange(pool string) (StreamRange, *Error) {
	p := s.pools.byName(pool)
	log, err := s.streamOf(p, pool)
	if err != nil {
		return StreamRange{}, err
	}
	first, next := log.Range()
	return StreamRange{p.num, first, next}, nil
}

// Events returns the events at limit offsets, starting at from. A deleted tenant's are missing, so fewer events do not
// mean that the stream has ended. It fails with EventsExpired or OffsetAhead unless from is retained or is the next one.
func (s *State) Events(pool string, from uint64, limit int) ([]*Event, *Error) {
	r, err := s.EventRange(pool)
	switch {
	case err != nil:
		return nil, err
	case from < r.First:
		return nil, &Error{
			Reason:  EventsExpired,
			Message: fmt.Sprintf("events %d to %d of pool %q are no longer retained; continue from offset %d", from, r.First-1, pool, r.First),
			Meta:    []string{"pool", pool, "offset", strconv.FormatUint(from, 10), "first_offset", strconv.FormatUint(r.First, 10)},
		}
	case from > r.Next:
		return nil, offsetAhead(pool, from, r.Next)
	}
	return s.pools.byName(pool).events.Read(from, limit), nil
}

// Consumers returns a tenant's consumers, or all if tenant is empty, by tenant and name.
func (s *State) Consumers(pool, tenant string) ([]Consumer, *Error) {
	if _, err := s.EventRange(pool); err != nil {
		return nil, err
	}
	return s.pools.byName(pool).events.Consumers(tenant), nil
}

// ConsumerLag is how far a consumer is behind; see eventlog.Log.Lag.
type ConsumerLag struct {
	Consumer
	Events, RetentionPerMille int64
}

// ConsumerLags returns the lag of each of a pool's consumers, or nil if the pool keeps no events.
func (s *State) ConsumerLags(at Instant, pool string) (lags []ConsumerLag) {
	consumers, _ := s.Consumers(pool, "")
	for _, c := range consumers {
		events, used := s.pools.byName(pool).events.Lag(c, max(at, s.t))
		lags = append(lags, ConsumerLag{c, events, used})
	}
	return lags
}

// CommittedOffset returns a consumer's offset, or false if there is no such consumer or the pool keeps no events.
func (s *State) CommittedOffset(pool, tenant, name string) (uint64, bool) {
	p := s.pools.byName(pool)
	if p == nil || !p.events.Enabled() {
		return 0, false
	}
	c, ok := p.events.Consumer(tenant, name)
	return c.Offset, ok
}

func offsetAhead(pool string, offset, next uint64) *Error {
	return &Error{
		Reason:  OffsetAhead,
		Message: fmt.Sprintf("offset %d is beyond the end of pool %q's stream, whose next offset is %d; use an earlier one", offset, pool, next),
		Meta:    []string{"pool", pool, "offset", strconv.FormatUint(offset, 10), "next_offset", strconv.FormatUint(next, 10)},
	}
}
