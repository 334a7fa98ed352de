package envoyimport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// convert returns the pool of a domain.
func convert(d *domain, poolNames names, to *report) (*admitv1.Pool, error) {
	m := &importer{report: to, pool: &admitv1.Pool{Name: d.name, Envoy: &admitv1.Envoy{}}, names: names{}}
	limits := countLimits(d.descriptors)
	if limits <= admission.MaxEnvoyRules {
		m.level(nil, d.descriptors)
	}
	if limits > admission.MaxEnvoyRules || m.full() {
		return nil, fileError(d.at.finding("domain %q needs at least %d rules, and a pool has at most %d: "+
			"replace values that have the same limit with one descriptor without a value",
			d.name, max(limits, len(m.pool.Envoy.Rules)), admission.MaxEnvoyRules))
	}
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
		if n += countLimits(d.nested); d.limit != nil {
			n++
		}
	}
	return n
}

// importer writes the rules of one domain.
type importer struct {
	*report
	pool  *admitv1.Pool
	names names
	// paths are those of the limits that have a rule.
	paths [][]*configured
}

func (m *importer) full() bool { return len(m.pool.Envoy.Rules) > admission.MaxEnvoyRules }

// level writes the rules of descriptors side by side, under those that they are nested
// in. The reference service looks for the value first, then for a beginning of it, then
// for the key alone, and never goes back; here the first rule that matches decides. So
// they stand in that order, and where the more specific one leaves open what a later one
// limits, a rule between them lets it pass.
func (m *importer) level(above []*configured, list []*configured) {
	sorted := slices.Clone(list)
	first := map[string]int{}
	for i, d := range slices.Backward(list) {
		first[d.key] = i
	}
	slices.SortStableFunc(sorted, func(a, b *configured) int { return cmp.Or(first[a.key]-first[b.key], a.breadth()-b.breadth()) })
	limits := make([][]map[string]string, len(sorted))
	// Only a descriptor that takes several values and has limits can need a shield.
	broad := map[string][]int{}
	for i, d := range sorted {
		if limits[i] = limitsOf(append(slices.Clone(above), d)); len(limits[i]) > 0 && d.breadth() > 0 {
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
			if value, both := d.common(sorted[j]); both && j > i && !m.full() {
				limits[i] = m.shield(path, value, limits[i], limits[j])
			}
		}
		m.unequal(d)
	}
}

// breadth is how much of a key's values a descriptor takes: one, some or all.
func (d *configured) breadth() int {
	switch {
	case d.value == "":
		return 2
	case strings.HasSuffix(d.value, "*"):
		return 1
	}
	return 0
}

// takes says whether the descriptor takes values of another's key.
func (d *configured) takes(value string) bool {
	prefix, open := strings.CutSuffix(d.value, "*")
	return d.value == "" || open && strings.HasPrefix(value, prefix)
}

// common returns the values that two descriptors of a key both take, as match has them.
func (d *configured) common(o *configured) (value string, both bool) {
	if o.takes(d.value) {
		return openValue(d.value), true
	}
	return openValue(o.value), d.takes(o.value)
}

// limitsOf returns the paths with a limit from a descriptor down, as match has them.
func limitsOf(path []*configured) (all []map[string]string) {
	last := path[len(path)-1]
	if match := matchOf(path); last.limit != nil && len(match) == len(path) {
		all = append(all, match)
	}
	for _, d := range last.nested {
		all = append(all, limitsOf(append(slices.Clone(path), d))...)
	}
	return all
}

// shield lets pass what a later descriptor limits and the last of path does not, of a
// value that both take. It returns own, the matches from that one down, with those it adds.
func (m *importer) shield(path []*configured, value string, own, later []map[string]string) []map[string]string {
	for _, match := range later {
		match = maps.Clone(match)
		match[path[len(path)-1].key] = value
		if slices.ContainsFunc(own, func(o map[string]string) bool { return policy.Covers(o, match) }) {
			continue
		}
		own = append(own, match)
		m.pool.Envoy.Rules = append(m.pool.Envoy.Rules, &admitv1.EnvoyRule{
			Name: m.names.like(pathName(path) + ".open"), Match: match, Unlimited: true,
		})
	}
	return own
}

func openValue(v string) string {
	if v == "" {
		return "*"
	}
	return v
}

func matchOf(path []*configured) map[string]string {
	match := make(map[string]string, len(path))
	for _, d := range path {
		match[d.key] = openValue(d.value)
	}
	return match
}

