package billing

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// Rates are the prices of a million of each unit.
type Rates [provider.Units]float64

// Times returns the rates with all token rates multiplied by factor. The rate for searches is unchanged.
func (r Rates) Times(factor float64) Rates {
	for unit := range provider.WebSearch {
		r[unit] *= factor
	}
	return r
}

// WithDefaults fills in the rates that are not given. Cached, audio, image and reasoning tokens default to the
// plain input or output rate, and a long cache write to twice the input rate, or to the cache write rate if that is
// higher.
func WithDefaults(given map[provider.Unit]float64) Rates {
	input, output := given[provider.Input], given[provider.Output]
	r := Rates{
		provider.CacheRead: input, provider.CacheWrite: input, provider.CacheWriteLong: max(2*input, given[provider.CacheWrite]),
		provider.AudioInput: input, provider.AudioOutput: output, provider.Reasoning: output, provider.ImageOutput: output,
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

// Price is what a model costs. Its bands are sorted by Above, which is 0 in the first.
type Price []Band

// Band has the rates for a call whose prompt is longer than Above tokens. They apply to the whole call.
type Band struct {
	Above int64
	Rates Rates
	// Tiers maps a service tier, such as "flex", to its rates. An unlisted tier uses Rates.
	Tiers map[string]Rates
	// Regions, in the first band, maps a response's region or a Target.Surcharge to its price multiplier.
	Regions map[string]float64
	// Limits, in the first band, are 0 where they are unknown.
	Limits provider.Limits
	// Assumed are the units whose rates are defaults. assumedIn replaces that for the tiers that list their own rates.
	Assumed   UnitSet
	assumedIn map[string]UnitSet

	// The rest is set in the first band only.

	fromFile bool
	// unread are the model's fields in the price file that no rate covers.
	unread []unreadField
	// standIn, unless empty, says why this is not the model's own price.
	standIn string
}

// UnitSet is a set of units.
type UnitSet [provider.Units]bool

// Unlisted returns the units that have no rate. Reasoning needs none, since providers bill it as output.
func Unlisted(given ...map[provider.Unit]float64) (set UnitSet) {
	for unit := range provider.Units {
		set[unit] = unit != provider.Reasoning
	}
	for _, rates := range given {
		for unit := range rates {
			set[unit] = false
		}
	}
	return set
}

// asStandIn returns a copy that is marked as a substitute for the model's own price, so that its charges count as
// estimates. It returns nil for a nil price.
func (p Price) asStandIn(reason string) Price {
	if p == nil {
		return nil
	}
	p = slices.Clone(p)
	p[0].standIn = reason
	return p
}

// MaxTokenLimit bounds a Band's Limits.
const MaxTokenLimit = 10_000_000

func (p Price) limits() provider.Limits {
	if p == nil {
		return provider.Limits{}
	}
	return p[0].Limits
}

func (p Price) band(input int64) *Band {
	band := &p[0]
	for i := range p {
		if input > p[i].Above {
			band = &p[i]
		}
	}
	return band
}

func (p Price) rates(input int64, tier string) Rates {
	band := p.band(input)
	if own, listed := band.Tiers[tier]; listed {
		return own
	}
	return band.Rates
}

// usRegion is the only region that Anthropic charges more for.
const usRegion = "us"

// factor returns the multiplier for a response's region and a host's surcharge. They name the same fee, so only one applies.
func (p Price) factor(region, surcharge string) float64 {
	return cmp.Or(p[0].Regions[surcharge], p[0].Regions[region], 1)
}

// Of returns the cost of a usage, in millionths.
func (p Price) Of(u provider.Usage, tier, region, surcharge string) float64 {
	return p.rates(u.AllInput(), tier).Times(p.factor(region, surcharge)).of(u)
}

// AtMost returns an upper bound of Of. The account's settings can select the region, audio and cache writes may turn
// out to be billed as plain text, and output as reasoning or images.
func (p Price) AtMost(u provider.Usage, tier, surcharge string) float64 {
	r := p.rates(u.AllInput(), tier).Times(max(p.factor(usRegion, surcharge), 1))
	for _, unit := range []provider.Unit{provider.CacheWrite, provider.CacheWriteLong, provider.AudioInput} {
		r[unit] = max(r[unit], r[provider.Input])
	}
	r[provider.Output] = max(r[provider.Output], r[provider.Reasoning], r[provider.ImageOutput])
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
