package scenario

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

var scopeNames = map[admission.Scope]string{admission.ScopePool: "POOL", admission.ScopeTenant: "TENANT", admission.ScopeKey: "KEY"}

// readLimits reads the bucket levels that the last grant should report. The expectation
// must list every reported bucket, but may omit fields.
func readLimits(r *reader, s *step, node *yaml.Node) check {
	if !s.call.flags["report_limits"] {
		r.Fail(node, "limits requires report_limits: true")
	}
	wanted := map[string]map[string]string{}
	for _, bucket := range r.Pairs(node, "limits by bucket") {
		fields := map[string]string{}
		known := []string{"scope", "capacity", "remaining", "full_in"}
		for _, p := range r.Known(bucket.Value, "scope, capacity, remaining, full_in", "key", known) {
			switch p.Key.Value {
			case "scope":
				fields["scope"] = r.Word(p.Value, "POOL", "TENANT", "KEY")
			case "full_in":
				fields["full_in"] = waitText(r.wait(p.Value))
			default:
				fields[p.Key.Value] = fmt.Sprint(r.Number(p.Value, 0, maxTokens))
			}
		}
		wanted[bucket.Key.Value] = fields
	}
	want := map[string]string{}
	for bucket, fields := range wanted {
		want[bucket] = mapText(fields)
	}
	return sameTexts(want, func(o *outcome) map[string]string {
		got := map[string]string{}
		for _, l := range o.limits {
			fields := map[string]string{
				"scope": scopeNames[l.Scope], "capacity": fmt.Sprint(l.Capacity), "remaining": fmt.Sprint(l.Left), "full_in": waitText(l.FullIn),
			}
			maps.DeleteFunc(fields, func(name, _ string) bool { return wanted[l.Bucket][name] == "" })
			got[l.Bucket] = mapText(fields)
		}
		return got
	})
}

// lastAttempts returns a reader for an expectation that maps each dead letter's key to one field of its last attempt.
func lastAttempts(get func(admission.Attempt) string) func(*reader, *step, *yaml.Node) check {
	return func(r *reader, _ *step, node *yaml.Node) check {
		want := map[string]string{}
		for _, p := range r.Pairs(node, "values by key") {
			want[p.Key.Value] = r.Text(p.Value)
		}
		return sameTexts(want, func(o *outcome) map[string]string {
			got := map[string]string{}
			rows, _ := o.run.state.Snapshot().ListDead(o.pool, admission.DeadFilter{}, admission.DeadPlace{}, math.MaxInt32)
			for _, row := range rows {
				got[row.Key] = "none"
				if n := len(row.History); n > 0 {
					got[row.Key] = orNone(get(row.History[n-1]))
				}
			}
			return got
		})
	}
}

func outcomeName(outcome admission.Outcome) string {
	for name, known := range outcomes {
		if known == outcome {
			return name
		}
	}
	switch outcome {
	case admission.OutcomeDeadlineExceeded:
		return "DEADLINE_EXCEEDED"
	case admission.OutcomeNeverGrantable:
		return "NEVER_GRANTABLE"
	}
	return "EXPIRED"
}

// readClaimCost reads the expected cost of each claimed job, by key.
func readClaimCost(r *reader, _ *step, node *yaml.Node) check {
	want := r.bounds(node)
	return func(o *outcome) (string, string, bool) { return want.check(o.cost) }
}

// readClaimCosts reads the expected costs of each claimed job, by key and meter.
func readClaimCosts(r *reader, _ *step, node *yaml.Node) check {
	wanted := map[string]bounds{}
	for _, p := range r.Pairs(node, "costs by key and meter") {
		wanted[p.Key.Value] = r.bounds(p.Value)
	}
	return func(o *outcome) (string, string, bool) {
		return checkPerName(wanted, func(key string) map[string]int64 { return o.costs[key].Map() })
	}
}

func sameTexts(want map[string]string, have func(*outcome) map[string]string) check {
	return func(o *outcome) (string, string, bool) {
		got := have(o)
		return mapText(want), mapText(got), maps.Equal(want, got)
	}
}

func mapText(m map[string]string) string {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		items = append(items, name+": "+m[name])
	}
	return braces(items)
}
