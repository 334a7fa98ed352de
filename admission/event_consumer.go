package admission

import (
	"fmt"
	"strconv"
)

// The limits on consumers. Those of the whole pool count only against the first.
const (
	MaxConsumers          = 1000
	MaxConsumersPerTenant = 100
)

// CommitOffset creates a consumer or moves it forward. Its result is a *ConsumerResult.
type CommitOffset struct {
	Pool     string
	Consumer Consumer
}

// DeleteConsumer forgets a consumer. Its result is a *ConsumerResult.
type DeleteConsumer struct {
	Pool, Tenant, Name string
}

// ConsumerResult is the result of CommitOffset and DeleteConsumer.
type ConsumerResult struct {
	// Offset is the stored offset after a commit.
	Offset uint64
	// Deleted says that a deletion found the consumer.
	Deleted bool
	Err     *Error
}

func (*CommitOffset) isOp()   {}
func (*DeleteConsumer) isOp() {}

func (*CommitOffset) requiredLevel() (FeatureLevel, string)   { return Level2, "CommitOffset" }
func (*DeleteConsumer) requiredLevel() (FeatureLevel, string) { return Level2, "DeleteConsumer" }

func (s *State) commitOffset(op *CommitOffset) *ConsumerResult {
	log, err := streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	c := op.Consumer
	_, next := log.Range()
	switch _, known := log.Consumer(c.Tenant, c.Name); {
	case c.Offset >= next:
		return &ConsumerResult{Err: offsetAhead(op.Pool, c.Offset, next)}
	case known:
	case log.ConsumerCount() >= MaxConsumers:
		return &ConsumerResult{Err: tooManyConsumers(op.Pool, "consumers", MaxConsumers)}
	case c.Tenant != "" && len(log.Consumers(c.Tenant)) >= MaxConsumersPerTenant:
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
	log, err := streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	return &ConsumerResult{Deleted: log.DeleteConsumer(op.Tenant, op.Name)}
}
