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
		"done":                {Level10, []func(*Release){free}, 0, 2},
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
