package admission

import (
	"fmt"
	"testing"
)

// Two tenants share one slot, and all work of the first ends at no cost.
func TestWorkThatFailsForFreeUsesItsTurn(t *testing.T) {
	free := func(r *Release) { r.ActualCost = 0 }
	for name, c := range map[string]struct {
		level       FeatureLevel
		end         []func(*Release)
		least, most int // claims of the other tenant, of 20
	}{
		"not started":         {Level10, []func(*Release){with(OutcomeNotStarted)}, 9, 11},
		"failed":              {Level10, []func(*Release){with(OutcomeFailed), free}, 9, 11},
		"throttled":           {Level10, []func(*Release){with(OutcomeThrottled), free}, 9, 11},
		"done":                {Level10, []func(*Release){free}, 9, 11},
		"done at level 9":     {Level9, []func(*Release){free}, 0, 2},
		"replayed at level 9": {Level9, []func(*Release){with(OutcomeNotStarted)}, 0, 2},
	} {
		t.Run(name, func(t *testing.T) {
			policy := PoolPolicy{MaxActive: 1}
			policy.Fairness.Unit = UnitCost
			s := tellAt(t, c.level, policy)
			for i := range 20 {
				s.plan(in(0, "a", fmt.Sprint(i)), in(0, "b", fmt.Sprint(i)))
			}
			others := 0
			for range 20 {
				if p := s.poll(1)[0].Permit; p.Tenant == "a" {
					s.release(p.Token, c.end...)
				} else {
					others++
					s.release(p.Token)
				}
			}
			if others < c.least || others > c.most {
				t.Errorf("the other tenant had %d claims of 20, want %d to %d", others, c.least, c.most)
			}
		})
	}
}

// A tenant with a backlog estimates 1,000 for work that costs 50, and its first 40 jobs end together.
func TestRefundsDoNotKeepAnArrivalWaiting(t *testing.T) {
	for name, c := range map[string]struct {
		level       FeatureLevel
		running     int // the backlog's jobs that run at once
		least, most int // its claims before the arrival's
	}{
		"one at a time":       {Level10, 1, 0, 2},
		"ten at a time":       {Level10, 10, 0, 2},
		"replayed at level 9": {Level9, 1, 100, 200},
	} {
		t.Run(name, func(t *testing.T) {
			var policy PoolPolicy
			policy.Fairness.Unit = UnitCost
			s := tellAt(t, c.level, policy)
			s.quick = true
			plan := func(tenant string, n int) {
				for i := range n {
					job := in(0, tenant, fmt.Sprint(i))
					job.Cost = 1000
					s.plan(job)
				}
			}
			finish := func(claims []Claim) {
				for _, claim := range claims {
					s.release(claim.Permit.Token, func(r *Release) { r.ActualCost = 50 })
				}
			}
			var running []Claim
			next := func() string {
				if len(running) == c.running {
					finish(running[:1])
					running = running[1:]
				}
				running = append(running, s.poll(1)...)
				return running[len(running)-1].Permit.Tenant
			}
			plan("batch", 300)
			finish(s.poll(40))
			for range 10 {
				next()
			}
			plan("quiet", 1)
			passed := 0
			for passed < 200 && next() == "batch" {
				passed++
			}
			if passed < c.least || passed > c.most {
				t.Errorf("%d jobs passed the arrival, want %d to %d", passed, c.least, c.most)
			}
		})
	}
}
