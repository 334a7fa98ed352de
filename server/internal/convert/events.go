package convert

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

const (
	maxEventText   = 256
	reservedPrefix = "admit."
)

func ReadPublish(in *admitv1.PublishRequest) (*admission.Publish, error) {
	c := NewChecker()
	op := &admission.Publish{Pool: c.name("pool", in.GetPool())}
	if !c.Count("events", len(in.GetEvents()), MaxItems) {
		return nil, c.Err()
	}
	op.Events = make([]admission.EventSpec, len(in.GetEvents()))
	for i, e := range in.GetEvents() {
		op.Events[i] = c.In("events", i).event(e)
	}
	return op, c.Err()
}

func (c Checker) event(in *admitv1.EventSpec) admission.EventSpec {
	e := admission.EventSpec{
		ID:     c.text("id", in.GetId(), maxEventText),
		Type:   c.name("type", in.GetType()),
		Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
		Key:    c.text("key", in.GetKey(), maxEventText),
	}
	if e.ID == "" {
		c.Fail("id", "is required")
	}
	if strings.HasPrefix(e.Type, reservedPrefix) {
		c.Fail("type", "%q starts with %q, which is reserved; use another prefix", e.Type, reservedPrefix)
	}
	return e
}

func ReadCommitOffset(in *admitv1.CommitOffsetRequest) (*admission.CommitOffset, error) {
	c := NewChecker()
	op := &admission.CommitOffset{Pool: c.name("pool", in.GetPool()), Consumer: admission.Consumer{
		Name: c.name("consumer", in.GetConsumer()), Tenant: c.optional(c.tenant, "tenant", in.GetTenant()), Offset: in.GetOffset(),
	}}
	return op, c.Err()
}

func ReadDeleteConsumer(in *admitv1.DeleteConsumerRequest) (*admission.DeleteConsumer, error) {
	c := NewChecker()
	op := &admission.DeleteConsumer{
		Pool: c.name("pool", in.GetPool()), Name: c.name("consumer", in.GetConsumer()), Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
	}
	return op, c.Err()
}

// EventFilter selects events of a pool. An empty Tenant or Types selects all.
type EventFilter struct {
	Pool, Tenant string
	// Types are types, or prefixes followed by `*`.
	Types []string
}

func (f EventFilter) Matches(e *admission.Event) bool {
	if f.Tenant != "" && f.Tenant != e.Tenant {
		return false
	}
	return len(f.Types) == 0 || slices.ContainsFunc(f.Types, func(pattern string) bool { return matchesType(pattern, e.Type) })
}

var builtInTypes = []string{
	admission.EventEntryDead, admission.EventPermitExpired, admission.EventProviderPaused, admission.EventProviderResumed,
	admission.EventLaneYielding, admission.EventLaneResumed, admission.EventPolicyChanged, admission.EventLimitChanged,
	admission.EventBudgetWarning, admission.EventBudgetSpent, admission.EventKeyPaused, admission.EventKeyResumed,
	admission.EventKeyBudgetWarning, admission.EventKeyBudgetSpent,
}

func matchesBuiltIn(pattern string) bool {
	return slices.ContainsFunc(builtInTypes, func(t string) bool { return matchesType(pattern, t) })
}

func matchesType(pattern, eventType string) bool {
	prefix, wildcard := strings.CutSuffix(pattern, "*")
	return pattern == eventType || (wildcard && strings.HasPrefix(eventType, prefix))
}

func (c Checker) eventFilter(pool, tenant string, types []string) EventFilter {
	f := EventFilter{Pool: c.name("pool", pool), Tenant: c.optional(c.tenant, "tenant", tenant), Types: types}
	if len(types) == 0 || !c.Count("types", len(types), apilimit.EventTypes) {
		return f
	}
	for i, pattern := range types {
		switch field, prefix := "types["+strconv.Itoa(i)+"]", strings.TrimSuffix(pattern, "*"); {
		case pattern == "*":
		case len(prefix) <= maxName && strings.Contains(prefix, "*"):
			c.Fail(field, "%q has a * before its end; only a prefix such as order.* can be matched", pattern)
		case strings.HasPrefix(prefix, reservedPrefix) && !matchesBuiltIn(pattern):
			// Reject the typo: the consumer would match nothing, yet commit its offset past the events that it
			// wants.
			c.Fail(field, "%.80q matches none of admit's own types: %s", pattern, strings.Join(builtInTypes, ", "))
		default:
			c.name(field, prefix)
		}
	}
	return f
}

func ReadWatchEvents(in *admitv1.WatchEventsRequest) (EventFilter, error) {
	c := NewChecker()
	f := c.eventFilter(in.GetPool(), in.GetTenant(), in.GetTypes())
	switch start := in.GetStart().(type) {
	case *admitv1.WatchEventsRequest_FromOffset:
		if start.FromOffset == 0 {
			c.Fail("from_offset", "is 0, must be 1 or more; use from_start for the oldest retained event")
		}
	case *admitv1.WatchEventsRequest_Consumer:
		c.name("consumer", start.Consumer)
	}
	return f, c.Err()
}

func ReadListEvents(in *admitv1.ListEventsRequest) (f EventFilter, limit int, err error) {
	c := NewChecker()
	f = c.eventFilter(in.GetPool(), in.GetTenant(), in.GetTypes())
	limit = c.orDefault("limit", in.GetLimit(), MaxItems, defaultPage)
	return f, limit, c.Err()
}

func ReadListConsumers(in *admitv1.ListConsumersRequest) (EventFilter, error) {
	c := NewChecker()
	f := c.eventFilter(in.GetPool(), in.GetTenant(), nil)
	return f, c.Err()
}

func WritePublish(a raftstore.Answer, r *admission.PublishResult) *admitv1.PublishResponse {
	out := &admitv1.PublishResponse{Shedding: ShowShedding(a.Shedding)}
	for i, e := range r.Events {
		row := &admitv1.PublishResult{Offset: e.Offset, Duplicate: e.Duplicate}
		if e.Err != nil {
			row.Error = ItemError(e.Err, "events", i)
		}
		out.Results = append(out.Results, row)
	}
	return out
}

func WriteEvent(e *admission.Event) *admitv1.Event {
	return &admitv1.Event{
		Offset: e.Offset, Time: timestamppb.New(time.Unix(0, int64(e.Time))), Type: e.Type, Tenant: e.Tenant, Key: e.Key, Id: e.ID,
		WorkerId: e.WorkerID, FailureCode: e.FailureCode, LimitChange: writeLimitChange(e.LimitChange),
	}
}

func WriteConsumers(r admission.StreamRange, consumers []admission.Consumer) *admitv1.ListConsumersResponse {
	out := &admitv1.ListConsumersResponse{FirstOffset: r.First, NextOffset: r.Next}
	for _, c := range consumers {
		out.Consumers = append(out.Consumers, &admitv1.Consumer{Name: c.Name, Tenant: c.Tenant, Offset: c.Offset})
	}
	return out
}
