package billing

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file reads LiteLLM's model_prices_and_context_window.json. A model's fields there are the price of one token, with
// suffixes for a long prompt and a service tier, as in input_cost_per_token_above_200k_tokens_priority.

var fileUnits = map[string]provider.Unit{
	"input_cost_per_token":                      provider.Input,
	"cache_read_input_token_cost":               provider.CacheRead,
	"input_cost_per_token_cache_hit":            provider.CacheRead,
	"cache_creation_input_token_cost":           provider.CacheWrite,
	"cache_creation_input_token_cost_above_1hr": provider.CacheWriteLong,
	"input_cost_per_audio_token":                provider.AudioInput,
	"output_cost_per_token":                     provider.Output,
	"output_cost_per_audio_token":               provider.AudioOutput,
	"output_cost_per_reasoning_token":           provider.Reasoning,
	"output_cost_per_image_token":               provider.ImageOutput,
}

var fileField = regexp.MustCompile(`^(\w+?(?:_token|_cost|_1hr|_hit))(?:_above_(\d{1,6})k_tokens)?(?:_([a-z]+))?$`)

// maxTokenPrice is far above any real price of one token. A larger number is probably a price per million tokens.
const maxTokenPrice = 1

// A file's size does not bound the work to load it: two bytes can be a value, and a model
// gets rates for every pair of a prompt length and a tier.
const (
	maxFileValues = 500_000 // LiteLLM's file has about 73,000
	maxFileRates  = 200_000
)

// countValues returns an upper bound of the nested values in JSON, without decoding it.
func countValues(data []byte) int {
	return bytes.Count(data, []byte(",")) + bytes.Count(data, []byte("[")) + bytes.Count(data, []byte("{"))
}

// ParseLiteLLM returns the prices of the models that are billed by the token.
func ParseLiteLLM(data []byte) (map[string]Price, error) {
	if n := countValues(data); n > maxFileValues {
		return nil, fmt.Errorf("has about %d values, the limit is %d; keep only the models of your providers", n, maxFileValues)
	}
	var models map[string]json.RawMessage
	if err := json.Unmarshal(data, &models); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return nil, fmt.Errorf("line %d: %w", 1+strings.Count(string(data[:syntax.Offset]), "\n"), err)
		}
		return nil, errors.New("expected a JSON object of models, as in LiteLLM's model_prices_and_context_window.json")
	}
	prices, names := map[string]Price{}, fieldNames{}
	ratesLeft := maxFileRates
	for _, model := range slices.Sorted(maps.Keys(models)) {
		var fields map[string]any
		if json.Unmarshal(models[model], &fields) != nil || model == "sample_spec" {
			continue
		}
		price, err := names.price(fields, &ratesLeft)
		if err != nil {
			return nil, fmt.Errorf("%.128q: %w", model, err)
		}
		if price != nil {
			prices[model] = price
		}
	}
	if len(prices) == 0 {
		return nil, errors.New("no model has an input_cost_per_token; expected LiteLLM's model_prices_and_context_window.json")
	}
	return prices, nil
}

// variant identifies one set of a model's rates: a prompt length threshold and a service tier.
type variant struct {
	above int64
	tier  string
}

// fieldName is the parsed name of a field in the price file.
type fieldName struct {
	variant
	unit    provider.Unit
	isPrice bool
	// unreadIn reports whether the field makes a call's price a guess. It is nil if the field never does.
	unreadIn func(use) bool
}

// fieldNames caches parsed field names, since thousands of models repeat them.
type fieldNames map[string]fieldName

func (all fieldNames) of(name string) fieldName {
	f, seen := all[name]
	if seen {
		return f
	}
	f.unit, f.isPrice = fileUnits[name]
	if !f.isPrice {
		if m := fileField.FindStringSubmatch(name); m != nil {
			thousands, _ := strconv.ParseInt(m[2], 10, 64)
			f.unit, f.isPrice = fileUnits[m[1]]
			f.variant = variant{1000 * thousands, m[3]}
		}
	}
	if !f.isPrice || !slices.Contains(fileTiers, f.tier) {
		f.unreadIn = appliesTo(name)
	}
	all[name] = f
	return f
}

// listed holds the rates that the price file states for one model, per million units.
type listed map[variant]map[provider.Unit]float64

func (all fieldNames) add(to listed, fields map[string]any, above int64) error {
	for name, value := range fields {
		f := all.of(name)
		if !f.isPrice || value == nil {
			continue
		}
		n, isNumber := value.(float64)
		if text, quoted := value.(string); quoted {
			return fmt.Errorf("%s is %.40q, must be a number without quotes", name, text)
		}
		if !isNumber || n < 0 || n > maxTokenPrice {
			return fmt.Errorf("%s is %.40v, must be the price of one token, such as 0.0000025", name, fmt.Sprint(value))
		}
		f.above = max(f.above, above)
		if to[f.variant] == nil {
			to[f.variant] = map[provider.Unit]float64{}
		}
		to[f.variant][f.unit] = n * 1e6
	}
	return nil
}

