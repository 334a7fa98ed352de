package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ReadDeleteTenant validates the request. A forgotten pool must not select them all.
func ReadDeleteTenant(in *admitv1.DeleteTenantRequest) (*admission.DeleteTenant, error) {
	c := NewChecker()
	op := &admission.DeleteTenant{Tenant: c.tenant("tenant", in.GetTenant()), Usage: in.GetDeleteUsage()}
	switch {
	case in.GetAllPools() && in.GetPool() != "":
		c.Fail("pool", "cannot be combined with all_pools; omit one of them")
	case !in.GetAllPools() && in.GetPool() == "":
		c.Fail("pool", "is required; name a pool, or set all_pools")
	case !in.GetAllPools():
		op.Pool = c.name("pool", in.GetPool())
	}
	return op, c.Err()
}

// WriteTenantData returns the response to a dry run of DeleteTenant.
func WriteTenantData(held []admission.TenantData) *admitv1.DeleteTenantResponse {
	out := &admitv1.DeleteTenantResponse{}
	for _, data := range held {
		rows := make(map[string]int64, len(data.Tables))
		for _, table := range data.Tables {
			rows[table.Table] = table.Rows
		}
		out.Pools = append(out.Pools, &admitv1.TenantData{Pool: data.Pool, Rows: rows, Running: data.Running, InPolicy: data.InPolicy})
		out.Deleting = out.Deleting || data.Deleting
	}
	return out
}
