package provider

import "math"

// Unit is something that a provider bills. No unit includes another.
type Unit int

// The units. All but WebSearch are tokens.
const (
	Input Unit = iota
	CacheRead
	CacheWrite
	// CacheWriteLong is input that is cached for an hour or more.
	CacheWriteLong
	AudioInput
	Output
	AudioOutput
	WebSearch
	units
)

// Usage is what a call used, by Unit.
type Usage [units]int64

// AllInput returns the input tokens of every kind.
func (u Usage) AllInput() int64 {
	return u[Input] + u[CacheRead] + u[CacheWrite] + u[CacheWriteLong] + u[AudioInput]
}

// AllOutput returns the output tokens of every kind.
func (u Usage) AllOutput() int64 { return u[Output] + u[AudioOutput] }

func (u Usage) plus(o Usage) Usage {
	for i := range u {
		u[i] = min(u[i]+o[i], maxCount)
	}
	return u
}

// beyond returns what u has more than o.
func (u Usage) beyond(o Usage) Usage {
	for i := range u {
		u[i] = max(u[i]-o[i], 0)
	}
	return u
}

// Price is what a model costs.
type Price struct {
	// PerMillion is by Unit.
	PerMillion [units]float64
	// Tiers has the factor for each service tier. It is 1 for the others.
	Tiers map[string]float64
}

// Of returns the cost of a usage, in millionths.
func (p Price) Of(u Usage, tier string) (cost float64) {
	for unit, n := range u {
		cost += p.PerMillion[unit] * float64(n)
	}
	if factor, listed := p.Tiers[tier]; listed {
		cost *= factor
	}
	return cost
}

// Most returns the most that a usage's input and output can cost, of any kind and in any tier.
func (p Price) Most(u Usage) float64 {
	each, dearest := p.PerMillion, 1.0
	for _, factor := range p.Tiers {
		dearest = max(dearest, factor)
	}
	input := max(each[Input], each[CacheRead], each[CacheWrite], each[CacheWriteLong], each[AudioInput])
	return dearest * (input*float64(u.AllInput()) + max(each[Output], each[AudioOutput])*float64(u.AllOutput()))
}

// Money rounds a cost in millionths up for MeterMoney.
func Money(cost float64) int64 {
	return int64(min(math.Ceil(cost-1e-6), 1<<53)) // a rounding error must not add a unit
}

// counts are the fields of a usage object in any provider's format. Some of them include others.
type counts [fields]int64

const (
	fieldInput = iota
	fieldOutput
	fieldTotal
	fieldCachedInInput
	fieldWrittenInInput
	fieldAudioInInput
	fieldAudioInOutput
	fieldCached
	fieldWritten
	fieldLongInWritten
	fieldToolInput
	fieldThoughts
	fieldSearches
	fields
)

// usageFields is by path within a usage object.
var usageFields = map[string]int{
	"prompt_tokens": fieldInput, "input_tokens": fieldInput, "promptTokenCount": fieldInput,
	"completion_tokens": fieldOutput, "output_tokens": fieldOutput, "candidatesTokenCount": fieldOutput,
	"total_tokens": fieldTotal, "totalTokenCount": fieldTotal,

	// OpenAI
	"prompt_tokens_details.cached_tokens": fieldCachedInInput, "input_tokens_details.cached_tokens": fieldCachedInInput,
	"prompt_tokens_details.cache_write_tokens": fieldWrittenInInput, "input_tokens_details.cache_write_tokens": fieldWrittenInInput,
	"prompt_tokens_details.audio_tokens": fieldAudioInInput, "input_token_details.audio_tokens": fieldAudioInInput,
	"completion_tokens_details.audio_tokens": fieldAudioInOutput, "input_tokens_details.cache_write_tokens_details.ttl_12h_tokens": fieldLongInWritten,

	// Anthropic
	"cache_read_input_tokens": fieldCached, "cache_creation_input_tokens": fieldWritten,
	"cache_creation.ephemeral_1h_input_tokens": fieldLongInWritten, "server_tool_use.web_search_requests": fieldSearches,

	// Gemini
	"cachedContentTokenCount": fieldCachedInInput, "toolUsePromptTokenCount": fieldToolInput, "thoughtsTokenCount": fieldThoughts,
}

// usage counts what only the total has as output, since some servers put thinking there.
func (c *counts) usage() Usage {
	u := Usage{
		Input:          max(c[fieldInput]-c[fieldCachedInInput]-c[fieldWrittenInInput]-c[fieldAudioInInput], 0) + c[fieldToolInput],
		CacheRead:      max(c[fieldCached], c[fieldCachedInInput]),
		CacheWrite:     max(max(c[fieldWritten], c[fieldWrittenInInput])-c[fieldLongInWritten], 0),
		CacheWriteLong: c[fieldLongInWritten],
		AudioInput:     c[fieldAudioInInput],
		Output:         max(c[fieldOutput]-c[fieldAudioInOutput], 0) + c[fieldThoughts],
		AudioOutput:    c[fieldAudioInOutput],
		WebSearch:      c[fieldSearches],
	}
	rest := Output
	if u.AllInput() == 0 { // some embeddings have nothing but a total
		rest = Input
	}
	u[rest] += max(c[fieldTotal]-u.AllInput()-u.AllOutput(), 0)
	return u
}