// rule writes the rule of a descriptor that has a limit.
func (m *importer) rule(path []*configured, d *configured) {
	match := matchOf(path)
	if len(match) < len(path) {
		m.lose(d.at, "a descriptor with a repeated key is not supported: it will not be limited")
		return
	}
	name := d.limit.name
	if name == "" {
		name = pathName(path)
	}
	rule := &admitv1.EnvoyRule{Name: m.names.like(name), Match: match, Unlimited: d.limit.unlimited}
	if !rule.Unlimited {
		bucket, ok := m.bucket(d.limit)
		if !ok {
			m.lose(d.at, "a pool has at most %d different limits: this one will not be enforced", admission.MaxBuckets)
			return
		}
		rule.Buckets, rule.Shadow, rule.Tenant = []string{bucket}, d.shadow, tenantOf(rule.Name, path)
	}
	if m.crossed(path) {
		m.lose(d.at, "the same keys appear above in another order: the first matching limit applies to both")
	}
	m.paths = append(m.paths, path)
	m.pool.Envoy.Rules = append(m.pool.Envoy.Rules, rule)
}

// crossed says whether a rule is there for the same keys and values in another order: there
// that is another descriptor.
func (m *importer) crossed(path []*configured) bool {
	return slices.ContainsFunc(m.paths, func(other []*configured) bool {
		if len(other) != len(path) || slices.EqualFunc(other, path, sameKey) {
			return false
		}
		return !slices.ContainsFunc(path, func(d *configured) bool {
			return !slices.ContainsFunc(other, func(o *configured) bool {
				_, both := d.common(o)
				return sameKey(d, o) && (both || d.value == o.value)
			})
		})
	})
}

func sameKey(a, b *configured) bool { return a.key == b.key }

// tenantOf names whose bucket it is, where not all values with a `*` have their own.
func tenantOf(rule string, path []*configured) string {
	if !slices.ContainsFunc(path, func(d *configured) bool { return d.shared && d.breadth() == 1 }) {
		return "" // which each has
	}
	tenant := rule
	for _, d := range path {
		if d.breadth() > 0 && !(d.shared && d.breadth() == 1) {
			tenant += "/{" + d.key + "}"
		}
	}
	return tenant
}

// bucket returns the name of the bucket with that limit: rules with equal ones share it,
// and each has tenants of its own.
func (m *importer) bucket(l *limit) (name string, ok bool) {
	b := &admitv1.Bucket{Name: fmt.Sprintf("%d-per-%s", l.requests, l.unit), Scope: admitv1.Bucket_TENANT}
	if l.requests == 0 {
		b.Name, b.Blocked = "nothing", true
	} else {
		b.Capacity, b.Refill = &l.requests, &l.requests
		b.Period = durationpb.New(time.Duration(units[l.unit]) * time.Second)
	}
	if slices.ContainsFunc(m.pool.Buckets, func(o *admitv1.Bucket) bool { return o.GetName() == b.GetName() }) {
		return b.GetName(), true
	}
	if len(m.pool.Buckets) == admission.MaxBuckets {
		return "", false
	}
	m.pool.Buckets = append(m.pool.Buckets, b)
	return b.GetName(), true
}

// unequal tells what of a descriptor has no equal.
func (m *importer) unequal(d *configured) {
	if d.limit != nil && len(d.limit.replaces) > 0 {
		m.lose(d.limit.at, "replaces is not supported: every limit that matches a request's descriptors applies")
	}
	if d.quota {
		m.lose(d.at, "quota_mode is not supported: the limit will be enforced like any other")
	}
	if strings.Contains(strings.TrimSuffix(d.value, "*"), "*") {
		m.lose(d.at, "a * inside a value is not supported as a wildcard: it is matched literally")
	}
	if d.value == "" && strings.HasSuffix(d.key, "*") {
		m.lose(d.at, "a key ending in * is not supported as a wildcard: it is matched literally")
	}
	if d.shared && d.breadth() != 1 {
		m.note(d.at, "share_threshold has no effect unless the value ends in *")
	}
}

// names are those in use, of rules or of pools.
type names map[string]bool

// like returns a valid, unused name that resembles the given one.
func (used names) like(like string) string {
	const most = 64
	like = strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("._-", c) {
			return c
		}
		return '-'
	}, like)
	name := like[:min(len(like), most)]
	for n := 2; used[name]; n++ {
		suffix := fmt.Sprintf("-%d", n)
		name = like[:min(len(like), most-len(suffix))] + suffix
	}
	used[name] = true
	return name
}

// pathName names a rule by the keys and values that lead to it.
func pathName(path []*configured) string {
	var parts []string
	for _, d := range path {
		part := d.key
		if d.value != "" {
			part += "_" + strings.TrimSuffix(d.value, "*")
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ".")
}
