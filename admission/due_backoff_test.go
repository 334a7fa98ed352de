package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"

	testmark "github.com/admitd/admit/internal/dev/mark"
)

// One job kills the only worker after 5 s. It starts with 100 other tenants' jobs of 20 s.
func TestAJobThatKillsItsWorkerDiesAlone(t *testing.T) {
	testmark.Slow(t, "simulates many crashes")
	for level, wantDead := range map[FeatureLevel]int64{Level4: 101, Level5: 1} {
		s := tellAt(t, level, PoolPolicy{PermitTTL: 30 * time.Second})
		s.plan(in(0, "bad", "poison"))
		for i := range 100 {
			s.plan(in(0, fmt.Sprint("t", i), "charge"))
		}
		startedAt := map[int][]Claim{}
		for second := range 1200 {
			if startedAt[second] = slices.Concat(s.poll(100), s.poll(1)); slices.Contains(keys(startedAt[second-5]), "poison") {
				clear(startedAt)
			}
			for _, c := range startedAt[second-20] {
				s.release(c.Permit.Token)
			}
			s.wait(time.Second)
		}
		want(t, fmt.Sprint("dead letters at level ", level), s.Health(s.t, s.w, "p")[0].Dead, wantDead)
	}
}