// price returns nil for a model without a price for input tokens. It deducts the most rate sets that it
// may build from ratesLeft (see maxFileRates).
func (all fieldNames) price(fields map[string]any, ratesLeft *int) (Price, error) {
	rates := listed{}
	if image := fields["output_cost_per_image_token"]; image != nil && fields["output_cost_per_token"] == nil {
		fields["output_cost_per_token"] = image
	}
	err := all.add(rates, fields, 0)
	unread := all.unread("", fields)
	ranges, _ := fields["tiered_pricing"].([]any)
	for _, r := range ranges {
		own, _ := r.(map[string]any)
		unread = append(unread, all.unread("", own)...)
		if bounds, _ := own["range"].([]any); len(bounds) > 0 && err == nil {
			from, isNumber := bounds[0].(float64)
			if !isNumber { // as 0 it would replace the price of short prompts
				return nil, fmt.Errorf("a range of tiered_pricing begins with %.40q, must be a number without quotes", fmt.Sprint(bounds[0]))
			}
			err = all.add(rates, own, int64(min(max(from, 0), 1e12)))
		}
	}
	base := rates[variant{}]
	if _, priced := base[provider.Input]; err != nil || !priced {
		return nil, err
	}
	perSearch, err := number(fields, "search_context_cost_per_query", "search_context_size_medium")
	if err != nil {
		return nil, err
	}
	base[provider.WebSearch] = perSearch * 1e6
	fast, err := number(fields, "provider_specific_entry", "fast")
	if err != nil {
		return nil, err
	}
	limits := rates.promptLengths()
	*ratesLeft -= len(limits) * len(rates)
	if *ratesLeft < 0 {
		return nil, fmt.Errorf("the file has over %d combinations of a model, a prompt length and a tier; keep only those that you use", maxFileRates)
	}
	price := rates.bands(limits, fast)
	price.addWindows(fields)
	price[0].fromFile, price[0].unread = true, unread
	price[0].Limits = provider.Limits{Input: tokenLimit(fields["max_input_tokens"]), Output: tokenLimit(fields["max_output_tokens"])}
	inUS, err := number(fields, "provider_specific_entry", "us")
	price[0].addRegion(usRegion, inUS)
	for _, name := range []string{usSurcharge, euSurcharge, vertexSurcharge, fedRAMPSurcharge} {
		factor, isNumber := fields[name].(float64)
		if (!isNumber && fields[name] != nil) || factor < 0 {
			return nil, fmt.Errorf("%s is %.40q, must be a number such as 1.1", name, fmt.Sprint(fields[name]))
		}
		price[0].addRegion(name, factor)
	}
	return price, err
}

// windowDiscount begins the fields that multiply a model's token prices in a completion window, such as "8h".
const windowDiscount = "background_completion_window_discount_multiplier_"

// addWindows adds a tier for each completion window. A model without a usable multiplier lacks that tier.
func (p Price) addWindows(fields map[string]any) {
	for _, window := range []string{"2h", "8h"} {
		if factor, _ := fields[windowDiscount+window].(float64); factor > 0 {
			for _, band := range p {
				band.Tiers[window] = band.Rates.Times(factor)
			}
		}
	}
}

func (b *Band) addRegion(name string, factor float64) {
	if factor == 0 {
		return
	}
	if b.Regions == nil {
		b.Regions = map[string]float64{}
	}
	b.Regions[name] = factor
}

// tokenLimit reads a number with or without quotes. Anything else leaves the limit unknown, which is safe.
func tokenLimit(value any) int64 {
	if limit, _ := strconv.ParseFloat(fmt.Sprint(value), 64); limit >= 1 {
		return int64(min(limit, MaxTokenLimit))
	}
	return 0
}

// number returns fields[object][name] as a non-negative number, or 0 if it is absent.
func number(fields map[string]any, object, name string) (float64, error) {
	inner, _ := fields[object].(map[string]any)
	n, isNumber := inner[name].(float64)
	if (!isNumber && inner[name] != nil) || n < 0 {
		return 0, fmt.Errorf("%s.%s is %.40q, must be a number from 0", object, name, fmt.Sprint(inner[name]))
	}
	return n, nil
}

// promptLengths returns the prompt lengths above which different rates apply, in order. See Band.Above.
func (l listed) promptLengths() (limits []int64) {
	for v := range l {
		limits = append(limits, v.above)
	}
	slices.Sort(limits)
	return slices.Compact(limits)
}

// assumed returns the units whose rates in a variant are defaults instead of listed. A search costs the same in all
// variants.
func (l listed) assumed(v variant) UnitSet {
	set, base := Unlisted(l[v]), l[variant{}]
	set[provider.WebSearch] = base[provider.WebSearch] == 0
	if _, given := l[v][provider.Reasoning]; !given {
		set[provider.Reasoning] = set[provider.Output] || WithDefaults(base)[provider.Reasoning] != base[provider.Output]
	}
	return set
}

// bands builds a Price with a band for each prompt length in limits, and fills in the unlisted rates. fast is the price
// multiplier of the "fast" tier, or 0.
func (l listed) bands(limits []int64, fast float64) (price Price) {
	first := Band{Rates: WithDefaults(l[variant{}])}
	for _, above := range limits {
		band := Band{Above: above, Rates: first.Rates.With(l[variant{above: above}]), Tiers: map[string]Rates{}}
		band.Assumed, band.assumedIn = l.assumed(variant{above: above}), map[string]UnitSet{}
		if fast > 0 {
			band.Tiers["fast"] = band.Rates.Times(fast)
		}
		for v := range l {
			if v.tier != "" { // a tier without rates for this band keeps its ratio to the standard ones
				inRatio := band.Rates.scaled(first.Rates, first.Rates.With(l[variant{tier: v.tier}]))
				band.Tiers[v.tier] = inRatio.With(l[variant{above, v.tier}])
				band.assumedIn[v.tier] = l.assumed(variant{above, v.tier})
			}
		}
		price = append(price, band)
	}
	return price
}
