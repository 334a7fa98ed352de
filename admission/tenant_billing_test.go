package admission

import (
	"testing"
	"time"
)

// billingPeriod is for the bucket "quota" of tenant a, in one of the first 12 months.
func billingPeriod(month int, topUp int64) *SetBillingPeriod {
	start := Wall(birth).Add(time.Duration(month-12) * 30 * 24 * time.Hour)
	return &SetBillingPeriod{Pool: "p", Tenant: "a", Period: BillingPeriod{Bucket: "quota", Start: start, TopUp: topUp}}
}

func refundedPeriod(month int, topUp, refunded int64) *SetBillingPeriod {
	op := billingPeriod(month, topUp)
	op.Period.Refunded = refunded
	return op
}

func (s *story) bill(op *SetBillingPeriod) (changed bool) {
	s.Helper()
	res := s.do(op)[0].(*PutTenantsResult)
	if res.Err != nil {
		s.Fatal(res.Err)
	}
	return res.Changed > 0
}

func (s *story) wantQuota(left int64) {
	s.Helper()
	want(s, "the quota left", s.Tenant(s.t, "p", "a").Levels[1].Level, left)
}

func TestBillingCallsInAnyOrderRenewOnce(t *testing.T) {
	calls := []*SetBillingPeriod{billingPeriod(1, 900), billingPeriod(2, 0), billingPeriod(2, 50), billingPeriod(2, 70)}
	for order := range 256 { // every sequence of four, with repeats
		s := tell(t, poolWithPlans())
		s.bill(calls[0])
		s.granted("a")
		used, newest := int64(1), 0
		for step := range 4 {
			i := order >> (2 * step) & 3
			want(t, "changed", s.bill(calls[i]), i > newest)
			if newest == 0 && i > 0 {
				used = 0
			}
			newest = max(newest, i)
			s.granted("a")
			used++
			s.wantQuota(1e6 + calls[newest].Period.TopUp - used)
		}
	}
}

func TestRefundedTopUpsInAnyOrder(t *testing.T) {
	calls := []*SetBillingPeriod{refundedPeriod(1, 900, 900), billingPeriod(2, 500), refundedPeriod(2, 500, 200), billingPeriod(2, 540)}
	for order := range 256 { // every sequence of four, with repeats
		s := tell(t, poolWithPlans())
		s.bill(billingPeriod(2, 0))
		var bought, refunded int64
		for step := range int64(4) {
			i := order >> (2 * step) & 3
			stated := calls[i].Period
			rises := i > 0 && (stated.TopUp > bought || stated.Refunded > refunded)
			want(t, "changed", s.bill(calls[i]), rises)
			if rises {
				bought, refunded = max(bought, stated.TopUp), max(refunded, stated.Refunded)
			}
			s.granted("a")
			s.wantQuota(1e6 + bought - refunded - (step + 1))
		}
	}
}

func TestTheSpentPartOfARefundedTopUpCountsAgainstTheNext(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 3, OneShot: true}}})
	s.bill(billingPeriod(1, 50))
	want(t, "granted", s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 23}).Shed == nil, true)
	s.bill(refundedPeriod(1, 50, 50))
	want(t, "refused", s.acquireOne("a").Shed != nil, true)
	s.restoreFromSnapshot()
	s.bill(refundedPeriod(1, 100, 50))
	want(t, "the quota left", s.Tenant(s.t, "p", "a").Levels[0].Level, 30)
}

func TestARefundedTopUpShedsOnlyTheWaitersThatNoLongerFit(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 3, OneShot: true}}})
	s.bill(billingPeriod(1, 50))
	slot := s.acquireOne("holds-the-slot").Permit.Token
	for _, cost := range []int64{40, 5} {
		s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: cost, MaxWait: time.Minute})
	}
	want(t, "waiters", s.pool().waiting, 2)
	s.bill(refundedPeriod(1, 50, 40))
	want(t, "waiters that still fit", s.pool().waiting, 1)
	s.release(slot, func(*Release) {})
	want(t, "the quota left", s.Tenant(s.t, "p", "a").Levels[0].Level, 8)
}

