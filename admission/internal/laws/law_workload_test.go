package laws

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Where the laws conflict, the earlier one wins at a bounded price: one idle slot per tenant, one poll's slots per
// lane, and one period per bucket. The floors below allow that price, and the jobs in flight.

// manyWorkers can run several times what any resource allows.
const manyWorkers = 24

// Urgent work that its workers or its own limit hold to a part of a resource gets that part, and a backlog the rest.
func TestUrgentWorkBesideABacklog(t *testing.T) { checkLaw(t, 16, meetsItsFloors(urgentBesideBacklog)) }

func urgentBesideBacklog(t *trial) *workload {
	w := newWorkload(t)
	shared := w.addResource(sharedKinds, scarce, 5)
	atOnce, heldBy := pick(t, 1, 2), pick(t, "workers", "workers", "cap", "rate")
	urgent := w.addFeed("urgent", "urgent", high, atOnce, pick(t, 1, 3))
	bulk := w.addFeed("bulk", "bulk", low, manyWorkers, pick(t, 1, 3))
	switch heldBy {
	case "cap":
		urgent.workers *= 3
		w.override(urgent.tenant).MaxActive = int64(atOnce)
	case "rate":
		urgent.workers *= 3
		w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{
			Name: "own", Scope: admission.ScopeTenant, Capacity: int64(atOnce), Refill: int64(atOnce), Period: jobTime,
			Categories: admission.NewNames(urgent.categories),
		})
	}
	t.kind = fmt.Sprintf("%s, urgent work held by its %s", shared.name, heldBy)
	// Each urgent job is at the front of the queue as soon as it can run.
	w.owe("priority", float64(atOnce)*w.seconds(shared)/(jobTime+shared.turnWait(atOnce)).Seconds(), urgent)
	w.oweUse(shared, urgent, bulk)
	return w
}

// oweUse requires the feeds to use all of a resource, but for what the first may keep idle.
func (w *workload) oweUse(r resource, feeds ...*feed) {
	w.owe("utilization", (r.rate-r.idleSlots(feeds[0])/jobTime.Seconds())*w.seconds(r), feeds...)
}

// Rationed models get their rations, and other work the rest of a limit that all of them take from.
func TestTwoLimitsThatBind(t *testing.T) { checkLaw(t, 16, meetsItsFloors(twoLimits)) }

func twoLimits(t *trial) *workload {
	w := newWorkload(t)
	wide := w.addResource(append([]resourceKind{tenantSlots, concurrentTenantBucket}, sharedKinds...), "app", 5)
	models, tenant := pick(t, 1, 3), "app"
	if wide.keeper != admission.ScopeTenant {
		tenant = pick(t, tenant, "other")
	}
	rationed := w.addFeed("rationed", "app", high, 3*models, models)
	rest := w.addFeed("rest", tenant, low, manyWorkers, 1)
	kind, rations := []resourceKind{pick(t, bucketKinds...)}, []resource{}
	for _, model := range rationed.categories {
		rations = append(rations, w.addResource(kind, model, 0.25, model))
	}
	owed := 0.0
	for _, r := range rations {
		// A sliding bucket's token returns one period after its grant, so each wait for the wide limit delays it.
		rate := r.rate
		if r.period > 0 {
			rate = r.burst / (r.period + wide.turnWait(rationed.atOnce())).Seconds()
		}
		owed += math.Floor(rate * w.seconds(r, wide))
	}
	t.kind = fmt.Sprintf("%s within %s", rations[0].name, wide.name)
	w.owe("priority", owed, rationed)
	w.oweUse(wide, rationed, rest)
	return w
}

// A job type keeps running at its concurrent cap, and other work gets the rest of a limit that both take from.
func TestCappedJobType(t *testing.T) { checkLaw(t, 12, meetsItsFloors(cappedJobType)) }

func cappedJobType(t *trial) *workload {
	w := newWorkload(t)
	wide := w.addResource(append([]resourceKind{tenantSlots, concurrentTenantBucket}, sharedKinds...), "app", 6)
	capped := w.addFeed("capped", "app", high, 6, pick(t, 1, 3))
	rest := w.addFeed("rest", "app", low, manyWorkers, 1)
	narrow := concurrentBucket(w, "type", 2, capped.categories...)
	w.pool.Buckets[len(w.pool.Buckets)-1].Scope = pick(t, admission.ScopePool, admission.ScopeTenant)
	t.kind = wide.name
	w.owe("priority", narrow.burst*w.seconds(wide)/(jobTime+wide.turnWait(2)).Seconds(), capped)
	w.oweUse(wide, capped, rest)
	return w
}

// While the workers of a lane are busy, a lower lane gets the other slots, however many categories are waiting.
func TestBusyLaneLeavesItsSlots(t *testing.T) { checkLaw(t, 12, meetsItsFloors(busyLane)) }

func busyLane(t *trial) *workload {
	w := newWorkload(t)
	w.duration = 30 * time.Second
	slots := w.addResource([]resourceKind{tenantSlots, poolSlots, concurrentTenantBucket, concurrentBucket}, "app", 6)
	busy := w.addFeed("busy", "app", high, pick(t, 1, 2), pick(t, 3, 20, 200))
	busy.mode, busy.work = due, pick(t, 1300*time.Millisecond, 7*time.Second, time.Minute)
	rest := w.addFeed("rest", "app", low, 8, pick(t, 1, 3))
	t.kind = fmt.Sprintf("%s, %d categories", slots.name, len(busy.categories))
	w.owe("priority", float64(busy.atOnce())*math.Ceil(w.seconds()/(busy.work+slots.turnWait(busy.atOnce())).Seconds()), busy)
	w.owe("utilization", (slots.burst-float64(busy.atOnce())-slots.idleSlots(busy))*w.seconds()/jobTime.Seconds(), rest)
	return w
}

