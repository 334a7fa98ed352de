package admission

import (
	"fmt"
	"strconv"
)

// StreamRange is the part of a pool's stream that is retained: First up to but excluding Next.
type StreamRange struct {
	// ID differs for a pool that was removed and added again, whose offsets restart.
	ID          uint32
	First, Next uint64
}

// EventRange returns the retained range of a pool's stream. It fails with UpgradeRequired,
// PoolNotFound or EventsDisabled, as do the other reads of a stream.
func (s *State) EventRange(pool string) (StreamRange, *Error) {
	if err := s.featureLevel.Require(ruleLevels[eventStreams], "events"); err != nil {
		return StreamRange{}, err
	}
	p := s.pools.byName(pool)
	log, err := streamOf(p, pool)
	if err != nil {
		return StreamRange{}, err
	}
	first, next := log.Range()
	return StreamRange{p.num, first, next}, nil
}

// Events returns up to limit events from an offset on. It fails with EventsExpired or
// OffsetAhead unless the offset is retained or is the next one.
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

// CommittedOffset returns a consumer's offset, or false if there is no such consumer.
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
