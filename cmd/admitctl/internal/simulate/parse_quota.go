package simulate

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

// keyValues are the values of one key: a list, or prefix1 to prefix<count>.
type keyValues struct {
	list   []string
	prefix string
	count  int64
}

// keys reads {user: u7}, {user: [u1, u2]} or {user: {prefix: u, count: 100}}.
func (r *parser) keys(node *yaml.Node) map[string]keyValues {
	keys := map[string]keyValues{}
	for _, key := range r.Named(node, "values by key, such as {user: u7}") {
		keys[key.Key.Value] = r.keyValues(key.Value, r.KeyValue)
	}
	return keys
}

// keyValues reads one value, a list, or {prefix, count}.
func (r *parser) keyValues(node *yaml.Node, one func(*yaml.Node) string) (v keyValues) {
	switch node.Kind {
	case yaml.SequenceNode:
		r.list(node, "values", func(item *yaml.Node) { v.list = append(v.list, one(item)) })
	case yaml.MappingNode:
		for _, p := range r.Known(node, "{prefix, count}", "key", []string{"prefix", "count"}) {
			if p.Key.Value == "prefix" {
				v.prefix = r.label(p.Value)
			} else {
				v.count = r.Number(p.Value, 1, maxJobs)
			}
		}
		if v.count == 0 {
			r.Fail(node, "expected count: the number of values")
		}
	default:
		v.list = []string{one(node)}
	}
	return v
}

// checkNames reports the meters, keys and buckets of a stream that its pool lacks. The
// cluster ignores some of them, but in a workload they are typing errors.
func (r *parser) checkNames(s *Stream, pool *admission.PoolPolicy) {
	meter := func(b admission.BucketPolicy) string { return b.Meter }
	for _, field := range []struct {
		name, kind string
		of         func(admission.BucketPolicy) string
	}{
		{"costs", "meter", meter},
		{"actual_costs", "meter", meter},
		{"keys", "key", func(b admission.BucketPolicy) string { return b.Key }},
		{"observed", "bucket", func(b admission.BucketPolicy) string { return b.Name }},
	} {
		node := s.given[field.name]
		if node == nil || node.Kind != yaml.MappingNode {
			continue
		}
		known := map[string]bool{}
		for _, b := range pool.Buckets {
			known[field.of(b)] = true
		}
		delete(known, "")
		for i := 0; i < len(node.Content); i += 2 {
			if name := node.Content[i]; !known[name.Value] {
				r.Fail(name, "%s", unknown(field.kind, name.Value, slices.Sorted(maps.Keys(known))))
			}
		}
	}
}

// checkFields reports the fields of a stream that its workers cannot send.
func (r *parser) checkFields(s *Stream) {
	refuse := func(why string, fields ...string) {
		for _, name := range fields {
			if node := s.given[name]; node != nil {
				r.Fail(node, "expected no %s in stream %s: %s", name, s.Name, why)
			}
		}
	}
	if s.by == nil {
		refuse("its jobs are scheduled; list the stream in workers that wait or acquire", "report_limits")
		if s.Ordered && s.given["lock_key"] == nil {
			r.Fail(s.given["ordered"], "expected lock_key in stream %s: it names the jobs to order", s.Name)
		}
		if s.DeadlineAt != 0 {
			refuse("it has deadline_at", "deadline_in")
		}
		return
	}
	refuse("only scheduled jobs have a deadline", "deadline_at", "deadline_in")
	refuse("it is only for scheduled jobs; remove the stream from workers "+s.by.Name, "ordered", "max_attempts")
	if s.by.kind == workSidecar {
		refuse("sidecars hold no permits", "lock_key", "max_hold")
		refuse("sidecars release no permits", "actual_cost", "actual_costs", "observed", "backend", "outage")
	}
}
