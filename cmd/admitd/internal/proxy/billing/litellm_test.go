package billing

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

const priceFile = `{
"sample_spec": {"input_cost_per_token": "a description"},
"a note": "no model",
"by-the-second": {"input_cost_per_second": 0.1},
"plain": {"input_cost_per_token": 1e-6, "output_cost_per_token": 4e-6, "cache_read_input_token_cost": null, "mode": "chat"},
"banded": {
  "input_cost_per_token": 2e-6, "output_cost_per_token": 10e-6, "cache_read_input_token_cost": 0.2e-6,
  "cache_creation_input_token_cost": 2.5e-6, "cache_creation_input_token_cost_above_1hr": 3e-6,
  "input_cost_per_token_above_200k_tokens": 4e-6, "output_cost_per_token_above_200k_tokens": 15e-6,
  "cache_creation_input_token_cost_above_1hr_above_200k_tokens": 7e-6,
  "input_cost_per_token_flex": 1e-6, "output_cost_per_token_flex": 5e-6,
  "input_cost_per_token_priority": 4e-6, "input_cost_per_token_above_200k_tokens_priority": 9e-6,
  "provider_specific_entry": {"fast": 6}, "search_context_cost_per_query": {"search_context_size_medium": 0.01}},
"ranged": {"tiered_pricing": [
  {"range": [0, 32000], "input_cost_per_token": 1e-6, "output_cost_per_token": 5e-6},
  {"range": [32000, 128000], "input_cost_per_token": 3e-6, "output_cost_per_token": 9e-6}]},
"painter": {"mode": "image_generation", "input_cost_per_token": 5e-6, "output_cost_per_token": 1e-6, "output_cost_per_image_token": 40e-6}
}`

func TestParseLiteLLM(t *testing.T) {
	prices, err := ParseLiteLLM([]byte(priceFile))
	if got := slices.Sorted(maps.Keys(prices)); err != nil || !slices.Equal(got, []string{"banded", "painter", "plain", "ranged"}) {
		t.Fatalf("got %q, %v", got, err)
	}
	type usage = provider.Usage
	const in, read, long, out = provider.Input, provider.CacheRead, provider.CacheWriteLong, provider.Output
	for _, c := range []struct {
		model, tier string
		usage       usage
		want        int64
	}{
		{"plain", "", usage{in: 100, read: 10, long: 1, out: 1000}, 100 + 10 + 2 + 4000},
		{"plain", "flex", usage{in: 100}, 100},
		{"banded", "", usage{in: 100_000, read: 99_000, long: 1000, out: 10}, 200_000 + 19_800 + 3000 + 100},
		{"banded", "", usage{in: 100_001, read: 99_000, long: 1000, out: 10}, 400_004 + 39_600 + 7000 + 150},
		{"banded", "flex", usage{in: 100, read: 100, out: 10}, 100 + 10 + 50},
		{"banded", "flex", usage{in: 300_000, out: 10}, 600_000 + 75},
		{"banded", "priority", usage{in: 300_000}, 2_700_000},
		{"banded", "fast", usage{in: 100, out: 10}, 6 * 300},
		{"banded", "", usage{provider.WebSearch: 2}, 20_000},
		{"ranged", "", usage{in: 32_000, out: 10}, 32_050},
		{"ranged", "", usage{in: 32_001, out: 10}, 96_093},
		{"painter", "", usage{in: 10, out: 7, provider.ImageOutput: 100}, 4057},
	} {
		if got := money(prices[c.model].Of(c.usage, c.tier, "", "")); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestBadPriceFiles(t *testing.T) {
	const priced = `{"m": {"input_cost_per_token": 1e-6, `
	for file, want := range map[string]string{
		"":                                       "line 1: unexpected end",
		"<!DOCTYPE html>":                        "line 1: invalid character '<'",
		"{\n\"m\": {},\n}":                       "line 3: invalid character '}'",
		"[]":                                     "expected a JSON object of models",
		"null":                                   "no model has an input_cost_per_token",
		`{"m": {"input": 2.5}}`:                  "no model has an input_cost_per_token",
		priced + `"output_cost_per_token": 10}}`: `"m": output_cost_per_token is 10, must be the price of one token`,
		priced + `"output_cost_per_token": -1e-6}}`:                                             "output_cost_per_token is -1e-06",
		priced + `"output_cost_per_token_flex": "1e-6"}}`:                                       "without quotes",
		priced + `"tiered_pricing": [{"range": [0, 9], "input_cost_per_token": 3}]}}`:           "input_cost_per_token is 3",
		priced + `"tiered_pricing": [{"range": ["32k", "1m"], "input_cost_per_token": 3e-6}]}}`: `"m": a range of tiered_pricing begins with "32k"`,
		priced + `"search_context_cost_per_query": {"search_context_size_medium": "n/a"}}}`:     `search_context_size_medium is "n/a"`,
		priced + `"provider_specific_entry": {"fast": -6}}}`:                                    `provider_specific_entry.fast is "-6"`,
	} {
		if _, err := ParseLiteLLM([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", file, err, want)
		}
	}
}

func TestPriceFilesThatTakeTooMuchWorkAreRefused(t *testing.T) {
	var bands strings.Builder
	for i := range 500 {
		fmt.Fprintf(&bands, `, "input_cost_per_token_above_%dk_tokens": 1e-6`, i+1)
	}
	for want, fields := range map[string]string{
		"values, the limit is": `, "x": [` + strings.Repeat("1,", maxFileValues) + "1]",
		"combinations":         bands.String(),
	} {
		_, err := ParseLiteLLM([]byte(`{"m": {"input_cost_per_token": 1e-6` + fields + "}}"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMaxOutputTokensOfAPriceFile(t *testing.T) {
	for value, want := range map[string]int64{`4096`: 4096, `"4096"`: 4096, `"n/a"`: 0, `null`: 0} {
		prices, err := ParseLiteLLM([]byte(`{"m": {"input_cost_per_token": 1e-6, "max_output_tokens": ` + value + "}}"))
		if err != nil || prices["m"].limits().Output != want {
			t.Errorf("%s: got %v, %v, want %d", value, prices, err, want)
		}
	}
}
