package envoyimport

import (
	"cmp"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// convert returns the pool of a domain.
func convert(d *domain, poolNames names, to *report) (*admitv1.Pool, error) {
	// By default the reference service honors a descriptor's own limit and sends no headers.
	pool := &admitv1.Pool{Name: d.name, Envoy: &admitv1.Envoy{DescriptorLimits: true, OmitHeaders: true}}
	if !isName(d.name) {
		pool.Name, pool.Envoy.Domain = poolNames.uniqueName(nameCharacters(d.name), d.name), d.name
	}
	m := &importer{report: to, pool: pool}
	limits := countLimits(d.descriptors)
	if limits <= admission.MaxEnvoyRules {
		m.level(nil, d.descriptors)
	}
	if limits > admission.MaxEnvoyRules || m.full() {
		return nil, fileError(d.at.finding("domain %q needs at least %d rules, and a pool has at most %d: "+
			"replace values that have the same limit with one descriptor without a value",
			d.name, max(limits, len(m.pool.Envoy.Rules)), admission.MaxEnvoyRules))
	}
	nameRules(pool.Envoy.Rules)
	m.assignBuckets()
	m.resolveReplaces()
	core, violations := policy.FromProto(&admitv1.Policy{Pools: []*admitv1.Pool{m.pool}})
	violations = append(violations, core.Validate()...)
	if len(violations) == 0 {
		return m.pool, nil
	}
	var wrong []Finding
	for _, v := range violations[:min(len(violations), MaxProblems)] {
		wrong = append(wrong, d.at.finding("cannot be expressed in a policy: %s: %s", v.Field, v.Message))
	}
	return nil, fileError(wrong...)
}

func countLimits(list []*configured) (n int) {
	for _, d := range list {
		n += countLimits(d.nested)
		if d.limit != nil {
			n++
		}
	}
	return n
}

// importer writes the rules of one domain.
type importer struct {
	*report
	pool *admitv1.Pool
	// limited lists the rules that come from a rate_limit.
	limited []limitRule
}

// limitRule is a rule with the rate_limit that it comes from.
type limitRule struct {
	*admitv1.EnvoyRule
	limit *limit
}

func (m *importer) full() bool { return len(m.pool.Envoy.Rules) > admission.MaxEnvoyRules }

// level adds the rules for a list of sibling descriptors. above is the path of their parents.
//
// The reference service tries the exact value, then a pattern, then the key alone, and never
// backtracks. In admit, the first matching rule decides. So the rules are added in that order. If a
// specific descriptor has no limit where a later, broader one has, an unlimited rule between them
// (a shield) keeps the broader limit from applying.
func (m *importer) level(above []*configured, list []*configured) {
	sorted := slices.Clone(list)
	first := map[string]int{}
	for i, d := range slices.Backward(list) {
		first[d.key] = i
	}
	slices.SortStableFunc(sorted, func(a, b *configured) int { return cmp.Or(first[a.key]-first[b.key], a.breadth()-b.breadth()) })
	limits := make([][][]*configured, len(sorted))
	// broad lists, by key, the descriptors that match several values and have limits. Only those need a shield.
	broad := map[string][]int{}
	for i, d := range sorted {
		limits[i] = limitsOf(append(slices.Clone(above), d))
		if len(limits[i]) > 0 && d.breadth() > 0 {
			broad[d.key] = append(broad[d.key], i)
		}
	}
	for i, d := range sorted {
		path := append(slices.Clone(above), d)
		if d.limit != nil {
			m.rule(path, d)
		}
		m.level(path, d.nested)
		for _, j := range broad[d.key] {
			if j > i && !m.full() && overlap(d.pattern(), sorted[j].pattern()) {
				limits[i] = m.shield(path, limits[i], limits[j])
			}
		}
		m.reportUnsupported(d)
	}
}

// limitsOf returns every path that ends in a limit, at or below the last descriptor of path.
func limitsOf(path []*configured) (all [][]*configured) {
	last := path[len(path)-1]
	if last.limit != nil {
		all = append(all, path)
	}
	for _, d := range last.nested {
		all = append(all, limitsOf(append(slices.Clone(path), d))...)
	}
	return all
}

// shield adds the unlimited rules that keep a broader sibling's limits from applying to requests that match path
// (see level). later lists the sibling's paths that have a limit. own lists the paths at or below path that
// already have a rule; shield returns it with the new paths appended.
func (m *importer) shield(path []*configured, own, later [][]*configured) [][]*configured {
	for _, other := range later {
		open := slices.Concat(path, other[len(path):])
		if slices.ContainsFunc(own, func(o []*configured) bool { return slices.EqualFunc(o, open, (*configured).covers) }) {
			continue
		}
		own = append(own, open)
		m.addRule(pathName(path)+".open", open).Unlimited = true
	}
	return own
}

// addRule appends a rule for a path.
func (m *importer) addRule(name string, path []*configured) *admitv1.EnvoyRule {
	rule := &admitv1.EnvoyRule{Name: name}
	for _, d := range path {
		rule.Entries = append(rule.Entries, &admitv1.EnvoyEntry{Key: d.key, Value: d.pattern(), Shared: d.shared && d.breadth() == 1})
	}
	m.pool.Envoy.Rules = append(m.pool.Envoy.Rules, rule)
	return rule
}

// rule writes the rule of a descriptor that has a limit.
func (m *importer) rule(path []*configured, d *configured) {
	rule := m.addRule(cmp.Or(d.limit.name, pathName(path)), path)
	rule.Unlimited, rule.Shadow = d.limit.unlimited, d.shadow && !d.limit.unlimited
	m.limited = append(m.limited, limitRule{rule, d.limit})
}

// resolveReplaces translates the limit names in `replaces`, which need not be unique, to rule
// names.
func (m *importer) resolveReplaces() {
	rules := map[string][]string{}
	for _, r := range m.limited {
		rules[r.limit.name] = append(rules[r.limit.name], r.Name)
	}
	for _, r := range m.limited {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(r.limit.replaces))) {
			if len(rules[name]) == 0 {
				m.note(r.limit.at, "replaces has no effect: no limit of the domain is named %q", name)
			}
			r.Replaces = append(r.Replaces, rules[name]...)
		}
	}
}

// reportUnsupported reports the descriptor's options that have no equivalent in admit.
func (m *importer) reportUnsupported(d *configured) {
	if d.quota {
		m.lose(d.at, "quota_mode is not supported: the limit will be enforced like any other")
	}
	if d.value == "" && strings.HasSuffix(d.key, "*") {
		m.lose(d.at, "a key ending in * is not supported as a wildcard: it is matched literally")
	}
	if d.shared && d.breadth() != 1 {
		m.note(d.at, "share_threshold has no effect unless the value has a *")
	}
}
