package scenario

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/admission"
)

// readClaims reads the expected number of claims by tenant. A tenant that is not listed
// must get none.
func readClaims(r *reader, _ *step, node *yaml.Node) check {
	wanted := r.bounds(node)
	return func(o *outcome) (string, string, bool) {
		have := maps.Clone(o.claims)
		if have == nil {
			have = map[string]int64{}
		}
		want := maps.Clone(wanted)
		for tenant := range have {
			if _, named := want[tenant]; !named {
				want[tenant] = bound{}
			}
		}
		for tenant := range want {
			have[tenant] += 0
		}
		return want.check(have)
	}
}

func readKeys(r *reader, _ *step, node *yaml.Node) check {
	want := r.Texts(node)
	return func(o *outcome) (string, string, bool) {
		return brackets(want), brackets(o.keys), slices.Equal(want, o.keys)
	}
}

func readAttempts(r *reader, _ *step, node *yaml.Node) check {
	want := r.bounds(node)
	return func(o *outcome) (string, string, bool) { return want.check(o.attempts) }
}

// readDueAt reads the expected due time of each claimed job, relative to the test's
// start. A set_clock step shifts that start along with the clock.
func readDueAt(r *reader, _ *step, node *yaml.Node) check {
	want := map[string]string{}
	for _, p := range r.Pairs(node, "due times by key") {
		want[p.Key.Value] = waitText(r.Duration(p.Value, 0, maxSpan))
	}
	return sameTexts(want, func(o *outcome) map[string]string {
		got := map[string]string{}
		for key, at := range o.dueAt {
			got[key] = waitText(at)
		}
		return got
	})
}

// heldWant is the expectation for one tenant whose due jobs are held back.
type heldWant struct {
	reason     string
	due        *bound
	retryAfter *time.Duration
}

func readHeld(r *reader, _ *step, node *yaml.Node) check {
	wanted := map[string]heldWant{}
	for _, tenant := range r.Pairs(node, "held tenants by name") {
		var w heldWant
		for _, p := range r.Known(tenant.Value, "reason, due, retry_after", "key", []string{"reason", "due", "retry_after"}) {
			switch p.Key.Value {
			case "reason":
				w.reason = strings.ToUpper(r.Text(p.Value))
			case "due":
				w.due = new(r.bound(p.Value))
			case "retry_after":
				w.retryAfter = new(r.wait(p.Value))
			}
		}
		wanted[tenant.Key.Value] = w
	}
	return func(o *outcome) (string, string, bool) { return checkHeld(wanted, o) }
}

func checkHeld(wanted map[string]heldWant, o *outcome) (want, got string, ok bool) {
	var wants, gots []string
	ok = true
	for _, tenant := range slices.Sorted(maps.Keys(wanted)) {
		w, row := wanted[tenant], o.heldRow(tenant)
		wantParts, gotParts := []string{}, []string{}
		compare := func(name, want, got string, holds bool) {
			wantParts = append(wantParts, name+": "+want)
			gotParts = append(gotParts, name+": "+got)
			ok = ok && holds
		}
		if row == nil {
			wants, gots, ok = append(wants, tenant+": held"), append(gots, tenant+": not held"), false
			continue
		}
		if w.reason != "" {
			compare("reason", w.reason, row.Reason.String(), w.reason == row.Reason.String())
		}
		if w.due != nil {
			compare("due", w.due.String(), fmt.Sprint(row.Due), w.due.holds(row.Due))
		}
		if w.retryAfter != nil {
			compare("retry_after", waitText(*w.retryAfter), waitText(row.RetryAfter), *w.retryAfter == row.RetryAfter)
		}
		wants, gots = append(wants, tenant+": "+braces(wantParts)), append(gots, tenant+": "+braces(gotParts))
	}
	return braces(wants), braces(gots), ok
}

// heldRow returns the row of State.Shedding that says why the tenant's jobs were held back after the last NextDue, or
// nil. It uses the highest lane with such a row, and prefers the first row there that has a retry time.
func (o *outcome) heldRow(tenant string) *admission.HeldTenant {
	if o.lastCall == nil {
		return nil
	}
	q := admission.SheddingQuery{Pool: o.pool, Tenant: tenant, HeldRows: 1, Call: o.lastCall}
	shedding := o.run.state.Shedding(o.run.now, o.run.wall(), q)
	for _, lane := range shedding.Lanes {
		var first *admission.HeldTenant
		for i := range shedding.Held {
			if row := &shedding.Held[i]; row.Tenant == tenant && row.Lane == lane.Lane {
				if row.RetryAfter != admission.Absent {
					return row
				}
				first = cmp.Or(first, row)
			}
		}
		if first != nil {
			return first
		}
	}
	return nil
}
