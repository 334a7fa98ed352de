package envoyimport_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// given is a descriptor of a generated configuration. limit is how much it allows, by
// which it is known, 0 for none.
type given struct {
	key, value string
	limit      int
	nested     []given
}

var keys = rapid.SampledFrom([]string{"a", "b"})

const deepest = 3

// configuration draws descriptors side by side, each limit another.
func configuration(t *rapid.T, depth int, limits *int) (list []given) {
	taken := map[string]bool{}
	for range rapid.IntRange(1, 4).Draw(t, "descriptors") {
		values := []string{"", "*", "x*", "xy*", "*z", "x*z", "*y*", "x", "xy", "z"}
		g := given{key: keys.Draw(t, "key"), value: rapid.SampledFrom(values).Draw(t, "value")}
		if taken[g.key+g.value] {
			continue
		}
		taken[g.key+g.value] = true
		if rapid.Bool().Draw(t, "limited") {
			*limits++
			g.limit = *limits
		}
		if depth < deepest && rapid.Bool().Draw(t, "nested") {
			g.nested = configuration(t, depth+1, limits)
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
// level the value, then the first pattern, then the key, and never back.
func lookup(list []given, entries []descriptor.Entry) int {
	var found *given
	for _, fits := range []func(g *given, value string) bool{
		func(g *given, value string) bool { return g.value != "" && g.value == value },
		func(g *given, value string) bool {
			matched, _ := path.Match(g.value, value)
			return strings.Contains(g.value, "*") && matched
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
		list := configuration(rt, 1, &limits)
		if limits > admission.MaxPoolBuckets {
			rt.Skip("more limits than a pool has buckets")
		}
		text := "domain: d\ndescriptors: " + written(list) + "\n"
		s := serve(t, text)
		for range 50 {
			var entries []descriptor.Entry
			for range rapid.IntRange(1, deepest).Draw(rt, "entries") {
				value := rapid.SampledFrom([]string{"", "x", "xy", "xyz", "xz", "z", "q"}).Draw(rt, "asked")
				entries = append(entries, descriptor.Entry{Key: keys.Draw(rt, "key"), Value: value})
			}
			want, got := lookup(list, entries), 0
			if rule := s.rules.Match(entries); rule != nil && !rule.Unlimited {
				buckets := s.Policy.Pools[0].Buckets
				got = int(buckets[slices.IndexFunc(buckets, func(b *admitv1.Bucket) bool { return b.Name == rule.Buckets[0] })].GetCapacity())
			}
			if got != want {
				rt.Fatalf("%v meets a limit of %d, want %d\n%s", entries, got, want, text)
			}
		}
	})
}
