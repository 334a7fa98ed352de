package config

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/admitd/admit/internal/proxy/provider"
)

// maxPrice bounds every price and factor.
const maxPrice = 1e6

func validPrice(n float64) bool { return n >= 0 && n <= maxPrice } // and not NaN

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

type priceTable struct{ into *map[string]provider.Price }

func (t *priceTable) decode(node *yaml.Node) (err error) {
	*t.into, err = decodeTable(node, "gpt-4o: {input: 2.5, output: 10}", decodePrice)
	return err
}

var priceUnits = map[string]provider.Unit{
	"input": provider.Input, "cache-read": provider.CacheRead, "cache-write": provider.CacheWrite, "cache-write-long": provider.CacheWriteLong,
	"audio-input": provider.AudioInput, "output": provider.Output, "audio-output": provider.AudioOutput, "web-search": provider.WebSearch,
}

func decodePrice(model, node *yaml.Node) (p provider.Price, err error) {
	const unset = -1
	f, each := pflag.NewFlagSet("", pflag.ContinueOnError), &p.PerMillion
	for name, unit := range priceUnits {
		f.Float64Var(&each[unit], name, unset, "")
	}
	bindSection(f, "tiers", &numberTable{&p.Tiers, "flex: 0.5"})
	if err := decodeMapping(node, f); err != nil {
		return p, err
	}
	for tier := range p.Tiers {
		if provider.TierOf(tier) != tier {
			return p, fmt.Errorf("line %d: the tier %.60q never applies; write it in lower case, and leave out the standard one", model.Line, tier)
		}
	}
	input := each[provider.Input]
	defaults := map[provider.Unit]float64{
		provider.CacheRead: input, provider.CacheWrite: input, provider.CacheWriteLong: min(max(2*input, each[provider.CacheWrite]), maxPrice),
		provider.AudioInput: input, provider.AudioOutput: each[provider.Output], provider.WebSearch: 0,
	}
	for unit, price := range defaults {
		if each[unit] == unset {
			each[unit] = price
		}
	}
	if slices.ContainsFunc(each[:], func(n float64) bool { return !validPrice(n) }) {
		return p, fmt.Errorf("line %d: %.60q needs input and output, as prices of a million tokens from 0 to %.0f", model.Line, model.Value, maxPrice)
	}
	each[provider.WebSearch] *= 1e6 // the file has the price of one
	return p, nil
}

// SameButForPrices reports whether a proxy can go from one configuration to the other without a restart.
func (c Proxy) SameButForPrices(next Proxy) bool {
	for _, cfg := range []*Proxy{&c, &next} {
		cfg.Routes = slices.Clone(cfg.Routes)
		for i := range cfg.Routes {
			cfg.Routes[i].Prices, cfg.Routes[i].CallPrices = nil, nil
		}
	}
	return reflect.DeepEqual(c, next)
}
