package laws

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// noteWorld describes the world for a failure.
func (w *world) noteWorld() {
	pool := w.pool
	pool.Name, pool.Categories, pool.Buckets = "", nil, nil
	pool.Overrides = slices.DeleteFunc(slices.Clone(pool.Overrides), func(o admission.TenantPolicy) bool {
		return !pool.RefuseUnknown && reflect.DeepEqual(o, admission.TenantPolicy{ID: o.ID})
	})
	w.note("pool    %s", describe(pool))
	for _, b := range w.pool.Buckets {
		w.note("bucket  %s", describe(b))
	}
	for _, s := range w.streams {
		rest := stream{costs: s.costs, lock: s.lock, route: s.route, rateOnly: s.rateOnly, user: s.user, from: s.from, work: s.work}
		w.note("stream  %s: %s of tenant %s, lane %s, category %q, cost %d %s", s.name, s.mode, s.tenant, s.lane, s.category, s.cost, describe(rest))
	}
	for _, op := range w.polls {
		op.WorkerID = ""
		w.note("poll    %s", describe(op))
	}
	for _, p := range w.timerPolls {
		w.note("poll    %s every %v", describe(p.op), p.every)
	}
	for _, s := range w.steps {
		w.note("at %v: %s", s.at, s.what)
	}
}

// describe prints a value on one line, without its zero fields.
func describe(value any) string { return describeValue(reflect.ValueOf(value)) }

func describeValue(v reflect.Value) string {
	var parts []string
	switch v.Type() {
	case reflect.TypeFor[time.Duration]():
		return time.Duration(v.Int()).String()
	case reflect.TypeFor[admission.Scope]():
		return []string{"", "POOL", "TENANT", "LANE", "KEY"}[v.Uint()]
	case reflect.TypeFor[admission.FairnessUnit]():
		return []string{"GRANT", "COST", "TIME"}[v.Uint()]
	case reflect.TypeFor[admission.Outcome]():
		if names := []string{"", "DONE", "FAILED", "THROTTLED", "NOT_STARTED", "DEAD", "EXPIRED", "DEADLINE_EXCEEDED"}; v.Uint() < uint64(len(names)) {
			return names[v.Uint()]
		}
	case reflect.TypeFor[admission.Amounts]():
		return fmt.Sprint(admission.Amounts(v.String()).Map())
	case reflect.TypeFor[admission.Keys]():
		return fmt.Sprint(admission.Keys(v.String()).Map())
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "none"
		}
		return describeValue(v.Elem())
	case reflect.Slice:
		for _, item := range v.Seq2() {
			parts = append(parts, describeValue(item))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				parts = append(parts, field.Name+":"+describeValue(value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	}
	return fmt.Sprint(v)
}
