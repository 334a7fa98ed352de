package admission

import (
	"fmt"
	"math"
	"testing"
)

func TestAScanOfASmallPoolJumpsOverOtherPools(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.do(forced(PoolPolicy{Name: "p"}, PoolPolicy{Name: "other"}))
	var own []uint64
	for i := range 100 {
		pool, tenant := "other", fmt.Sprint(100-i)
		if i%30 == 20 {
			pool = "p"
		}
		s.do(&Schedule{Pool: pool, Jobs: []JobSpec{{Tenant: tenant, Key: "k", Relative: true}}})
		if pool == "p" {
			own = append(own, s.pools.byName("p").tenant(tenant).num)
		}
	}
	im := s.Snapshot()
	rows, _ := im.ListJobs(ListFilter{Pool: "p"}, beginning, 0, 10)
	var tenants []string
	for _, row := range rows {
		tenants = append(tenants, row.Tenant)
	}
	want(t, "tenants", fmt.Sprint(tenants), "[80 50 20]")

	p, _ := im.servedPool("p")
	foreign := foreignTenants{pool: p}
	for num := range uint64(len(own)) {
		want(t, "an early skip", foreign.skip(num), num+1)
	}
	want(t, "a later skip", foreign.skip(own[0]+1), own[1])
	want(t, "a skip after the last", foreign.skip(own[2]+1), math.MaxUint64)
}
