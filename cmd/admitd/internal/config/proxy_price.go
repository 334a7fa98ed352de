package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/input"
)

// maxPrice bounds the prices in the configuration file, and the factors by which tiers multiply them.
const maxPrice = 1e6

func validPrice(n float64) bool { return n >= 0 && n <= maxPrice } // also false for NaN

// decodeTable reads a mapping whose keys the user chooses.
func decodeTable[V any](node *yaml.Node, example string, value func(key, value *yaml.Node) (V, error)) (table map[string]V, err error) {
	if node.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: expected names with their prices, such as %s", node.Line, example)
	}
	table = map[string]V{}
	for pair := range slices.Chunk(node.Content, 2) {
		name := pair[0].Value
		if _, twice := table[name]; twice || name == "" {
			return nil, fmt.Errorf("line %d: the name %.60q is empty or given twice", pair[0].Line, name)
		}
		if table[name], err = value(pair[0], pair[1]); err != nil {
			return nil, err
		}
	}
	return table, nil
}

type numberTable struct {
	into    *map[string]float64
	example string
}

func (t *numberTable) decode(node *yaml.Node) (err error) {
	*t.into, err = decodeTable(node, t.example, func(key, value *yaml.Node) (float64, error) {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		n := f.Float64("n", -1, "")
		if set(f.Lookup("n"), value) != nil || !validPrice(*n) {
			return 0, fmt.Errorf("line %d: %.60q is %.60q, must be a number from 0 to %.0f, as in %s", key.Line, key.Value, value.Value, maxPrice, t.example)
		}
		return *n, nil
	})
	return err
}

type priceTable struct{ into *map[string]billing.Price }

func (t *priceTable) decode(node *yaml.Node) (err error) {
	*t.into, err = decodeTable(node, "gpt-4o: {input: 2.5, output: 10, cache_read: 1.25}", decodePrice)
	return err
}

// rateFlags parses one set of prices, with a flag for each billed unit, such as input or output
// tokens. The set is a model's base prices or its long_prompt prices.
type rateFlags struct {
	*pflag.FlagSet
	values [provider.Units]float64
}

const unsetRate = -1

func newRateFlags() *rateFlags {
	f := &rateFlags{FlagSet: pflag.NewFlagSet("", pflag.ContinueOnError)}
	for unit := range provider.Units {
		f.Float64Var(&f.values[unit], strings.ReplaceAll(unit.String(), "_", "-"), unsetRate, "")
	}
	return f
}

// given returns the rates that are set. valid is false if a rate is out of range, or if input or
// output is missing.
func (f *rateFlags) given() (rates map[provider.Unit]float64, valid bool) {
	rates = map[provider.Unit]float64{}
	for unit, n := range f.values {
		switch unit := provider.Unit(unit); {
		case n == unsetRate && unit != provider.Input && unit != provider.Output:
		case !validPrice(n):
			return nil, false
		case unit == provider.WebSearch: // the file prices one search, but rates are per million
			rates[unit] = n * 1e6
		default:
			rates[unit] = n
		}
	}
	return rates, true
}

// longPrompt is a model's long_prompt setting: the prices for a prompt that has more than `above`
// LLM tokens.
type longPrompt struct {
	above int64
	// rates is nil if the model has no long_prompt.
	rates map[provider.Unit]float64
}

func (l *longPrompt) decode(node *yaml.Node) error {
	f := newRateFlags()
	f.Int64Var(&l.above, "above", 0, "")
	input.Flags(f.FlagSet)
	if err := decodeMapping(node, f.FlagSet); err != nil {
		return err
	}
	var valid bool
	l.rates, valid = f.given()
	if !valid || l.above < 1 {
		return fmt.Errorf("line %d: long_prompt needs above, input and output, as in {above: 200000, input: 5, output: 22.5}", node.Line)
	}
	return nil
}

func decodePrice(model, node *yaml.Node) (billing.Price, error) {
	var tiers map[string]float64
	var long longPrompt
	f := newRateFlags()
	var limits provider.Limits
	f.Int64Var(&limits.Input, "max-input-tokens", 0, "")
	f.Int64Var(&limits.Output, "max-output-tokens", 0, "")
	input.Flags(f.FlagSet)
	bindSection(f.FlagSet, "tiers", &numberTable{&tiers, "flex: 0.5"})
	bindSection(f.FlagSet, "long-prompt", &long)
	if err := decodeMapping(node, f.FlagSet); err != nil {
		return nil, err
	}
	for tier := range tiers {
		if provider.TierOf(tier) != tier {
			return nil, fmt.Errorf("line %d: the tier %.60q never applies; write it in lower case, and leave out the standard one", model.Line, tier)
		}
	}
	rates, valid := f.given()
	if !valid {
		return nil, fmt.Errorf("line %d: %.60q needs input and output, as prices of a million tokens from 0 to %.0f", model.Line, model.Value, maxPrice)
	}
	for name, n := range map[string]int64{"max_input_tokens": limits.Input, "max_output_tokens": limits.Output} {
		if n < 0 || n > billing.MaxTokenLimit {
			return nil, fmt.Errorf("line %d: %s of %.60q is %d, must be from 0 to %d", model.Line, name, model.Value, n, billing.MaxTokenLimit)
		}
	}
	price := billing.Price{{Rates: billing.WithDefaults(rates), Assumed: billing.Unlisted(rates), Limits: limits}}
	if long.rates != nil {
		price = append(price, billing.Band{Above: long.above, Rates: price[0].Rates.With(long.rates), Assumed: billing.Unlisted(rates, long.rates)})
	}
	for i := range price {
		price[i].Tiers = map[string]billing.Rates{}
		for tier, factor := range tiers {
			price[i].Tiers[tier] = price[i].Rates.Times(factor)
		}
	}
	return price, nil
}

var exactCall = regexp.MustCompile(`^[A-Z]+ /[^ *?]*$`)

func checkCallPrices(wrong *problems, at string, r proxy.Route) {
	for _, name := range slices.Sorted(maps.Keys(r.CallPrices)) {
		if strings.Trim(name, "*") == "" {
			wrong.add(at+"call_prices", `%.140q would give images and audio its price too; write "batches: 0" for batches, and name other calls by model or path, as in "/v1/files*: 0"`, name)
		}
		if strings.Contains(name, " ") && !exactCall.MatchString(name) {
			wrong.add(at+"call_prices", "%.140q never matches; after a method in upper case, give one exact path, as in GET /v1/files", name)
		}
	}
}

// maxToolPrices limits tool_prices, which bounds the cost of matching a request's tools against it.
const maxToolPrices = 100

var toolName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,63}$`)

func checkToolPrices(wrong *problems, at string, r proxy.Route) {
	key := at + "tool_prices"
	if len(r.ToolPrices) > 0 && r.Provider == "generic" {
		wrong.add(key, "needs a provider that knows models: openai, anthropic or gemini")
	}
	if len(r.ToolPrices) > maxToolPrices {
		wrong.add(key, "has %d tools, the limit is %d", len(r.ToolPrices), maxToolPrices)
	}
	for _, name := range slices.Sorted(maps.Keys(r.ToolPrices)) {
		if !toolName.MatchString(name) || strings.HasSuffix(name, "_call") {
			wrong.add(key, "%.70q never matches; use the tool's name in lower case, without patterns or _call, such as image_generation or google_search", name)
		}
	}
}
