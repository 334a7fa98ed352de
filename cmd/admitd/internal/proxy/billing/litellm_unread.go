package billing

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// This file finds the fields of the price file that give no rate and may still change a bill.

const batchTier = "batches"

// fileTiers are the suffixes that are known to be service tiers. Any other suffix may stand for a condition that
// the proxy cannot detect, so its field can make a price a guess.
var fileTiers = []string{"", "flex", "priority", "ultrafast", "balanced", batchTier}

// unreadField is a field of the price file that the proxy cannot price. The calls that it applies to are marked as
// estimated.
type unreadField struct {
	name    string
	applies func(use) bool
}

func always(use) bool { return true }

func having(t provider.Traits) func(use) bool {
	return func(u use) bool { return u.Traits&t != 0 }
}

func using(units ...provider.Unit) func(use) bool {
	return func(u use) bool {
		return slices.ContainsFunc(units, func(unit provider.Unit) bool { return u.Usage[unit] > 0 })
	}
}

// otherFields maps the names of unpriced fields to the calls that they affect; nil means none. The first matching row
// wins. A field that matches no row affects all calls.
var otherFields = []struct {
	names   *regexp.Regexp
	applies func(use) bool
}{
	// Read elsewhere.
	{regexp.MustCompile(`^(tiered_pricing|range|provider_specific_entry\.(fast|us)|search_context_cost_per_query\.search_context_size_medium)$`), nil},
	{regexp.MustCompile(`^(` + usSurcharge + `|` + euSurcharge + `|` + vertexSurcharge + `|` + fedRAMPSurcharge + `)$`), nil},
	{regexp.MustCompile(`^` + windowDiscount), nil},
	// Not prices.
	{regexp.MustCompile(`^(max_\w+|token_count_\w+|metadata|rpm|tpm|output_vector_size|prompt_cache_min_tokens|provider_specific_entry\.realtime_ga_only)$`), nil},
	// The price of the tokens in another currency.
	{regexp.MustCompile(`^(in|out)put_dbu_cost_per_token$`), nil},
	// A response that uses these has a usage field that already makes its price a guess.
	{regexp.MustCompile(`^(google_maps_grounding_cost_per_query|output_cost_per_video_token)$`), nil},

	{regexp.MustCompile(`_decisions$`), func(u use) bool { return u.endpoint == "decisions" }},
	{regexp.MustCompile(`^(input_cost_per|cache_read_input)_image`), having(provider.HasImageInput)},
	{regexp.MustCompile(`^input_cost_per_video`), having(provider.HasVideoInput)},
	{regexp.MustCompile(`^cache_read_input_audio`), having(provider.HasCachedAudio)},
	{regexp.MustCompile(`^input_cost_per_audio`), using(provider.AudioInput)},
	{regexp.MustCompile(`^cache_creation_`), using(provider.CacheWrite, provider.CacheWriteLong)},
	{regexp.MustCompile(`^explicit_cache_read_`), using(provider.CacheRead)},
	{regexp.MustCompile(`^search_free_requests$`), using(provider.WebSearch)},
}

// appliesTo returns a predicate for the calls that an unpriced field affects, or nil if it affects none.
func appliesTo(name string) func(use) bool {
	for _, row := range otherFields {
		if row.names.MatchString(name) {
			return row.applies
		}
	}
	return always
}

// mayBePrice is false for 0, and for descriptions: flags, text and lists of text. Text counts as a price if the
// field's name contains "cost".
func mayBePrice(name string, value any) bool {
	switch v := value.(type) {
	case float64:
		return v != 0
	case map[string]any:
		return len(v) > 0
	case []any:
		return len(v) > 0 && mayBePrice(name, v[0])
	case string:
		return strings.Contains(name, "cost")
	}
	return false
}

// repeatsRate reports whether a field only duplicates a rate that is read from another field.
func repeatsRate(name string, fields map[string]any) bool {
	n, isNumber := fields[name].(float64)
	switch name {
	case "search_context_size_low", "search_context_size_high":
		return isNumber && fields["search_context_size_medium"] == n
	case "output_cost_per_image":
		return fields["output_cost_per_image_token"] != nil
	}
	return false
}

// firstChange returns when the first of a model's scheduled prices takes effect, or the zero time if it cannot tell.
func firstChange(scheduled any) (first time.Time) {
	changes, _ := scheduled.([]any)
	for i, change := range changes {
		fields, _ := change.(map[string]any)
		text, _ := fields["effective_at"].(string)
		if at, _ := time.Parse(time.RFC3339, text); i == 0 || at.Before(first) {
			first = at
		}
	}
	return first
}

// unread returns a model's fields that may change a bill but give no rate, sorted by name. prefix is the path of
// fields within the model, or "" at the top level.
func (all fieldNames) unread(prefix string, fields map[string]any) (found []unreadField) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		inner, isObject := fields[name].(map[string]any)
		switch {
		case isObject && prefix == "" && (name == "provider_specific_entry" || name == "search_context_cost_per_query"):
			found = append(found, all.unread(name+".", inner)...)
		case isObject && prefix == "" && strings.HasSuffix(name, "_config"): // it groups fields that the model also has itself
			own := maps.Clone(inner)
			maps.DeleteFunc(own, func(field string, value any) bool { return reflect.DeepEqual(value, fields[field]) })
			found = append(found, all.unread(name+".", own)...)
		case prefix == "" && name == "scheduled_pricing" && mayBePrice(name, fields[name]):
			from := firstChange(fields[name])
			found = append(found, unreadField{name, func(use) bool { return !time.Now().Before(from) }})
		case mayBePrice(name, fields[name]) && !repeatsRate(name, fields):
			if applies := all.of(prefix + name).unreadIn; applies != nil {
				found = append(found, unreadField{prefix + name, applies})
			}
		}
	}
	return found
}
