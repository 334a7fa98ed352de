package admission

import (
	"strconv"

	"github.com/admitd/admit/admission/internal/policy"
)

// overrideRow is a tenant's row of its own. It is replaced, never changed.
type overrideRow struct {
	pool   *pool
	tenant TenantPolicy
}

func overrideLess(a, b *overrideRow) bool {
	if a.pool.num != b.pool.num {
		return a.pool.num < b.pool.num
	}
	return a.tenant.ID < b.tenant.ID
}

func (r *overrideRow) export() PutRow { return PutRow{Pool: r.pool.name, Tenant: r.tenant} }

// putTenants stores all overrides or none.
func (s *State) putTenants(op *PutTenants) *PutTenantsResult {
	p := s.pools.open(op.Pool)
	if p == nil {
		return &PutTenantsResult{Err: poolNotFound(op.Pool)}
	}
	cfg, ids := policy.FindPool(&s.policy, op.Pool), make(map[string]bool, len(op.Rows))
	for i := range op.Rows {
		if bad := policy.CheckOverride(cfg, &op.Rows[i].Tenant, ids, s.featureLevel.has(extendedIDs)); len(bad) > 0 {
			return &PutTenantsResult{Err: &Error{Reason: InvalidField, Field: "rows[" + strconv.Itoa(i) + "].tenant" + bad[0].Field, Message: bad[0].Message}}
		}
	}
	return s.putRows(p, op.Rows)
}

// putRows stores validated rows, if the pool has room for them.
func (s *State) putRows(p *pool, rows []TenantPut) *PutTenantsResult {
	if room := max(p.limits.TenantRows-int64(len(p.runtimeOverrides)), 0); int64(len(rows)) > room && p.added(rows) > room {
		return &PutTenantsResult{Err: limitReached(p.name, "limits.tenant_rows", p.limits.TenantRows)}
	}
	res := &PutTenantsResult{}
	reshared, waiting := map[*tenant]bool{}, int64(0)
	for i := range rows {
		if !s.putTenant(p, &rows[i]) {
			continue
		}
		res.Changed++
		if t := p.tenants.Get(rows[i].Tenant.ID); t != nil {
			reshared[t] = true
			waiting += t.waiting
		}
	}
	s.endExhausted(p)
	s.reviewWaiters(waiting, func(t *tenant) bool { return reshared[t] })
	return res
}

// added counts by how many the pool's rows would grow.
func (p *pool) added(rows []TenantPut) (n int64) {
	for i := range rows {
		switch has := p.runtimeOverrides[rows[i].Tenant.ID] != nil; {
		case has && rows[i].Remove:
			n--
		case !has && !rows[i].Remove:
			n++
		}
	}
	return n
}

// putTenant puts or removes one row, and says whether anything changed. A tenant
// that is known has its new share at once.
func (s *State) putTenant(p *pool, put *TenantPut) bool {
	id := put.Tenant.ID
	old := p.runtimeOverrides[id]
	switch {
	case put.Remove && old == nil, !put.Remove && old != nil && policy.TenantsEqual(old.tenant, put.Tenant):
		return false
	case put.Remove:
		s.removeOverride(old)
	default:
		s.addOverride(&overrideRow{p, put.Tenant})
	}
	if t := p.tenants.Get(id); t != nil {
		s.reconfigureTenant(t)
	}
	return true
}

func (s *State) addOverride(row *overrideRow) {
	row.pool.runtimeOverrides[row.tenant.ID] = row
	s.overrides.SetHint(row, &s.lastOverride)
}

func (s *State) removeOverride(row *overrideRow) {
	delete(row.pool.runtimeOverrides, row.tenant.ID)
	s.overrides.Delete(row)
}

// refused says why the pool admits nothing of the tenant, or nothing.
func (t *tenant) refused() *Error {
	switch {
	case t.pool.draining:
		return poolNotFound(t.pool.name)
	case t.pool.refuseUnknown && t.unconfigured():
		return unknownTenant(t.pool.name, t.id)
	}
	return nil
}
