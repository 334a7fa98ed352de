package laws

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

// A tenant whose one slot is enough for its share gets that share, although the others are served in bursts.
func TestOneSlotKeepsItsShareOfBursts(t *testing.T) {
	mark.Slow(t, "simulates many bursts")
	pools := map[string]func(*admission.PoolPolicy){
		"sliding": func(p *admission.PoolPolicy) { slide(p, capacity) },
		// Its log merges grants, which then come back together.
		"sliding with many grants": func(p *admission.PoolPolicy) { slide(p, 5*capacity) },
		// The tenant that leads waits for the reserve, and those behind it then dip into that.
		"protect": func(p *admission.PoolPolicy) { p.Fairness.Protect = true },
	}
	for name, configure := range pools {
		for _, asks := range queuedModes {
			for _, category := range categories[high][:2] {
				w := emptyWorld(newTrial(1, nil))
				w.pool.Buckets = []admission.BucketPolicy{{
					Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second,
					Categories: admission.NewNames(categories[high]),
				}}
				configure(&w.pool)
				for tenant, weight := range []int64{3, 3, 2} {
					s := w.addStream([]string{"capped", "ann", "bob"}[tenant], high, []mode{wait}, []int64{1})
					s.category, s.from, w.override(s.tenant).Weight = "b", time.Duration(3-tenant)*time.Second, weight
				}
				capped := w.streams[0]
				capped.mode, capped.category, capped.work, w.override(capped.tenant).MaxActive = asks, category, 10*time.Millisecond, 1
				w.polls = []admission.NextDue{{MaxItems: 1}}
				share := w.share(capped, w.streams)
				if got, owed := w.play()[capped.name], share*w.supply(high)-w.slack(capped, share); got < owed {
					t.Errorf("%s, %s in category %s: got %.0f, and is owed at least %.0f", name, asks, category, got, owed)
				}
			}
		}
	}
}

func slide(p *admission.PoolPolicy, size int64) {
	b := &p.Buckets[0]
	b.Capacity, b.Refill, b.Period, b.Sliding = size, 0, time.Duration(size/refill)*time.Second, true
}

// Cases that long runs have found, in which work lost turns that others took in one burst.
func TestBurstsFoundInLongRuns(t *testing.T) {
	mark.Slow(t, "simulates many bursts")
	for _, c := range []struct {
		name string
		law  law
		seed uint64
	}{
		{"another job of the tenant ends first", noStarvation, 1463393273794121266},
		{"a cycle limit in a sliding bucket", noStarvation, 528231349736524487},
		{"a cap under protect", noStarvation, 2344994251918119419},
		{"calls that do not wait, and a waiter in another track", noUselessWaiting, 7478117786844977726},
		{"calls that do not wait, and two tenants with their own workers", noUselessWaiting, 722955676928391747},
	} {
		if err := newTrial(c.seed, nil).check(c.law); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
