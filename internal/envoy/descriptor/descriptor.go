// Package descriptor matches the descriptors of Envoy's rate limit requests against a pool's rules, and turns
// them into bucket charges. The engine sees only those charges, not the descriptors.
package descriptor

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
)

// Entry is a key of a descriptor with its value.
type Entry struct {
	Key, Value string
	// Path means that Value is a decoded path. Both it and a rule's pattern are folded (see FoldPath), unless the rule is unlimited.
	Path bool
	// Exact means that Value is no path, even if Key is PathKey.
	Exact bool
}

// Rules are the compiled Envoy rules of one pool. They are immutable.
type Rules struct {
	// groups holds the rules that use Match, indexed by their sorted keys.
	groups map[string]*group
	// ordered holds the rules that use Entries, indexed by their keys in the order given.
	ordered map[string]*group
}

// group holds the rules that have the same keys, in policy order.
type group struct {
	// exact indexes the rules without a wildcard by their values. Among duplicates, the first wins.
	exact map[string]*Rule
	open  []*Rule
	// all has both kinds. A descriptor with a path is tried against each, because exact is not folded.
	all []*Rule
}

// Rule is one Envoy rule of a pool, compiled for matching. place is its index in the pool's list of rules.
type Rule struct {
	admission.EnvoyRule
	place int
	// patterns are compiled from the rule's Entries in order, or from its Match sorted by key.
	patterns []pattern
	// owned means that the rule charges a TENANT bucket, and keyed that it charges a KEY bucket.
	owned, keyed bool
}

// Compile indexes a pool's Envoy rules for matching. The pool's policy must be valid.
func Compile(p *admission.PoolPolicy) *Rules {
	r := &Rules{groups: make(map[string]*group), ordered: make(map[string]*group)}
	for i := range p.Envoy {
		if rule := newRule(p, i); len(rule.Entries) > 0 {
			add(r.ordered, rule)
		} else {
			add(r.groups, rule)
		}
	}
	return r
}

func newRule(p *admission.PoolPolicy, place int) *Rule {
	rule := &Rule{EnvoyRule: p.Envoy[place], place: place}
	for _, key := range slices.Sorted(maps.Keys(rule.Match)) {
		rule.patterns = append(rule.patterns, newPattern(key, rule.Match[key], splitPrefix))
	}
	for _, e := range rule.Entries {
		p := newPattern(e.Key, e.Value, splitWildcards)
		p.shared = e.Shared
		rule.patterns = append(rule.patterns, p)
	}
	for _, b := range p.Buckets {
		if slices.Contains(rule.Buckets, b.Name) {
			rule.owned = rule.owned || b.Scope == admission.ScopeTenant
			rule.keyed = rule.keyed || b.Scope == admission.ScopeKey
		}
	}
	return rule
}

func add(groups map[string]*group, rule *Rule) {
	var keys, values []string
	for _, p := range rule.patterns {
		keys, values = append(keys, p.key), append(values, p.texts[0])
	}
	g := groups[joined(keys)]
	if g == nil {
		g = &group{exact: make(map[string]*Rule)}
		groups[joined(keys)] = g
	}
	g.all = append(g.all, rule)
	if slices.ContainsFunc(rule.patterns, pattern.open) {
		g.open = append(g.open, rule)
	} else if at := joined(values); g.exact[at] == nil {
		g.exact[at] = rule
	}
}

// joined encodes strings as one map key. Each is prefixed by its length, so different lists never collide.
func joined(texts []string) string {
	var b strings.Builder
	for _, s := range texts {
		b.WriteString(strconv.Itoa(len(s)))
		b.WriteByte(':')
		b.WriteString(s)
	}
	return b.String()
}

// Match returns the first rule that matches the descriptor, or nil.
func (r *Rules) Match(d []Entry) (found *Rule) {
	if len(r.groups) > 0 {
		found = first(r.groups, sorted(d), true)
	}
	if len(r.ordered) > 0 {
		if rule := first(r.ordered, d, false); rule != nil && (found == nil || rule.place < found.place) {
			return rule
		}
	}
	return found
}

// UnknownKeys returns the descriptor's keys if no rule has that combination of keys, so that no values could
// match. Otherwise it returns nil.
func (r *Rules) UnknownKeys(d []Entry) []string {
	keys, _ := split(d)
	if r.ordered[joined(keys)] != nil || r.groups[joined(slices.Sorted(slices.Values(keys)))] != nil {
		return nil
	}
	return keys
}

// KeySets returns the distinct combinations of keys that the rules use, each joined by commas, in sorted order.
func (r *Rules) KeySets() []string {
	var sets []string
	for _, groups := range []map[string]*group{r.groups, r.ordered} {
		for _, g := range groups {
			var keys []string
			for _, p := range g.all[0].patterns {
				keys = append(keys, p.key)
			}
			sets = append(sets, strings.Join(keys, ","))
		}
	}
	slices.Sort(sets)
	return slices.Compact(sets)
}

func sorted(d []Entry) []Entry {
	d = slices.Clone(d)
	slices.SortFunc(d, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return d
}

func split(d []Entry) (keys, values []string) {
	keys, values = make([]string, len(d)), make([]string, len(d))
	for i, e := range d {
		keys[i], values[i] = e.Key, e.Value
	}
	return keys, values
}

// first returns the first rule whose patterns match the entries one by one, or nil. byKey is as for withFoldedPaths.
// An unlimited rule exempts only the spelling that it names: the application may serve /HEALTHZ from another route.
func first(groups map[string]*group, d []Entry, byKey bool) *Rule {
	keys, values := split(d)
	g := groups[joined(keys)]
	if g == nil {
		return nil
	}
	found, candidates := g.exact[joined(values)], g.open
	folded := withFoldedPaths(d, byKey)
	if slices.ContainsFunc(folded, func(e Entry) bool { return e.Path }) {
		found, candidates = nil, g.all
	}
	for _, rule := range candidates {
		if found != nil && found.place < rule.place {
			break
		}
		entries, matches := folded, pattern.matches
		if rule.Unlimited {
			entries, matches = d, pattern.matchesExactly
		}
		if slices.EqualFunc(rule.patterns, entries, matches) {
			return rule
		}
	}
	return found
}

// Part returns the charge for a matching descriptor with the given number of hits.
func (r *Rule) Part(d []Entry, hits int64) admission.TakePart {
	d = withFoldedPaths(d, len(r.Entries) == 0)
	part := admission.TakePart{Category: r.Category, Buckets: r.Buckets, Tokens: hits, Shadow: r.Shadow}
	if r.owned || r.Tenant != "" {
		part.Tenant = r.tenant(d)
	}
	if r.keyed {
		part.Key, part.WhenFull = r.id(d, basicRune), r.whenFull()
	}
	return part
}

func (r *Rule) whenFull() admission.WhenFull {
	switch {
	case !slices.ContainsFunc(r.patterns, pattern.distinguishes):
		return admission.FullGrow // the rule needs only one key, so add it even to a full KEY bucket
	case r.DenyWhenFull:
		return admission.FullDeny
	}
	return admission.FullAllow
}
