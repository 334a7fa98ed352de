package provider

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
	Reasoning
	ImageOutput
	WebSearch
	// Units is the number of units.
	Units
)

// String returns the unit's name in a price.
func (u Unit) String() string {
	return [Units]string{
		"input", "cache_read", "cache_write", "cache_write_long", "audio_input", "output", "audio_output", "reasoning", "image_output", "web_search",
	}[u]
}

// Traits are facts about a call that only some models' prices depend on.
type Traits uint8

// The traits.
const (
	HasImageInput Traits = 1 << iota
	HasVideoInput
	HasCachedAudio
	// HasOutputByModality means that the usage separates text from images in the output.
	HasOutputByModality
)

// Usage is what a call used, by Unit.
type Usage [Units]int64

// AllInput returns the input tokens of every kind.
func (u Usage) AllInput() int64 {
	return u[Input] + u[CacheRead] + u[CacheWrite] + u[CacheWriteLong] + u[AudioInput]
}

// AllOutput returns the output tokens of every kind.
func (u Usage) AllOutput() int64 { return u[Output] + u[AudioOutput] + u[Reasoning] + u[ImageOutput] }

func (u Usage) plus(o Usage) Usage {
	for i := range u {
		u[i] = min(u[i]+o[i], maxCount)
	}
	return u
}

// beyond returns u minus o in each unit, but not less than 0.
func (u Usage) beyond(o Usage) Usage {
	for i := range u {
		u[i] = max(u[i]-o[i], 0)
	}
	return u
}

// counts are the fields of a usage object in any provider's format. Some of them include others.
type counts [fields]int64

type field int

const (
	fieldInput field = iota
	fieldOutput
	fieldTotal
	fieldCachedInInput
	fieldWrittenInInput
	fieldAudioInInput
	fieldAudioInCached
	fieldAudioInOutput
	fieldThoughtsInOutput
	fieldCached
	fieldWritten
	fieldLongInWritten
	fieldToolInput
	fieldThoughts
	fieldSearches
	fieldImageInInput
	fieldVideoInInput
	fieldImageInOutput
	fieldTextInOutput
	fields
)

// usage converts the counts to disjoint units. Tokens that appear only in the total count as output, since some servers
// report reasoning that way. If no input is reported, they count as input.
func (c *counts) usage() Usage {
	audio := max(c[fieldAudioInInput]-c[fieldAudioInCached], 0)
	u := Usage{
		Input:          max(c[fieldInput]-c[fieldCachedInInput]-c[fieldWrittenInInput]-audio, 0) + c[fieldToolInput],
		CacheRead:      max(c[fieldCached], c[fieldCachedInInput]),
		CacheWrite:     max(max(c[fieldWritten], c[fieldWrittenInInput])-c[fieldLongInWritten], 0),
		CacheWriteLong: c[fieldLongInWritten],
		AudioInput:     audio,
		Output:         max(c[fieldOutput]-c[fieldAudioInOutput]-c[fieldImageInOutput]-c[fieldThoughtsInOutput], 0),
		ImageOutput:    c[fieldImageInOutput],
		Reasoning:      c[fieldThoughts] + c[fieldThoughtsInOutput],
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

var fieldTraits = [fields]Traits{
	fieldImageInInput: HasImageInput, fieldVideoInInput: HasVideoInput, fieldAudioInCached: HasCachedAudio,
	fieldImageInOutput: HasOutputByModality, fieldTextInOutput: HasOutputByModality,
}

func (c *counts) traits() (all Traits) {
	for field, n := range c {
		if n > 0 {
			all |= fieldTraits[field]
		}
	}
	return all
}

// update holds the counts in one event of a response. They replace the counts of earlier events, and a count that
// the event omits keeps its value.
type update struct {
	counts counts
	given  [fields]bool
}

// applyTo copies the event's counts to c, and resets u. A 0 overwrites a count only if the event reports some input,
// because gateways fill the fields that they do not know with zeros.
func (u *update) applyTo(c *counts) {
	hasInput := u.counts[fieldInput]+u.counts[fieldCached]+u.counts[fieldWritten] > 0
	for field, n := range u.counts {
		if n > 0 || (hasInput && u.given[field]) {
			c[field] = n
		}
	}
	*u = update{}
}
