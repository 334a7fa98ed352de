package admission

import (
	"fmt"
	"testing"
	"time"
)

func TestALostPermitIsChargedItsEstimate(t *testing.T) {
	for name, lose := range map[string]func(*story){
		"expiry":     func(s *story) { s.wait(time.Minute) },
		"revocation": func(s *story) { s.do(&Revoke{Pool: "p", WorkerID: "w"}) },
		"fork":       func(s *story) { s.Fork(0) },
	} {
		for _, c := range []struct {
			renewal           Renew
			rate, cost, money int64
		}{
			{Renew{}, 20, 10, 3},
			{Renew{Cost: 50, Costs: "money=20,", CostsIfLost: "money=5,"}, 20, 10, 5},
			{Renew{CostIfLost: 150, CostsIfLost: "money=70,"}, 200, 150, 70},
		} {
			t.Run(fmt.Sprint(name, c.money), func(t *testing.T) {
				s := ledgerStory(t, PoolPolicy{Buckets: []BucketPolicy{
					{Name: "rate", Scope: ScopePool, Capacity: 1000, Refill: 1, Period: time.Hour},
					{Name: "budget", Scope: ScopeTenant, Capacity: 1000, Meter: "money", Calendar: Calendar{Window: WindowDay}},
				}})
				op := &Acquire{Pool: "p", Tenant: "a", WorkerID: "w", Cost: 100, Costs: "money=40,", RatePercent: 200, CostIfLost: 10, CostsIfLost: "money=3,"}
				used := func(bucket int) int64 { return 1000 - s.GrantLevels(0, op)[bucket].Left }
				token := s.acquire(op).Permit.Token
				want(t, "reserved", used(1), 40)
				c.renewal.Tokens = []Token{token}
				s.do(&c.renewal)
				s.State = restored(s, s.State)
				lose(s)
				s.State = restored(s, s.State)
				want(t, "rate", used(0), c.rate)
				want(t, "budget", used(1), c.money)
				want(t, "cost", usageOf(s.State, "a").ExpiredCost, c.cost)
				want(t, "money", usageOf(s.State, "a").Meters[0], MeterTotal{Name: "money", Amount: c.money, Expired: c.money})
				if name == "fork" { // it forgets the permit
					return
				}
				s.release(token, func(r *Release) { r.ActualCosts = "money=8," })
				want(t, "budget after a late cost", used(1), 8)
				want(t, "money after a late cost", usageOf(s.State, "a").Meters[0], MeterTotal{Name: "money", Amount: 8})
			})
		}
	}
}

func TestLedgerKeysSelectTheRow(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Usage: UsagePolicy{By: "account,user,"}})
	wantCosts := func(after, wanted string) {
		s.State = restored(s, s.State)
		got := ""
		for day := range s.pool().usage.Snapshot().Days() {
			for r := range day.Rows("") {
				got += fmt.Sprintf("%s/%s=%d ", r.Keys.Map()["account"], r.Keys.Map()["user"], r.Cost)
			}
		}
		want(t, "after "+after, got, wanted)
	}
	begin := func() Token {
		token := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5, Keys: "user=1:u,"}).Permit.Token
		s.do(&Renew{Tokens: []Token{token}, LedgerKeys: "account=1:x,"})
		return token
	}
	moved := func(r *Release) { r.LedgerKeys = "account=1:y,user=1:v," }
	lost := begin()
	s.release(begin(), moved)
	wantCosts("a release", "y/u=5 ")
	s.wait(time.Minute)
	wantCosts("an expiry", "x/u=5 y/u=5 ")
	s.release(lost, settledAt(2))
	wantCosts("a late cost", "x/u=2 y/u=5 ")
	s.release(lost, settledAt(3), amending, moved)
	wantCosts("late keys", "x/u=0 y/u=8 ")
}

func TestASidecarsReleaseForADeadWorkerIsChargedTheEstimate(t *testing.T) {
	for code, used := range map[string]int64{"sidecar.worker_gone": 10, "Timeout": 100} {
		s := ledgerStory(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "budget", Scope: ScopeTenant, Capacity: 1000, Calendar: Calendar{Window: WindowDay}}}})
		op := &Acquire{Pool: "p", Tenant: "a", Cost: 100, CostIfLost: 10}
		s.release(s.acquire(op).Permit.Token, failedWith(code))
		want(t, "used after "+code, 1000-s.GrantLevels(0, op)[0].Left, used)
	}
}
