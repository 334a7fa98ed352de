package format

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

func TestOpsAreWrittenAsTheSchemaHasThem(t *testing.T) {
	for _, op := range everyOp() {
		var m storagev1.Op
		b, err := AppendOp(nil, op)
		if err != nil || proto.Unmarshal(b, &m) != nil {
			t.Fatalf("%T is no Op: %v", op, err)
		}
		r := m.ProtoReflect()
		kind := r.Get(r.WhichOneof(r.Descriptor().Oneofs().Get(0))).Message()
		if want := reflect.Indirect(reflect.ValueOf(op)).Type().Name(); string(kind.Descriptor().Name()) != want || len(kind.GetUnknown()) > 0 {
			t.Errorf("%s is written as %v", want, &m)
		}
	}
}

func TestNothingOfAnOpStaysForTheNext(t *testing.T) {
	full := admission.TenantPut{Remove: true, Tenant: admission.TenantPolicy{ID: "a", LaneMaxActive: map[string]int64{"l": 1}}}
	ops := append(everyOp(), &admission.Acquire{}, &admission.Release{}, &admission.PutTenants{Rows: []admission.TenantPut{full, {}}})
	if e, _, err := DecodeCommand(1, encode(t, Stamp{}, ops...)); err != nil || !reflect.DeepEqual(e.Ops, ops) {
		t.Errorf("got %+v, %v", e.Ops, err)
	}
}