// Backlogs share a resource, or too few workers, by weight. Neither their size nor their categories count.
func TestBacklogsShareByWeight(t *testing.T) { checkLaw(t, 10, meetsItsFloors(competingBacklogs)) }

func competingBacklogs(t *trial) *workload {
	w := newWorkload(t)
	shared := w.addResource(sharedKinds, scarce, 5)
	fewWorkers, weights := t.IntN(3) == 0, 0.0
	for _, name := range []string{"ann", "bob", "cat"} {
		f := w.addFeed(name, name, high, 8, pick(t, 1, 1, 3, 12))
		if fewWorkers {
			f.mode, f.byTenant, f.workers, f.hands = due, false, 1, 1
		}
		w.override(name).Weight = pick[int64](t, 1, 1, 4)
		weights += float64(w.weight(name))
	}
	if fewWorkers {
		shared = resource{name: "too few workers for " + shared.name, rate: float64(len(w.feeds)) / jobTime.Seconds()}
	}
	t.kind = shared.name
	supply := shared.rate * w.seconds(shared)
	for _, f := range w.feeds {
		// The run may end just before the tenant's turns in a round.
		weight := float64(w.weight(f.tenant))
		w.owe("weighted shares", supply*weight/weights-weight-w.categoryTurns(f), f)
	}
	w.owe("utilization", supply, w.feeds...)
	return w
}

// categoryTurns returns by how many jobs buckets that name categories can shift a feed's share. The documented
// fair bound grows by one grant for each such category of the tenants that compete, however long they do.
func (w *workload) categoryTurns(f *feed) (turns float64) {
	if !slices.ContainsFunc(w.feeds, func(o *feed) bool { return o != f && o.lane == f.lane }) {
		return 0
	}
	for _, o := range w.feeds {
		turns += float64(len(o.categories))
	}
	return turns
}

// Limits that are never reached change the service of none of these workloads.
func TestIdleLimitsChangeNoWorkload(t *testing.T) { checkLaw(t, 12, idleLimitsChangeNoWorkload) }

func idleLimitsChangeNoWorkload(t *trial) (err error) {
	w := pick(t, urgentBesideBacklog, twoLimits, busyLane, competingBacklogs)(t)
	w.countFrom = w.period // the first burst goes to whoever is there
	before := w.play()
	for _, limit := range idleLimits {
		if limit.name != "many-buckets" { // a pool has no room for them beside those of the categories
			t.option(limit.name, 5, func(r *rand.Rand) { limit.add(r, &w.pool) })
		}
	}
	w.noteWorkload()
	t.option("a bucket for each category", 1, w.addModelBuckets)
	after := w.play()
	t.note("started %v without the idle limits, %v with them", before, after)
	for _, f := range w.feeds {
		if slack := float64(f.atOnce()) + w.categoryTurns(f) + w.keptByCategories(f); math.Abs(after[f.name]-before[f.name]) > slack {
			err = errors.Join(err, fmt.Errorf("%s started %.0f jobs instead of %.0f", f.name, after[f.name], before[f.name]))
		}
	}
	return err
}

// keptByCategories returns how many of a feed's jobs a sliding bucket can lose to a higher lane whose categories have
// buckets of their own. Each category keeps a job's token, and a sliding bucket does not make up for that in any period.
func (w *workload) keptByCategories(f *feed) (jobs float64) {
	if f.lane == high || !slices.ContainsFunc(w.pool.Buckets, func(b admission.BucketPolicy) bool { return b.Sliding && b.Name == scarce }) {
		return 0
	}
	for _, o := range w.feeds {
		if o.lane == high && o.mode == due && len(o.categories) > 1 {
			jobs += float64(len(o.categories)) * (w.duration - w.countFrom).Seconds() / w.period.Seconds()
		}
	}
	return jobs
}

// Busy workers with a backlog in 20 categories keep no more than 20 jobs' tokens from a lower lane.
func TestBusyCategoriesKeepOneJobEach(t *testing.T) {
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant} {
		want := busyCategories(scope, 14).play()
		w := busyCategories(scope, 14+20)
		w.addModelBuckets(w.source("idle"))
		if got := w.play(); got["bulk"] < want["bulk"] || got["urgent"] < want["urgent"] {
			t.Errorf("a bucket of scope %v started %v, want at least %v", scope, got, want)
		}
	}
}

// busyCategories has two workers with an urgent backlog in 20 categories, and bulk work for the rest of 14 tokens a second.
func busyCategories(scope admission.Scope, capacity int64) *workload {
	w := newWorkload(newTrial(1, nil))
	w.duration, w.countFrom = 20*time.Second, 5*time.Second
	w.pool.Buckets = []admission.BucketPolicy{{Name: scarce, Scope: scope, Capacity: capacity, Refill: 14, Period: time.Second}}
	urgent, bulk := w.addFeed("urgent", "app", high, 2, 20), w.addFeed("bulk", "app", low, manyWorkers, 1)
	urgent.mode, urgent.workers, urgent.hands, urgent.byTenant, urgent.from = due, 2, 1, false, time.Second
	bulk.mode, bulk.workers, bulk.hands, bulk.from = wait, manyWorkers, 1, 0
	return w
}
