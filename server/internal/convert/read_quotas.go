package convert

import (
	"maps"
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const maxKeyValue = 256

// amounts validates a map from meter or bucket names to amounts of bucket tokens.
func (c Checker) amounts(field string, m map[string]int64) admission.Amounts {
	if len(m) == 0 {
		return ""
	}
	for _, name := range names(c, field, m) {
		if n := m[name]; n < 0 || n > MaxCost {
			c.Between(field+"["+name+"]", n, 0, MaxCost)
		}
	}
	return admission.NewAmounts(m)
}

// keys validates a map from key names to values, which select KEY buckets or a usage ledger row.
func (c Checker) keys(field string, m map[string]string) admission.Keys {
	if len(m) == 0 {
		return ""
	}
	for _, name := range names(c, field, m) {
		if n := len(m[name]); n == 0 || n > maxKeyValue {
			c.Fail(field+"["+name+"]", "has %d bytes, must have 1 to %d", n, maxKeyValue)
		}
	}
	return admission.NewKeys(m)
}

// names checks the size and the keys of a map, and returns the valid keys in order.
func names[V any](c Checker, field string, m map[string]V) []string {
	if len(m) > apilimit.Named {
		c.Fail(field, "has %d items, at most %d are allowed", len(m), apilimit.Named)
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool {
		if name == "" {
			c.Fail(field, "has an item without a name")
			return true
		}
		return c.name(field, name) == ""
	})
}

// deadline validates a job's deadline, if it has one, and sets it in e.
func (c Checker) deadline(in *admitv1.EntrySpec, e *admission.JobSpec) {
	var field string
	switch d := in.GetDeadline().(type) {
	case nil:
		return
	case *admitv1.EntrySpec_DeadlineAt:
		field = "deadline_at"
		e.DeadlineAt = c.wall(field, d.DeadlineAt)
		if at := d.DeadlineAt; at != nil && at.GetSeconds() == 0 && at.GetNanos() == 0 {
			c.Fail(field, "is 1970-01-01T00:00:00Z, must be later; omit it for no deadline")
		}
	case *admitv1.EntrySpec_DeadlineIn:
		field = "deadline_in"
		e.DeadlineIn = c.duration(field, d.DeadlineIn, minDeadline, MaxDelay, 0)
	}
	if in.GetRecurrence() != nil {
		c.Fail(field, "cannot be combined with every or cadence; set only one")
	}
}
