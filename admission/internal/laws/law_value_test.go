package laws

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// busyHost is the value of an all_tenants bucket that a world's tenants compete for.
const busyHost = "busy"

// shareValue turns the scarce bucket into an all_tenants KEY bucket. Streams that are added later all use one value of it.
func (w *world) shareValue() {
	b := w.bucket()
	b.Scope, b.Key, b.AllTenants = admission.ScopeKey, "host", true
}

// sharesValue reports whether the scarce resource is a value of an all_tenants bucket.
func (w *world) sharesValue() bool { return w.bucket() != nil && w.bucket().AllTenants }

// addIdleValue adds an all_tenants bucket that is never reached, and gives all streams a value of it.
func addIdleValue(w *world, r *rand.Rand) {
	if w.leases() {
		return
	}
	b := admission.BucketPolicy{Name: idlePrefix + "hosts", Capacity: manyTokens, PerPermit: true}
	switch r.IntN(3) {
	case 0:
		b.Refill, b.Period = manyTokens, time.Second
	case 1:
		b.Sliding, b.Period = true, time.Hour
	default:
		b.Concurrent = true
	}
	w.addHostBucket(b)
}

// addHostBucket adds an all_tenants bucket, and gives busyHost to the streams that have no host.
func (w *world) addHostBucket(b admission.BucketPolicy) {
	b.Scope, b.Key, b.AllTenants = admission.ScopeKey, "host", true
	if i := slices.IndexFunc(w.pool.Buckets, func(o admission.BucketPolicy) bool { return o.AllTenants }); i >= 0 {
		b.Categories = w.pool.Buckets[i].Categories
	}
	w.pool.Buckets = append(w.pool.Buckets, b)
	for _, s := range w.streams {
		s.host = cmp.Or(s.host, busyHost)
	}
}

// These options make a shared value the scarce limit.
const (
	scarceValue  = "the scarce tokens are a shared value's"
	slotsOfValue = "slots of a shared value"
)

// addSharedSlots replaces the concurrent bucket of addConcurrentSlots by one value of an all_tenants bucket.
func addSharedSlots(w *world, _ *rand.Rand) {
	i := slices.IndexFunc(w.pool.Buckets, func(b admission.BucketPolicy) bool { return b.Name == "slots" })
	entitles := slices.ContainsFunc(w.pool.Overrides, func(o admission.TenantPolicy) bool { return o.PreferredActive != nil })
	if i < 0 || entitles || w.anyStream(func(s *stream) bool { return s.host != "" }) {
		return
	}
	b := w.pool.Buckets[i]
	w.pool.Buckets = removeBucket(w.pool.Buckets, b.Name)
	w.addHostBucket(b)
	w.sharesSlots = true
	for _, s := range w.streams {
		s.keyed = true
	}
}

// otherValue is an obstacle: an all_tenants bucket with room for one request of the stuck stream, which has its own value.
func otherValue(kind func(*world, *admission.BucketPolicy)) func(*world, *stream, []*stream) {
	return func(w *world, stuck *stream, _ []*stream) {
		b := admission.BucketPolicy{Name: obstacleName, Capacity: budgetSize, Meter: "images"}
		kind(w, &b)
		stuck.host, stuck.keyed = "stuck", true
		stuck.setImages(budgetSize * 6 / 10)
		w.addHostBucket(b)
	}
}

// valueLedger counts the grants of all tenants for busyHost, as the host would. spanCount does that for a sliding bucket.
type valueLedger struct {
	// used is what a refilling bucket lacked at the last grant.
	used float64
	at   time.Duration
	// ends has the end of each running piece of work.
	ends []time.Duration
}

// spendValue fails the trial if a grant exceeds a refilling value. It skips runs whose releases may refund.
func (r *run) spendValue(s *stream, tokens float64) {
	b, v := r.world.bucket(), &r.value
	if !r.world.sharesValue() || s.host != busyHost || r.report != nil || r.finish != nil || b.Categories != "" && !b.Categories.Has(s.category) {
		return
	}
	refilled := float64(b.Refill) * float64(r.now-v.at) / float64(b.Period)
	v.used, v.at = max(v.used-refilled, 0)+tokens, r.now
	if v.used > float64(b.Capacity)+1e-6 && r.trial.breach == nil {
		r.trial.breach = fmt.Errorf("a grant to %s at %v makes %.2f tokens of the shared value, of %d", s.name, r.now, v.used, b.Capacity)
	}
}

// holdValue fails the trial if a grant exceeds a concurrent value. It skips runs whose releases may come early.
func (r *run) holdValue(s *stream) {
	v := &r.value
	if !r.world.sharesSlots || r.finish != nil {
		return
	}
	v.ends = append(slices.DeleteFunc(v.ends, func(end time.Duration) bool { return end <= r.now }), r.now+s.work)
	if len(v.ends) > slots && r.trial.breach == nil {
		r.trial.breach = fmt.Errorf("a grant to %s at %v makes %d permits for the shared value, of %d", s.name, r.now, len(v.ends), slots)
	}
}

// Work that needs a busy shared value of capacity 1, and something that its own tenant keeps busy, makes progress. The
// other tenants lose no more than its share of the value.
func TestNoStarvationAtAValue(t *testing.T) { checkLaw(t, 24, noStarvationAtValue) }

