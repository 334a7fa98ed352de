package simulate

import (
	"maps"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

// expectation reads `name: {selectors, bounds}`, or `name: true` for an invariant such as fair_bound.
func (r *parser) expectation(node *yaml.Node) {
	names := slices.Sorted(maps.Keys(checks))
	pairs := r.Known(node, "an expectation", "expectation", names)
	if node.Kind == yaml.MappingNode && len(node.Content) != 2 {
		r.Fail(node, "expected one expectation")
		return
	}
	for _, p := range pairs {
		e := expectation{
			line: p.Key.Line, name: p.Key.Value, kind: checks[p.Key.Value], lo: math.Inf(-1), hi: math.Inf(1),
			of: selector{period: r.w.whole()},
		}
		if e.kind.law != nil {
			if on, _ := input.Bool(p.Value.Value); !on {
				r.Fail(p.Value, "expected true, got %s", policy.Found(p.Value))
			}
		} else {
			r.bounds(p.Key, p.Value, &e)
		}
		if r.w.replay != nil && slices.Contains(simulationOnly, e.name) {
			r.Fail(p.Key, "a replay cannot check %s; remove it, or use admitctl simulate", e.name)
		}
		if e.name == "fair_bound" {
			r.pairable(p.Key)
		}
		r.w.expect = append(r.w.expect, e)
	}
}

// simulationOnly lists the expectations that a replay cannot check. All but hindered_by need
// the counts of eligible work (see queue.go), which assume that a stream's requests are alike.
var simulationOnly = []string{"fair_bound", "entitled_first", "reclaim_bound", "jain", "idle_slot_time", "unasked_slot_time", "hindered_by"}

var boundKeys = []string{"at_least", "at_most", "between"}

func (r *parser) bounds(key, node *yaml.Node, e *expectation) {
	var of []string
	for _, p := range r.Known(node, "a mapping", "field of "+e.name, append(slices.Clone(e.kind.fields), boundKeys...)) {
		switch p.Key.Value {
		case "at_least":
			e.lo = r.value(p.Value, e.kind.unit)
		case "at_most":
			e.hi = r.value(p.Value, e.kind.unit)
		case "between":
			ends := r.Items(p.Value, "two values")
			if len(ends) != 2 {
				r.Fail(p.Value, "expected two values, minimum and maximum")
				continue
			}
			e.lo, e.hi = r.value(ends[0], e.kind.unit), r.value(ends[1], e.kind.unit)
		default:
			of = append(of, p.Key.Value+": "+r.selects(p, e))
		}
	}
	if e.of.until < e.of.from {
		r.Fail(key, "expected from to be at most until, which defaults to the duration")
	}
	e.shown = strings.Join(of, ", ")
	if math.IsInf(e.lo, -1) && math.IsInf(e.hi, 1) && node.Kind == yaml.MappingNode {
		r.Fail(key, "expected at_least, at_most or between")
	}
	for _, needed := range []string{"bucket", "streams", "backend"} {
		if slices.Contains(e.kind.fields, needed) && !strings.Contains(e.shown, needed+": ") {
			r.Fail(key, "expected %s", needed)
		}
	}
}

func (r *parser) value(node *yaml.Node, u unit) float64 {
	switch u {
	case unitDuration:
		return float64(r.Duration(node, 0, 1000*maxSpan))
	case unitPart:
		return r.Real(node, 0, 1)
	}
	return float64(r.Number(node, 0, 1<<53))
}

// selects reads one field of a selector into e, and returns its value as text for the
// report.
func (r *parser) selects(p policy.Pair, e *expectation) string {
	if p.Key.Value == "streams" {
		e.of.streams = r.streams(p.Value)
		return strings.Join(e.of.streams, " ")
	}
	name := r.Text(p.Value)
	if p.Key.Value == "reason" {
		name = strings.ToUpper(name)
	}
	var known []string
	switch p.Key.Value {
	case "from":
		e.of.from = admission.Instant(r.Duration(p.Value, 0, r.w.Duration+r.w.Drain))
		return name
	case "until":
		e.of.until = admission.Instant(r.Duration(p.Value, 0, r.w.Duration+r.w.Drain))
		return name
	case "backend":
		e.of.backend, known = name, r.backendNames()
	case "pool":
		e.of.pool, known = name, r.poolNames()
	case "lane":
		e.of.lane = name
		for i := range r.w.policy.Pools {
			known = append(known, lanesOf(&r.w.policy.Pools[i])...)
		}
	case "stream":
		e.of.stream, known = name, r.streamNames()
	case "tenant":
		e.of.tenant = name
		for _, s := range r.w.Streams {
			known = append(known, s.Tenants...)
		}
	case "bucket":
		e.of.bucket = name
		for _, pool := range r.w.policy.Pools {
			for _, b := range pool.Buckets {
				if b.Scope == admission.ScopePool || e.name == "remaining_min" {
					known = append(known, b.Name)
				}
			}
		}
	case "reason":
		for why := admission.ReasonNone + 1; why < admission.WorkerWait; why++ {
			known = append(known, why.String())
			if why.String() == name {
				e.of.reason = why
			}
		}
	}
	known = append(known, r.w.replay.names(p.Key.Value)...)
	if !slices.Contains(known, name) {
		r.Fail(p.Value, "%s", unknown(p.Key.Value, name, known[:min(len(known), 30)]))
	}
	return name
}

// maxPairable is the most tenants in a pool for fair_bound, which compares every pair
// of them.
const maxPairable = 2000

func (r *parser) pairable(node *yaml.Node) {
	tenants := map[string]map[string]bool{}
	for _, s := range r.w.Streams {
		if tenants[s.Pool] == nil {
			tenants[s.Pool] = map[string]bool{}
		}
		for _, t := range s.Tenants {
			tenants[s.Pool][t] = true
		}
		if n := len(tenants[s.Pool]); n > maxPairable {
			r.Fail(node, "expected at most %d tenants in a pool to be compared, got %d or more", maxPairable, n)
			return
		}
	}
}
