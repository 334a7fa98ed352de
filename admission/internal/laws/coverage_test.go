package laws

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

var laws = []law{
	priority, noStarvation, noUselessWaiting, idleLimitsChangeNothing,
	feedbackBelongsToItsGrant, successMeansThatItWillRun, trueExplanations, noStarvationAtLock, noStarvationAtValue, owedLaneGetsItsShare,
}

// undrawn are the policy fields that no law sets, with the reason. A struct's fields go with it.
var undrawn = map[string]string{
	"Shadow":           "a pool in shadow mode holds nothing back, so no law applies",
	"Envoy":            "the engine only stores the rules; the Takes that the server makes of them are drawn",
	"EnvoyOptions":     "as for Envoy",
	"Defaults.ID":      "a valid policy has none",
	"Defaults.Buckets": "a valid policy has none",
	"Defaults.Plan":    "a valid policy has none",
	"Plans.ID":         "a valid policy has none",
	"Plans.Plan":       "a valid policy has none",
}

// A new policy field must be drawn, most simply by a row in features, so that the laws cover it.
func TestEveryPolicyFieldIsDrawn(t *testing.T) {
	mark.Slow(t, "draws many cases of every law")
	drawn := map[string]bool{}
	listFields(reflect.TypeFor[admission.PoolPolicy](), "", drawn)
	for _, l := range laws {
		for seed := range uint64(150) {
			c := newTrial(seed, nil)
			c.dryRun = true
			_ = l(c) // without time, the verdict means nothing
			for _, pool := range c.pools {
				markSet(reflect.ValueOf(pool), "", drawn)
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(drawn)) {
		if !drawn[path] && !exempt(path) {
			t.Errorf("no law draws the policy field %s: add it to features, or to undrawn with the reason", path)
		}
	}
	for path := range undrawn {
		if set, exists := drawn[path]; set || !exists {
			t.Errorf("undrawn lists %s, which is drawn or does not exist: remove it", path)
		}
	}
	if n := reflect.TypeFor[admission.Policy]().NumField(); n != 1 {
		t.Errorf("a policy has %d fields, and this test covers only its pools", n)
	}
}

func exempt(path string) bool {
	for field := range undrawn {
		if path == field || strings.HasPrefix(path, field+".") {
			return true
		}
	}
	return false
}

// listFields adds the path of every field in a type.
func listFields(t reflect.Type, prefix string, paths map[string]bool) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		listFields(t.Elem(), prefix, paths)
	case reflect.Struct:
		for field := range t.Fields() {
			paths[prefix+field.Name] = false
			listFields(field.Type, prefix+field.Name+".", paths)
		}
	}
}

// markSet marks the path of every field in a value that is not zero.
func markSet(v reflect.Value, prefix string, paths map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer:
		markSet(v.Elem(), prefix, paths)
	case reflect.Slice, reflect.Map:
		for _, item := range v.Seq2() {
			markSet(item, prefix, paths)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				paths[prefix+field.Name] = true
				markSet(value, prefix+field.Name+".", paths)
			}
		}
	}
}