func noStarvationAtValue(t *trial) error {
	w, lane := emptyWorld(t), pick(t, high, low)
	w.pool.Buckets = []admission.BucketPolicy{{
		Name: scarce, Capacity: 1, Refill: refill, Period: time.Second, PerPermit: true, Categories: admission.NewNames(categories[lane][:2]),
	}}
	w.shareValue()
	first := w.addStream("first", lane, queuedModes, []int64{1})
	crowd := w.addCrowd(lane, queuedModes, []int64{1})
	filler := w.addStream("filler", lane, []mode{wait, due, try}, []int64{1})
	filler.tenant, filler.category = first.tenant, categories[lane][2]
	first.work, filler.work = 10*time.Millisecond, pick(t, 130*time.Millisecond, 730*time.Millisecond)
	busy := pick(t, "lock", "cap", "tokens")
	switch busy {
	case "lock":
		first.lock, filler.lock = "shared", "shared"
	case "cap":
		w.override(first.tenant).MaxActive = 1
	default:
		w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: "own", Scope: admission.ScopeTenant, Capacity: manyTokens, Refill: manyTokens, Period: time.Second})
		w.overrideBucket(first.tenant, "own", admission.BucketOverride{Capacity: 1, Refill: 1, Period: filler.work})
	}
	w.addPolls(w.streams, anyFilter...)
	w.option("restore", 2, func(r *rand.Rand) {
		w.steps = append(w.steps, step{midRun(r), "restore from a snapshot", (*leader).restore})
	})
	w.option("edit", 2, func(r *rand.Rand) { w.addLater(r, pick(r, idleLimits...)) })
	w.noteWorld()
	t.kind = fmt.Sprintf("a value and the tenant's %s, %s against %s", busy, first.mode, filler.mode)

	served := w.play()
	t.note("served  %v", served)
	// At worst it waits for a round of the value, then for the filler's backlog, and then for another round.
	round := time.Duration(len(crowd)+1) * time.Second / refill
	if owed := float64(measured/(2*round+(backlog+1)*filler.work)) - turns; served[first.name] < owed {
		return fmt.Errorf("first got %.0f, and is owed at least %.0f", served[first.name], owed)
	}
	for _, s := range crowd {
		// A bucket of capacity 1 loses what refills while a poll rests.
		if owed := 0.9*w.supply(lane)/float64(len(crowd)+1) - turns; served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f", s.name, served[s.name], owed)
		}
	}
	return nil
}

// Work that cannot use its turn on a value for a long time keeps neither the value's tokens nor its tenant's last slot.
func TestStuckWorkKeepsNothingOnAValue(t *testing.T) {
	for name, stop := range map[string]func(w *world, stuck, ann *stream){
		"a long permit, and the tenant's last slot": func(w *world, stuck, ann *stream) {
			stuck.tenant, stuck.costs["input"], w.override(ann.tenant).MaxActive = ann.tenant, 1, 2
			fillCategory(w, stuck)
			w.grace = 0 // a slot is not kept that long
		},
		"a long permit": func(w *world, stuck, _ *stream) { fillCategory(w, stuck) },
		"a long permit, and a daily limit with room": func(w *world, stuck, _ *stream) {
			fillCategory(w, stuck)
			w.addHostBucket(admission.BucketPolicy{Name: "daily", Capacity: manyTokens, Refill: manyTokens, Period: 24 * time.Hour})
		},
		"a slow bucket, in a lane with shared calls": func(w *world, stuck, _ *stream) {
			w.lane(high).Batch = admission.BatchPolicy{Size: 3, Shared: true}
			b := ownCategoryBucket(stuck)
			b.Capacity, b.Refill, b.Period = 1, 1, time.Hour
			w.pool.Buckets = append(w.pool.Buckets, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachCrawlMode(t, func(t *testing.T, m mode) {
				w := emptyWorld(newTrial(1, nil))
				w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Capacity: capacity, Refill: refill, Period: time.Second, Meter: "input"}}
				w.shareValue()
				ann := w.addStream("ann", high, []mode{wait}, []int64{1})
				bob := w.addStream("bob", high, []mode{wait}, []int64{1})
				stuck := w.addStream("stuck", high, []mode{m}, []int64{capacity})
				stuck.from, stuck.cost, ann.work = 0, 1, 100*time.Millisecond
				w.polls = []admission.NextDue{{MaxItems: 1, Batch: true}}
				stop(w, stuck, ann)
				got := w.play()
				for _, s := range []*stream{ann, bob} {
					within(t, fmt.Sprintf("tokens of %s in %v", s.name, got), int(got[s.name]), 390, 410)
				}
			})
		})
	}
}

// fillCategory gives the stream's category a concurrent POOL bucket, and fills it with a permit that never ends.
func fillCategory(w *world, stuck *stream) {
	b := ownCategoryBucket(stuck)
	b.Capacity, b.PerPermit, b.Concurrent = 1, true, true
	w.pool.Buckets = append(w.pool.Buckets, b)
	w.callOnce(stuck, "keeps its permit", nil)
	w.grace = youngPermit
}
