// Package llm declares the names by which a policy refers to an LLM's usage. The proxy charges these names, and
// "admitctl policy init" writes them.
package llm

// The meters that a policy's buckets can name.
const (
	MeterInput  = "input"
	MeterOutput = "output"
	// MeterTokens is what the provider counts against a combined token limit.
	MeterTokens = "tokens"
	// MeterTotal is MeterInput plus MeterOutput. With a route's count_reserved, it is at least MeterTokens.
	MeterTotal = "total"
	// MeterMoney is in millionths of the prices' currency.
	MeterMoney = "money"
)

// OtherModels is the category of the models that have none of their own, if the pool has it.
const OtherModels = "other"
