package billing

import (
	"cmp"
	"math"

	"github.com/admitd/admit/internal/proxy/provider"
)

// Rates are the prices of a million of each unit.
type Rates [provider.Units]float64

// Times returns the rates with a factor.
func (r Rates) Times(factor float64) Rates {
	for unit := range r {
		r[unit] *= factor
	}
	return r
}

// WithDefaults returns rates from those that are given. Cached, audio and reasoning tokens cost as much as other ones, and a long
// cache write twice as much.
func WithDefaults(given map[provider.Unit]float64) Rates {
	input, output := given[provider.Input], given[provider.Output]
	r := Rates{
		provider.CacheRead: input, provider.CacheWrite: input, provider.CacheWriteLong: max(2*input, given[provider.CacheWrite]),
		provider.AudioInput: input, provider.AudioOutput: output, provider.Reasoning: output,
	}
	for unit, rate := range given {
		r[unit] = rate
	}
	return r
}

// With returns the rates with some replaced. The other kinds of input and output keep their ratio to the plain one.
func (r Rates) With(given map[provider.Unit]float64) Rates {
	next := r
	for unit := range provider.WebSearch {
		plain := provider.Input
		if unit >= provider.Output {
			plain = provider.Output
		}
		if to, replaced := given[plain]; replaced && r[plain] > 0 {
			next[unit] *= to / r[plain]
		}
	}
	for unit, rate := range given {
		next[unit] = rate
	}
	return next
}

// scaled multiplies each rate by the ratio of to to from.
func (r Rates) scaled(from, to Rates) Rates {
	for unit := range r {
		if from[unit] > 0 {
			r[unit] *= to[unit] / from[unit]
		}
	}
	return r
}

// Price is what a model costs. Its bands are in ascending order, and the first is above 0.
type Price []Band

// Band has the rates of a whole call whose prompt is longer than some tokens.
type Band struct {
	Above int64
	Rates Rates
	// Tiers are by service tier. Any other has the standard rates.
	Tiers map[string]Rates
	// Regions have the factors for calls that are served in one region.
	Regions map[string]float64
	// MaxOutput, in the first band, is the most tokens that the model writes in one answer, or 0 if that is unknown.
	MaxOutput int64
}

// MaxOutputLimit bounds a Band's MaxOutput.
const MaxOutputLimit = 10_000_000

// maxOutput is 0 for a nil price.
func (p Price) maxOutput() int64 {
	if p == nil {
		return 0
	}
	return p[0].MaxOutput
}

func (p Price) rates(input int64, tier string) Rates {
	band := &p[0]
	for i := range p {
		if input > p[i].Above {
			band = &p[i]
		}
	}
	if own, listed := band.Tiers[tier]; listed {
		return own
	}
	return band.Rates
}

// Of returns the cost of a usage, in millionths.
func (p Price) Of(u provider.Usage, tier string) float64 { return p.rates(u.AllInput(), tier).of(u) }

// inRegion returns the factor for a region.
func (p Price) inRegion(region string) float64 { return cmp.Or(p[0].Regions[region], 1) }

// AtMost is Of for a usage whose audio and cache writes may turn out to be plain text, and its output reasoning.
func (p Price) AtMost(u provider.Usage, tier string) float64 {
	r := p.rates(u.AllInput(), tier)
	for _, unit := range []provider.Unit{provider.CacheWrite, provider.CacheWriteLong, provider.AudioInput} {
		r[unit] = max(r[unit], r[provider.Input])
	}
	r[provider.Output] = max(r[provider.Output], r[provider.Reasoning])
	r[provider.AudioOutput] = max(r[provider.AudioOutput], r[provider.Output])
	return r.of(u)
}

func (r Rates) of(u provider.Usage) (cost float64) {
	for unit, n := range u {
		cost += r[unit] * float64(n)
	}
	return cost
}

// money rounds a cost in millionths up.
func money(cost float64) int64 {
	return int64(min(math.Ceil(cost-1e-6), 1<<53)) // a rounding error must not add a unit
}
