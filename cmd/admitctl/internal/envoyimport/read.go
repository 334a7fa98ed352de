package envoyimport

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
)

// domain is the descriptors of one domain, from all files.
type domain struct {
	at          filePosition
	name        string
	descriptors []*configured
}

// configured is one descriptor in a configuration file, with its nested descriptors.
type configured struct {
	at  filePosition
	key string
	// value is empty to match any value.
	value  string
	limit  *limit
	shadow bool
	// shared means that all values matching the `*` share one counter (share_threshold).
	shared bool
	quota  bool
	nested []*configured
}

// limit is a descriptor's rate_limit.
type limit struct {
	at, unitAt filePosition
	unit       string
	requests   int64
	unlimited  bool
	name       string
	replaces   []string
}

// units are those of the reference service, with their lengths in seconds.
var units = map[string]int64{
	"second": 1, "minute": 60, "hour": 3600, "day": 86400, "week": 7 * 86400, "month": 30 * 86400, "year": 365 * 86400,
}

func unitNames() []string {
	return []string{"second", "minute", "hour", "day", "week", "month", "year"}
}

var (
	rootKeys       = []string{"domain", "descriptors"}
	descriptorKeys = []string{
		"key", "value", "rate_limit", "descriptors", "shadow_mode", "detailed_metric", "value_to_metric", "share_threshold", "quota_mode",
		"metadata",
	}
	limitKeys = []string{"unit", "requests_per_unit", "unlimited", "name", "replaces"}
	allKeys   = slices.Concat(rootKeys, descriptorKeys, limitKeys)
)

// known returns the pairs of a mapping whose key is one of names. The reference service
// accepts each of its keys in any mapping, and ignores those that are misplaced.
func (r *reader) known(node *yaml.Node, what string, names []string) []pair {
	return slices.DeleteFunc(r.pairs(node, what), func(p pair) bool {
		switch key := p.key.Value; {
		case slices.Contains(names, key):
			return false
		case slices.Contains(allKeys, key):
			r.note(r.at(p.key), "%s has no effect in %s, as in envoyproxy/ratelimit", key, what)
		case !r.stopped:
			message, _ := policy.Unknown("key", key[:min(len(key), 80)], names)
			r.fail(r.at(p.key), "%s", message)
		}
		return true
	})
}

// config reads one domain. Files with the same domain are merged, as with the reference service's
// MERGE_DOMAIN_CONFIG.
func (r *reader) config(node *yaml.Node) {
	d := &domain{at: r.at(node)}
	for _, p := range r.known(node, "a mapping with domain and descriptors", rootKeys) {
		if p.key.Value == "domain" {
			d.at, d.name = r.at(p.value), r.text(p.value)
		} else {
			d.descriptors = r.list(p.value, 1)
		}
	}
	switch i := slices.IndexFunc(r.domains, func(o *domain) bool { return o.name == d.name }); {
	case d.name == "":
		r.fail(d.at, "expected a domain")
	case i >= 0:
		r.note(d.at, "domain %q is merged with %s", d.name, r.domains[i].at)
		r.domains[i].descriptors = append(r.domains[i].descriptors, d.descriptors...)
	case len(r.domains) == admission.MaxPools:
		r.stop(d.at, "expected at most %d domains", admission.MaxPools)
	default:
		r.domains = append(r.domains, d)
	}
}

func (r *reader) list(node *yaml.Node, depth int) (list []*configured) {
	for _, item := range r.items(node, "a list of descriptors") {
		r.descriptors++
		if r.descriptors > maxDescriptors {
			r.stop(r.at(item), "expected at most %d descriptors with aliases expanded", maxDescriptors)
		}
		if r.tooDeep(item, depth) {
			break
		}
		list = append(list, r.descriptor(item, depth))
	}
	return list
}

// checkUnique reports an error for sibling descriptors with the same key and value, at any depth.
func (r *reader) checkUnique(list []*configured) {
	seen := make(map[[2]string]filePosition, len(list))
	for _, d := range list {
		id := [2]string{d.key, d.value}
		if first, twice := seen[id]; twice && d.key != "" {
			r.fail(d.at, "key %q with value %q is given twice, first at %s", d.key, d.value, first)
		} else {
			seen[id] = d.at
		}
		r.checkUnique(d.nested)
	}
}

func (r *reader) descriptor(node *yaml.Node, depth int) *configured {
	d := &configured{at: r.at(node)}
	for _, p := range r.known(node, "a descriptor", descriptorKeys) {
		switch p.key.Value {
		case "key":
			d.key = r.text(p.value)
		case "value":
			d.value = r.text(p.value)
		case "rate_limit":
			d.limit = r.limit(p.value, d.limit)
		case "descriptors":
			d.nested = r.list(p.value, depth+1)
		case "shadow_mode":
			d.shadow = r.flag(p.value)
		case "share_threshold":
			d.shared = r.flag(p.value)
		case "quota_mode":
			d.quota = r.flag(p.value)
		case "detailed_metric", "value_to_metric":
			if r.flag(p.value) {
				r.note(r.at(p.key), "%s is not supported: metrics are per rule", p.key.Value)
			}
		case "metadata":
			if len(p.value.Content) > 0 {
				r.note(r.at(p.key), "metadata is not supported: responses will not carry it")
			}
		}
	}
	if d.key == "" && node.Kind == yaml.MappingNode {
		r.fail(d.at, "expected a key")
	}
	if d.limit != nil {
		r.checkLimit(d.limit)
	}
	return d
}

// limit reads a rate_limit into l. l is nil, or holds the fields of the descriptor's earlier
// rate_limit, such as one from a YAML merge key.
func (r *reader) limit(node *yaml.Node, l *limit) *limit {
	if node.Kind != yaml.MappingNode {
		if !isNull(node) {
			r.expected(node, "a rate limit")
		}
		return nil
	}
	if l == nil {
		l = &limit{}
	}
	l.at = r.at(node)
	for _, p := range r.known(node, "a rate limit", limitKeys) {
		switch p.key.Value {
		case "unit":
			l.unitAt, l.unit = r.at(p.value), strings.ToLower(r.text(p.value))
		case "requests_per_unit":
			l.requests = r.number(p.value)
		case "unlimited":
			l.unlimited = r.flag(p.value)
		case "name":
			l.name = r.text(p.value)
		case "replaces":
			l.replaces = r.replaces(p.value)
		}
	}
	return l
}

func (r *reader) replaces(node *yaml.Node) (names []string) {
	for _, item := range r.items(node, "a list such as [{name: other}]") {
		name := ""
		for _, p := range r.known(item, "an entry such as {name: other}", []string{"name"}) {
			name = r.text(p.value)
		}
		if name == "" && item.Kind == yaml.MappingNode {
			r.fail(r.at(item), "expected the name of a limit to replace")
		}
		names = append(names, name)
	}
	return names
}

func (r *reader) checkLimit(l *limit) {
	switch valid := units[l.unit] > 0; {
	case l.unlimited && valid:
		r.fail(l.at, "unit cannot be combined with unlimited")
	case l.unlimited || valid:
	case l.unit == "":
		r.fail(l.at, "expected a unit")
	default:
		message, _ := policy.Unknown("unit", l.unit, unitNames())
		r.fail(l.unitAt, "%s", message)
	}
	if l.name != "" && slices.Contains(l.replaces, l.name) {
		r.fail(l.at, "limit %q cannot replace itself", l.name)
	}
}