func TestABillingPeriodLasts(t *testing.T) {
	for name, event := range map[string]func(*story){
		"idleness": func(s *story) {
			for range 3 {
				s.wait(time.Hour)
				s.do()
			}
		},
		"a plan and its removal": func(s *story) {
			s.moveTo("a", "pro")
			s.wantQuota(3e6 + 50)
			s.do(&PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: "a"}, Remove: true}}})
		},
		"a block": func(s *story) {
			s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", Buckets: map[string]BucketOverride{"quota": {Blocked: true}}}})
			want(s, "refused", s.acquireOne("a").Shed != nil, true)
			s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a"}, Clear: []string{"buckets.quota"}})
		},
		"policy edits": func(s *story) {
			s.put(withPlan(poolWithPlans(), "free", perMinute(10, 7)))
			s.wantQuota(57)
			p := poolWithPlans()
			p.MaxActive = 9
			s.put(p)
		},
		"a restore": (*story).restoreFromSnapshot,
		"a move": func(s *story) {
			for phase := MovePhase(1); phase <= MoveSealed; phase++ {
				s.move(phase)
			}
			want(s, "refused while sealed", s.do(billingPeriod(2, 0))[0].(*PutTenantsResult).Err != nil, true)
			moved, err := s.Snapshot().Extract([]string{"p"})
			if err != nil {
				s.Fatal(err)
			}
			s.State = moved
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tell(t, poolWithPlans())
			s.bill(billingPeriod(1, 50))
			event(s)
			s.granted("a")
			want(t, "a repeat changes it", s.bill(billingPeriod(1, 50)), false)
			s.wantQuota(1e6 + 49)
		})
		t.Run(name+", after a refund", func(t *testing.T) {
			s := tell(t, poolWithPlans())
			s.bill(refundedPeriod(1, 80, 30))
			event(s)
			want(t, "the late purchase changes it", s.bill(billingPeriod(1, 80)), false)
			s.wantQuota(1e6 + 50)
		})
	}
}

func TestARefundDoesNotReachTheNextBillingPeriod(t *testing.T) {
	s := tell(t, poolWithPlans())
	old := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5}).Permit.Token
	s.bill(billingPeriod(1, 0))
	s.granted("a")
	s.release(old, func(r *Release) { r.ActualCost = 0 })
	s.wantQuota(1e6 - 1)
}

func TestRefusedBillingPeriods(t *testing.T) {
	p := poolWithPlans()
	p.Limits.Tenants = 1
	s := tell(t, p)
	s.bill(billingPeriod(1, 0))
	rate, other := billingPeriod(2, 0), billingPeriod(2, 0)
	rate.Period.Bucket, other.Tenant = "rate", "b"
	for op, reason := range map[*SetBillingPeriod]ErrorReason{
		rate: InvalidField, billingPeriod(13, 0): InvalidField, refundedPeriod(2, 5, 6): InvalidField, other: LimitReached,
	} {
		if err := s.do(op)[0].(*PutTenantsResult).Err; err == nil || err.Reason != reason {
			t.Errorf("%+v: got %v, want %v", op, err, reason)
		}
	}
}

func TestAOneShotBucketShedsWaitersByItsMeter(t *testing.T) {
	p := PoolPolicy{MaxActive: 1, Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 100, OneShot: true, Meter: "money"}}}
	s := tell(t, p)
	s.granted("holds-the-slot")
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Costs: "money=60,", MaxWait: time.Minute})
	for range 2 {
		s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 500, Costs: "money=5,", MaxWait: time.Minute})
	}
	want(t, "waiters", s.pool().waiting, 3)
	s.do(&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", Buckets: map[string]BucketOverride{"quota": {Capacity: 50}}}})
	want(t, "waiters that still fit", s.pool().waiting, 2)
}
