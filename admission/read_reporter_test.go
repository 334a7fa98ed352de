package admission

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// A report must not depend on the reports that were built before it.
func TestAReporterAgreesWithSingleReports(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		e := h.next(t, 6)
		queries := []SheddingQuery{{Pool: "unknown"}}
		for _, r := range h.apply(e) {
			if call, ok := r.(*NextDueResult); ok && call.Err == nil && !call.Replayed && call.op != nil {
				queries = append(queries, SheddingQuery{Pool: call.op.Pool, HeldRows: 2, Call: call})
			}
		}
		for _, p := range h.pools.list {
			idle := h.Idle(&NextDue{Pool: p.name, MaxItems: 1})
			queries = append(queries, SheddingQuery{Pool: p.name, HeldRows: 9, Unclaimed: true}, SheddingQuery{Pool: p.name, HeldRows: 9, Call: idle})
			for _, tenant := range append([]string{"unknown"}, tenantNames...) {
				queries = append(queries, SheddingQuery{Pool: p.name, Tenant: tenant})
			}
		}
		reporter := h.Reporter(h.t, h.w)
		for _, q := range rapid.Permutation(append(queries, queries...)).Draw(t, "order") {
			if got, alone := *reporter.Shedding(q), h.Shedding(h.t, h.w, q); !reflect.DeepEqual(got, alone) {
				t.Fatalf("%+v:\n got %+v\nwant %+v", q, got, alone)
			}
		}
	})
}

func TestTenantsWithoutHeldWorkShareAReport(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.do(&Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: "a", Key: "k", Relative: true}}})
	reporter := s.Reporter(s.t, s.w)
	of := func(tenant string) *Shedding { return reporter.Shedding(SheddingQuery{Pool: "p", Tenant: tenant}) }
	want(t, "a tenant whose job only waits for a worker", of("a"), of("unknown"))
	want(t, "a query without a pool", reporter.Shedding(SheddingQuery{}), nil)
}
