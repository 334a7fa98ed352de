package due

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The API's limits on the fields of an EntrySpec.
const (
	maxCategory  = 128
	maxNameBytes = 64
	maxAttempts  = 1000
	maxCost      = 1 << 53
	maxKeyValue  = 256
	maxDelay     = 366 * 24 * time.Hour
)

// checkEntry validates a job against the API's rules, and returns the first violation. The node validates too, but
// one batch at a time, so it could reject a job of a file after jobs of earlier batches had started to run.
func checkEntry(e *admitv1.EntrySpec) error {
	recurring := e.GetRecurrence() != nil
	_, hasCadence := e.GetRecurrence().(*admitv1.EntrySpec_Cadence)
	switch {
	case e.GetTenant() == "":
		return errors.New("tenant: is required; add it or pass --tenant")
	case e.GetKey() == "":
		return errors.New("key: is required")
	case hasCadence && e.GetCadence() == "":
		return errors.New("cadence: is empty; name a cadence or omit the field")
	case e.GetDedupe() && (e.GetRerun() || recurring):
		return errors.New("dedupe: cannot be combined with rerun, every or cadence; set only one")
	case e.GetDeadline() != nil && recurring:
		return errors.New("deadline: cannot be combined with every or cadence; set only one")
	case e.GetOrdered() && recurring:
		return errors.New("ordered: cannot be combined with every or cadence, since a recurring job never finishes; keep only lock_key")
	case e.GetOrdered() && e.GetLockKey() == "":
		return errors.New("ordered: requires lock_key; add it or pass --lock")
	case admitv1.CatchUp_name[int32(e.GetCatchUp())] == "":
		return fmt.Errorf("catch_up: is %d, must be OLDEST or LATEST", e.GetCatchUp())
	case e.GetCatchUp() != admitv1.CatchUp_CATCH_UP_UNSPECIFIED && e.GetEvery() == nil:
		return errors.New("catch_up: requires every; set every or omit catch_up")
	}
	return cmp.Or(
		checkID("tenant", e.GetTenant(), admission.TenantID),
		checkID("key", e.GetKey(), admission.JobKeyID),
		checkID("route", e.GetRoute(), admission.LabelID),
		checkID("group", e.GetGroup(), admission.LabelID),
		checkID("lock_key", e.GetLockKey(), admission.LabelID),
		checkLength("category", e.GetCategory(), maxCategory),
		checkName("cadence", e.GetCadence()),
		checkRange("max_attempts", int64(e.GetMaxAttempts()), 0, maxAttempts),
		checkTime("due_at", e.GetDueAt(), time.Unix(0, 0)),
		checkTime("deadline_at", e.GetDeadlineAt(), time.Unix(0, 1)),
		checkDelay("due_in", e.GetDueIn(), 0),
		checkDelay("every", e.GetEvery(), time.Second),
		checkDelay("deadline_in", e.GetDeadlineIn(), time.Millisecond),
		checkDelay("max_hold", e.GetMaxHold(), time.Second),
		checkCosts(e),
		checkNamed("keys", e.GetKeys(), checkKeyValue),
	)
}

func checkCosts(e *admitv1.EntrySpec) error {
	err := checkNamed("costs", e.GetCosts(), func(field string, n int64) error { return checkRange(field, n, 0, maxCost) })
	if err != nil || e.Cost == nil {
		return err
	}
	return checkRange("cost", e.GetCost(), 1, maxCost)
}

func checkKeyValue(field, v string) error {
	if v == "" {
		return fmt.Errorf("%s: is empty; give a value or omit the key", field)
	}
	return checkLength(field, v, maxKeyValue)
}

func checkNamed[V any](field string, items map[string]V, checkValue func(field string, v V) error) error {
	if n := len(items); n > apilimit.Named {
		return fmt.Errorf("%s: has %d items, at most %d are allowed", field, n, apilimit.Named)
	}
	for _, name := range slices.Sorted(maps.Keys(items)) {
		if name == "" {
			return fmt.Errorf("%s: has an item without a name", field)
		}
		if err := cmp.Or(checkName(field, name), checkValue(field+"["+name+"]", items[name])); err != nil {
			return err
		}
	}
	return nil
}

func checkID(field, v string, kind admission.IDKind) error {
	return cmp.Or(checkLength(field, v, kind.MaxBytes()), checkChars(field, v, "letters", kind.Symbols(), kind.Allows))
}

func checkName(field, v string) error {
	return cmp.Or(checkLength(field, v, maxNameBytes), checkChars(field, v, "ASCII letters", "._-", func(r rune) bool {
		return r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._-", r))
	}))
}

func checkChars(field, v, letters, punctuation string, allowed func(rune) bool) error {
	for _, r := range v {
		if !allowed(r) {
			return fmt.Errorf("%s: %q contains %+q; use only %s, digits and %s", field, v, r, letters, punctuation)
		}
	}
	return nil
}

func checkLength(field, v string, limit int) error {
	if len(v) > limit {
		return fmt.Errorf("%s: has %d bytes, at most %d are allowed", field, len(v), limit)
	}
	return nil
}

func checkRange(field string, v, low, high int64) error {
	if v < low || v > high {
		return fmt.Errorf("%s: is %d, must be from %d to %d", field, v, low, high)
	}
	return nil
}

func checkDelay(field string, d *durationpb.Duration, low time.Duration) error {
	if v := d.AsDuration(); d != nil && (v < low || v > maxDelay) {
		return fmt.Errorf("%s: is %s, must be from %s to 366d", field, v, low)
	}
	return nil
}

func checkTime(field string, t *timestamppb.Timestamp, earliest time.Time) error {
	if t != nil && (!t.IsValid() || t.AsTime().Before(earliest)) {
		return fmt.Errorf("%s: is %s, must be after the start of 1970 and before the year 10000", field, t.AsTime().Format(time.RFC3339))
	}
	return nil
}
