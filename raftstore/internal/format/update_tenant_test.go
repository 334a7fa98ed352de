package format

import (
	"reflect"
	"testing"

	"github.com/admitd/admit/admission"
)

func TestUpdateTenantSurvivesTheLog(t *testing.T) {
	op := &admission.UpdateTenant{Pool: "mail", Tenant: fullPolicy().Pools[0].Defaults, Clear: []string{"weight"}}
	e, _, err := DecodeCommand(1, encode(t, Stamp{Proposal: 1}, op))
	if err != nil || !reflect.DeepEqual(e.Ops, []admission.Op{op}) {
		t.Errorf("got %+v, %v; want %+v", e.Ops, err, op)
	}
}
