package envoyimport_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
)

// given is a descriptor of a generated configuration. limit is how much it allows, by
// which it is known, 0 for none.
type given struct {
	key, value string
	limit      int
	nested     []given
}

// keysInOrder are those that may be nested in one another, in this order alone: there it
// counts, here it does not.
const keysInOrder = "abc"

// configuration draws descriptors side by side, each limit another.
func configuration(t *rapid.T, from int, limits *int) (list []given) {
	taken := map[string]bool{}
	for range rapid.IntRange(min(from, 1), 3).Draw(t, "descriptors") {
		at := rapid.IntRange(from, len(keysInOrder)-1).Draw(t, "key")
		g := given{key: keysInOrder[at : at+1], value: rapid.SampledFrom([]string{"", "*", "x*", "xy*", "x", "xy", "z"}).Draw(t, "value")}
		if taken[g.key+g.value] {
			continue
		}
		taken[g.key+g.value] = true
		if rapid.Bool().Draw(t, "limited") {
			*limits++
			g.limit = *limits
		}
		if at+1 < len(keysInOrder) && rapid.Bool().Draw(t, "nested") {
			g.nested = configuration(t, at+1, limits)
		}
		list = append(list, g)
	}
	return list
}

func written(list []given) string {
	var all []string
	for _, g := range list {
		text := fmt.Sprintf("{key: %s, value: %q", g.key, g.value)
		if g.limit > 0 {
			text += fmt.Sprintf(", rate_limit: {unit: day, requests_per_unit: %d}", g.limit)
		}
		all = append(all, text+", descriptors: "+written(g.nested)+"}")
	}
	return "[" + strings.Join(all, ", ") + "]"
}

// lookup finds the limit of a request's descriptor as the reference service does: at each
// level the value, then the first beginning of it, then the key, and never back.
func lookup(list []given, entries []descriptor.Entry) int {
	var found *given
	for _, fits := range []func(g *given, value string) bool{
		func(g *given, value string) bool { return g.value != "" && g.value == value },
		func(g *given, value string) bool {
			head, open := strings.CutSuffix(g.value, "*")
			return open && strings.HasPrefix(value, head)
		},
		func(g *given, _ string) bool { return g.value == "" },
	} {
		for i := range list {
			if found == nil && list[i].key == entries[0].Key && fits(&list[i], entries[0].Value) {
				found = &list[i]
			}
		}
	}
	switch {
	case found == nil:
		return 0
	case len(entries) == 1:
		return found.limit
	}
	return lookup(found.nested, entries[1:])
}

// Whatever a configuration has, each descriptor meets the limit that it met there.
func TestEachDescriptorMeetsItsLimit(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		limits := 0
		list := configuration(rt, 0, &limits)
		if limits > admission.MaxBuckets {
			rt.Skip("more limits than a pool has buckets")
		}
		text := "domain: d\ndescriptors: " + written(list) + "\n"
		s := serve(t, text)
		for chosen := 1; chosen < 1<<len(keysInOrder); chosen++ {
			var entries []descriptor.Entry
			for i := range len(keysInOrder) {
				if chosen&(1<<i) != 0 {
					value := rapid.SampledFrom([]string{"", "x", "xy", "xyz", "xz", "z", "q"}).Draw(rt, "asked")
					entries = append(entries, descriptor.Entry{Key: keysInOrder[i : i+1], Value: value})
				}
			}
			want, got := "", ""
			if limit := lookup(list, entries); limit > 0 {
				want = fmt.Sprintf("%d-per-day", limit)
			}
			if rule := s.rules.Match(entries); rule != nil && !rule.Unlimited {
				got = rule.Buckets[0]
			}
			if got != want {
				rt.Fatalf("%v meets %q, want %q\n%s", entries, got, want, text)
			}
		}
	})
}
