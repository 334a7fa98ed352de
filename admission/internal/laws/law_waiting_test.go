package laws

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Work is held only by a limit that it takes from, and only for earlier work that the wait helps. Work
// that cannot run holds up nobody, not even its own tenant, and makes no lane yield.
func TestNoUselessWaiting(t *testing.T) { checkLaw(t, 30, noUselessWaiting) }

func noUselessWaiting(t *trial) error {
	draw, mayLose := drawStuckWorld, 0.0
	if t.IntN(5) == 0 {
		draw, mayLose = drawUnpolledWorld, 0.05
	}
	w, stuck, others := draw(t)
	w.noteWorld()

	alone := w.without(stuck)
	before, after := alone.play(), w.play()
	t.note("served  %v without %s, %v with it", before, stuck.name, after)
	if err := alone.compare(others, before, after, mayLose); err != nil {
		return err
	}
	// The obstacle itself is in both runs, so they could be equally bad.
	for _, s := range others {
		if s.queued() && before[s.name] == 0 && !alone.leadsInSlotTime(s) {
			return fmt.Errorf("%s got nothing even without %s", s.name, stuck.name)
		}
	}
	return nil
}

// leadsInSlotTime reports whether the unit is TIME, and the stream ends a run with more slot time for its weight than any
// other tenant's. It then had its turns in the warm-up.
func (w *world) leadsInSlotTime(s *stream) bool {
	r := w.start()
	r.runUntil(warmUp + w.grace + measured)
	weighted := func(s *stream) float64 { return r.slotTime[s.name] / float64(w.weight(s.tenant)) }
	return w.pool.Fairness.Unit == admission.UnitTime && len(r.served) > 0 &&
		!w.anyStream(func(o *stream) bool { return o.tenant != s.tenant && weighted(o) >= weighted(s) })
}

// drawStuckWorld returns a world in which an obstacle stops one stream, in the others' lane or above it.
func drawStuckWorld(t *trial) (w *world, stuck *stream, others []*stream) {
	w, o, lane := drawWorld(t), pick(t, obstacles...), pick(t, high, low)
	others = w.addCrowd(lane, pick(t, queuedModes, w.allModes()), smallSizes)
	whose := "another tenant"
	stuck = w.addStream("stuck", pick(t, high, lane), queuedModes, allSizes)
	stuck.from = 0
	if o.sharesTenant && t.IntN(3) == 0 {
		stuck.tenant, whose = others[0].tenant, "the same tenant"
	}
	o.add(w, stuck, others)
	capped := false
	bursts := w.sharesValue() && w.slides() // see TestACappedTenantGetsOneTurnInEachBurst
	if stuck.tenant == others[0].tenant && w.bucket() != nil && stuck.lock == "" && !bursts {
		// The tenant's other work is so short that one slot is enough for its share.
		t.option("tenant cap", 2, func(*rand.Rand) {
			w.override(stuck.tenant).MaxActive, others[0].work, capped = 1, 100*time.Millisecond, true
			if o.name == "concurrent bucket" { // its holder has a slot too
				w.override(stuck.tenant).MaxActive++
			}
		})
	}
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	if capped { // the others could take protect's reserve during each job, so one slot would not be enough
		w.pool.Fairness.Protect = false
	}
	t.kind = fmt.Sprintf("%s, %s of %s", o.name, stuck.mode, whose)
	return w, stuck, others
}

// drawUnpolledWorld returns a world with due entries that no poll asks for. They may cost the others 5%.
func drawUnpolledWorld(t *trial) (w *world, unpolled *stream, others []*stream) {
	w, lane := drawWorld(t), pick(t, high, low)
	others = w.addCrowd(lane, pick(t, queuedModes, w.allModes()), smallSizes)
	unpolled = w.addStream("unpolled", pick(t, high, lane), []mode{due}, allSizes)
	if unpolled.lane == lane {
		w.addPolls(others, "tenant")
	} else {
		w.addPolls(others, "tenant", "lane")
	}
	w.addFeatures()
	w.lane(low).Yield = nil // these entries could run, so a lane rightly yields to them
	t.kind = "unpolled entries, " + w.resource()
	return w, unpolled, others
}

// Pacing costs large requests that do not wait an eighth of their grants, so work that cannot run must not start it.
func TestStuckWorkDoesNotPaceABucket(t *testing.T) {
	for name, kind := range map[string]func(*world, *admission.BucketPolicy){"window": window, "slow": slow, "sliding": sliding} {
		t.Run(name, func(t *testing.T) {
			w := emptyWorld(newTrial(1, nil))
			stuck := w.addStream("stuck", high, []mode{due}, []int64{8})
			obstacle := ownCategoryBucket(stuck)
			stuck.from, obstacle.Capacity, obstacle.PerPermit = 0, 1, true
			kind(w, &obstacle)
			w.pool.Buckets = []admission.BucketPolicy{
				{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Sliding: true, Period: capacity / refill * time.Second}, obstacle,
			}
			caller := w.addStream("caller", high, []mode{try}, []int64{8})
			w.polls = []admission.NextDue{{MaxItems: 4}}
			if alone, got := w.without(stuck).play()[caller.name], w.play()[caller.name]; got < alone-8 {
				t.Errorf("the caller got %.0f tokens, and %.0f without the stuck work", got, alone)
			}
		})
	}
}

// Envoy's requests do not yield to entries that wait for a metered bucket's debt, which they never take from.
func TestTakesDoNotYieldToDebt(t *testing.T) {
	w := emptyWorld(newTrial(1, nil))
	w.pool.Buckets = []admission.BucketPolicy{
		{Name: scarce, Scope: admission.ScopePool, Capacity: capacity, Refill: refill, Period: time.Second},
		{Name: obstacleName, Scope: admission.ScopePool, Capacity: 10, Refill: 1, Period: time.Hour, Meter: "images"},
	}
	w.lane(low).Yield = &admission.YieldPolicy{Above: 2, Resume: 1}
	stuck := w.addStream("stuck", high, []mode{due}, []int64{1})
	stuck.setImages(1)
	w.callOnce(stuck, "overspends the obstacle", func(op *admission.Release) {
		op.ActualCosts = admission.NewAmounts(map[string]int64{"images": 100})
	})
	envoy := w.addStream("envoy", low, []mode{take}, []int64{1})
	w.polls = []admission.NextDue{{MaxItems: 4}}
	if got, owed := w.play()[envoy.name], w.supply(low)-w.stock(); got < owed {
		t.Errorf("envoy got %.0f, and is owed at least %.0f", got, owed)
	}
}
