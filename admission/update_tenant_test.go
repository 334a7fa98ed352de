package admission

import (
	"cmp"
	"testing"

	"pgregory.net/rapid"
)

// After any history, what GetTenant shows changes in the named settings and no others,
// and not at all if the update is rejected.
func TestUpdateChangesOnlyWhatItNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := begin(t, NewTally(), policies.Draw(t, "policy"))
		h.Apply(Entry{Index: h.index + 1, T: h.t, W: h.w, Ops: []Op{Upgrade{Level: Level2}}})
		for range 10 {
			h.Apply(h.next(t, 6))
			put := h.drawPut(t)
			patch := put.Rows[0].Tenant
			before, errBefore := h.TenantStatus(h.t, put.Pool, patch.ID)
			update := &UpdateTenant{Pool: put.Pool, Tenant: patch}
			res := h.Apply(Entry{Index: h.index + 1, T: h.t, W: h.w, Ops: []Op{update}})[0].(*PutTenantsResult)
			check(t, h.State)
			after, errAfter := h.TenantStatus(h.t, put.Pool, patch.ID)
			if errBefore != nil || errAfter != nil {
				want(t, "update of a refused tenant is rejected", res.Err != nil, true)
				continue
			}
			if res.Err != nil {
				patch = TenantPolicy{}
			}
			was, is := before.Share, after.Share
			want(t, "paused", after.Paused, before.Paused)
			want(t, "weight", is.Weight, cmp.Or(patch.Weight, was.Weight))
			want(t, "preferred_active", *is.PreferredActive, *cmp.Or(patch.PreferredActive, was.PreferredActive))
			want(t, "max_active", is.MaxActive, cmp.Or(patch.MaxActive, was.MaxActive))
			want(t, "lane", is.Lane, cmp.Or(patch.Lane, was.Lane))
			for _, l := range h.pools.byName(put.Pool).lanes {
				want(t, "cap of lane "+l.name, is.LaneMaxActive[l.name], cmp.Or(patch.LaneMaxActive[l.name], was.LaneMaxActive[l.name]))
			}
			for name, b := range is.Buckets {
				switch given, named := patch.Buckets[name]; {
				case !named:
					want(t, "bucket "+name, b, was.Buckets[name])
				case given.Blocked:
					want(t, "bucket "+name+" is blocked", b.Blocked, true)
				case !was.Buckets[name].Blocked:
					old := was.Buckets[name]
					want(t, "bucket "+name, b, BucketOverride{
						Capacity: cmp.Or(given.Capacity, old.Capacity), Refill: cmp.Or(given.Refill, old.Refill), Period: cmp.Or(given.Period, old.Period),
					})
				}
			}
		}
	})
}

func TestConcurrentUpdatesBothApply(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.do(
		&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", Weight: 3}},
		&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", MaxActive: 7}},
	)
	got, _ := s.TenantStatus(s.t, "p", "a")
	want(t, "weight", got.Share.Weight, 3)
	want(t, "max_active", got.Share.MaxActive, 7)
}
