package admission

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

func TestPolicyEditsApplyUnderARuntimeOverride(t *testing.T) {
	own := TenantPolicy{ID: "a", MaxActive: 50, Buckets: map[string]BucketOverride{"rate": {Refill: 9}}}
	for _, op := range []Op{&UpdateTenant{Pool: "p", Tenant: own}, &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: own}}}} {
		p := poolWithPlans()
		s := tell(t, p)
		edit := func(b BucketOverride) {
			p.Overrides = []TenantPolicy{{ID: "a", MaxActive: 3, Buckets: map[string]BucketOverride{"rate": b}}}
			s.put(p)
		}
		edit(BucketOverride{Capacity: 100, Refill: 1})
		s.do(op)
		edit(BucketOverride{Capacity: 2, Refill: 1})
		want(t, "the policy's capacity", s.rateOf("a").Capacity, 2)
		got, _ := s.TenantStatus(s.t, "p", "a")
		want(t, "the runtime refill", got.Share.Buckets["rate"].Refill, 9)
		edit(BucketOverride{Blocked: true})
		want(t, "the policy's block", s.rateOf("a").Blocked, true)
		s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a"}, Clear: []string{"max_active"}})
		got, _ = s.TenantStatus(s.t, "p", "a")
		want(t, "a cleared max_active", got.Share.MaxActive, 3)
		s.do(&UpdateTenant{Pool: "p", Tenant: own, Clear: []string{"buckets.rate"}})
		want(t, "blocked after a clear with numbers", s.rateOf("a").Blocked, false)
		s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a"}, Clear: []string{"buckets.rate"}})
		want(t, "blocked after a clear alone", s.rateOf("a").Blocked, true)
	}
}

func TestNewNumbersDoNotLiftARuntimeBlock(t *testing.T) {
	s := tell(t, poolWithPlans())
	update := func(b BucketOverride, clear ...string) *Error {
		op := &UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", Buckets: map[string]BucketOverride{"rate": b}}, Clear: clear}
		return s.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w, Ops: []Op{op}})[0].(*PutTenantsResult).Err
	}
	want(t, "refusal of a block", update(BucketOverride{Blocked: true}), nil)
	want(t, "numbers are refused", update(BucketOverride{Capacity: 5}) != nil, true)
	want(t, "blocked", s.rateOf("a").Blocked, true)
	want(t, "refusal of numbers with a clear", update(BucketOverride{Capacity: 5}, "buckets.rate"), nil)
	want(t, "blocked after the clear", s.rateOf("a").Blocked, false)
}

func TestAnUnblockDoesNotOutlastItsBlock(t *testing.T) {
	p := poolWithPlans()
	s := tell(t, p)
	edit := func(b BucketOverride) {
		p.Overrides = []TenantPolicy{{ID: "a", Buckets: map[string]BucketOverride{"rate": b}}}
		s.put(p)
	}
	edit(BucketOverride{Blocked: true})
	own := TenantPolicy{ID: "a", Buckets: map[string]BucketOverride{"rate": {Capacity: 5}}}
	s.do(&UpdateTenant{Pool: "p", Tenant: own, Clear: []string{"buckets.rate"}})
	edit(BucketOverride{Refill: 2})
	want(t, "the runtime capacity", s.rateOf("a").Capacity, 5)
	edit(BucketOverride{Blocked: true})
	want(t, "blocked again", s.rateOf("a").Blocked, true)
}

func TestUpgradeKeepsEveryTenantsSettings(t *testing.T) {
	tenants := rapid.Custom(func(t *rapid.T) TenantPolicy {
		number := func() int64 { return rapid.Int64Range(0, 2).Draw(t, "number") }
		own := TenantPolicy{ID: "a", Plan: []string{"", "free", "pro"}[number()], Weight: number(), MaxActive: 5 * number()}
		if n := number(); n > 0 {
			own.PreferredActive = new(n - 1)
		}
		if n := number(); n > 0 {
			own.Lane, own.LaneMaxActive = []string{"high", "low"}[n-1], map[string]int64{[]string{"high", "low", "low"}[number()]: n}
		}
		own.Buckets = []map[string]BucketOverride{nil, {"rate": {Blocked: true}}, {"rate": {Capacity: number(), Refill: number()}}}[number()]
		return own
	})
	rapid.Check(t, func(t *rapid.T) {
		s, p := NewAt(Level8), poolWithPlans()
		do := func(op Op) Result { return s.Apply(Entry{Index: s.index + 1, T: s.t, W: birth, Ops: []Op{op}})[0] }
		apply := func(own TenantPolicy) {
			p.Name, p.Lanes, p.Overrides = "p", []LanePolicy{{Name: "high"}, {Name: "low"}}, []TenantPolicy{own}
			want(t, "refusal", do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{p}}, ExpectedRevision: AnyRevision}).(*PolicyResult).Err, nil)
		}
		share := func() TenantPolicy {
			st, _ := s.TenantStatus(s.t, "p", "a")
			return st.Share
		}
		inPolicy, row := tenants.Draw(t, "policy"), tenants.Draw(t, "row")
		apply(inPolicy)
		put := do(&PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: row}}}).(*PutTenantsResult)
		before := share()
		do(Upgrade{Level: Level9})
		s = restored(t, s)
		if after := share(); !reflect.DeepEqual(before, after) {
			t.Fatalf("the settings changed from %+v to %+v", before, after)
		}
		if put.Err != nil || setsOnlyPlan(&row) { // there was nothing to convert
			return
		}

		// A later edit of the policy's override applies to the fields in which the two overrides agreed.
		edited := tenants.Draw(t, "edited policy")
		apply(edited)
		got := share()
		s = NewAt(LatestLevel())
		apply(fieldsOf(row).minus(fieldsOf(inPolicy)).over(fieldsOf(edited)).tenant("a"))
		if wanted := share(); !reflect.DeepEqual(got, wanted) {
			t.Fatalf("after an edit the settings are %+v, want %+v", got, wanted)
		}
	})
}
