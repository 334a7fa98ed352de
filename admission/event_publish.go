package admission

import (
	"fmt"

	"github.com/admitd/admit/admission/internal/eventlog"
)

// Publish appends an application's events in order, except those whose tenant and ID are
// still retained. Its result is a *PublishResult.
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

func (*Publish) requiredLevel() (FeatureLevel, string) { return Level2, "Publish" }

func (s *State) publish(op *Publish) *PublishResult {
	log, err := streamOf(s.pools.open(op.Pool), op.Pool)
	if err != nil {
		return &PublishResult{Err: err}
	}
	res := &PublishResult{Events: make([]PublishedEvent, len(op.Events))}
	for i, spec := range op.Events {
		switch old := log.Published(spec.Tenant, spec.ID); {
		case old == nil:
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

// streamOf returns the enabled stream of a pool, which is nil if the name is unknown.
func streamOf(p *pool, name string) (*eventlog.Log, *Error) {
	switch {
	case p == nil:
		return nil, poolNotFound(name)
	case !p.events.Enabled():
		return nil, &Error{
			Reason: EventsDisabled, Meta: []string{"pool", name},
			Message: fmt.Sprintf("pool %q keeps no events; add `events: {}` to the pool in the policy", name),
		}
	}
	return &p.events, nil
}
