package admission

import (
	"cmp"
	"fmt"
	"strconv"
)

// The limits on consumers. Those of the whole pool count only against the first.
const (
	MaxConsumers          = 1000
	MaxConsumersPerTenant = 100
)

// Consumer is a named position in a stream. Offset is the last one that it has processed.
type Consumer struct {
	Tenant, Name string
	Offset       uint64
}

func consumerLess(a, b Consumer) bool {
	return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Name, b.Name)) < 0
}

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
	st, err := streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	c := op.Consumer
	old, known := st.consumers.Get(c)
	switch {
	case c.Offset >= st.next:
		return &ConsumerResult{Err: offsetAhead(op.Pool, c.Offset, st.next)}
	case known:
		c.Offset = max(c.Offset, old.Offset)
	case st.consumers.Len() >= MaxConsumers:
		return &ConsumerResult{Err: tooManyConsumers(op.Pool, "consumers", MaxConsumers)}
	case c.Tenant != "" && len(st.consumersOf(c.Tenant)) >= MaxConsumersPerTenant:
		return &ConsumerResult{Err: tooManyConsumers(op.Pool, "consumers_per_tenant", MaxConsumersPerTenant)}
	}
	st.consumers.Set(c)
	return &ConsumerResult{Offset: c.Offset}
}

func tooManyConsumers(pool, limit string, capacity int) *Error {
	return &Error{
		Reason: LimitReached, Meta: []string{"pool", pool, "limit", limit, "capacity", strconv.Itoa(capacity)},
		Message: fmt.Sprintf("pool %q has reached its limit of %d %s; delete an unused consumer", pool, capacity, limit),
	}
}

func (s *State) deleteConsumer(op *DeleteConsumer) *ConsumerResult {
	st, err := streamOf(s.pools.byName(op.Pool), op.Pool)
	if err != nil {
		return &ConsumerResult{Err: err}
	}
	_, deleted := st.consumers.Delete(Consumer{Tenant: op.Tenant, Name: op.Name})
	return &ConsumerResult{Deleted: deleted}
}

// consumersOf returns a tenant's consumers, or all of them if tenant is empty.
func (st *stream) consumersOf(tenant string) (found []Consumer) {
	ascend(st.consumers, Consumer{Tenant: tenant}, func(c Consumer) bool {
		if tenant != "" && c.Tenant != tenant {
			return false
		}
		found = append(found, c)
		return true
	})
	return found
}
