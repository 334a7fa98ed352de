package admission

import (
	"reflect"
	"testing"
)

// A field missing from the digest lets a different request replay an earlier grant.
func TestAcquireDigestCoversEveryField(t *testing.T) {
	exempt := map[string]string{
		"Tenant":    "is part of the key that the digest is stored under",
		"RequestID": "is part of the key that the digest is stored under",
		"MaxWait":   "shrinks from one retry to the next",
		"Backlog":   "changes between retries",
		"IssuedAt":  "only decides whether a retry is too old",
		"Nonce":     "is generated for each attempt",
	}
	base := Acquire{RequestID: "id"}
	for _, field := range reflect.VisibleFields(reflect.TypeOf(base)) {
		changed := base
		switch v := reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index); {
		case v.Kind() == reflect.String:
			v.SetString("other")
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.CanInt():
			v.SetInt(7)
		case v.CanUint():
			v.SetUint(7)
		default:
			t.Fatalf("%s: add a case for %s", field.Name, field.Type)
		}
		switch hashed, why := changed.digest() != base.digest(), exempt[field.Name]; {
		case hashed && why != "":
			t.Errorf("%s is in the digest, but it %s", field.Name, why)
		case !hashed && why == "":
			t.Errorf("add %s to Acquire.digest (only when set: stored digests must not change), or exempt it here", field.Name)
		}
	}
}
