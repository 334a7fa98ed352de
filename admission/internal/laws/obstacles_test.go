package laws

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// An obstacle stops one stream for the rest of the run, by a limit that has room for all other streams or
// does not apply to them. The stream starts first, and uses up the limit itself.
type obstacle struct {
	name string
	// sharesTenant allows other streams of the same tenant.
	sharesTenant bool
	add          func(w *world, stuck *stream, others []*stream)
}

var obstacles = []obstacle{
	{"POOL window", true, budget(admission.ScopePool, window)},
	{"TENANT window", true, budget(admission.ScopeTenant, window)},
	{"KEY window", true, budget(admission.ScopeKey, window)},
	{"slow TENANT bucket", true, budget(admission.ScopeTenant, slow)},
	{"slow KEY bucket", true, budget(admission.ScopeKey, slow)},
	{"sliding TENANT bucket", true, budget(admission.ScopeTenant, sliding)},
	{"sliding KEY bucket", true, budget(admission.ScopeKey, sliding)},
	{"slow shared value", true, otherValue(slow)},
	{"sliding shared value", true, otherValue(sliding)},
	{"sliding category bucket", true, categoryLimit(sliding)},
	{"category window", true, categoryLimit(window)},
	{"slow category bucket", true, categoryLimit(slow)},
	{"paused bucket", true, pausedBucket},
	{"debt, and a charge of 0", true, debt},
	{"lowered capacity", true, loweredCapacity},
	{"one_shot", false, oneShot},
	{"tenant cap", false, tenantCap},
	{"concurrent bucket", true, fullCap},
	{"lock", true, busyLock},
}

const (
	obstacleName = "obstacle"
	budgetSize   = 1_000_000
)

func window(w *world, b *admission.BucketPolicy)  { b.Calendar = drawCalendar(w.Rand) }
func slow(_ *world, b *admission.BucketPolicy)    { b.Refill, b.Period = 1, time.Hour }
func sliding(_ *world, b *admission.BucketPolicy) { b.Sliding, b.Period = true, time.Hour }

// budget adds a metered bucket with room for one request of the stuck stream. What is left is plenty for
// the others. The stream may reserve a refilling bucket, so its tenant's other work takes nothing from that.
func budget(scope admission.Scope, kind func(*world, *admission.BucketPolicy)) func(*world, *stream, []*stream) {
	return func(w *world, stuck *stream, others []*stream) {
		b := admission.BucketPolicy{Name: obstacleName, Scope: scope, Capacity: budgetSize, Meter: "images"}
		if scope == admission.ScopeKey {
			b.Key, stuck.keyed = "user", true
		}
		kind(w, &b)
		w.pool.Buckets = append(w.pool.Buckets, b)
		stuck.setImages(budgetSize * 6 / 10)
		for _, s := range others {
			if s.tenant == stuck.tenant && scope == admission.ScopeTenant && b.Period > 0 {
				s.setImages(0)
			}
		}
	}
}

func (s *stream) setImages(n int64) {
	if s.costs == nil {
		s.costs = map[string]int64{}
	}
	s.costs["images"] = n
}

// categoryLimit allows one permit to the stuck stream's category, from the start or during its backlog.
func categoryLimit(kind func(*world, *admission.BucketPolicy)) func(*world, *stream, []*stream) {
	return func(w *world, stuck *stream, _ []*stream) {
		b := ownCategoryBucket(stuck)
		b.Scope, b.Capacity, b.PerPermit = pick(w, admission.ScopePool, admission.ScopeTenant), 1, true
		kind(w, &b)
		late := false
		w.option("late limit", 2, func(*rand.Rand) { late = true })
		if !late {
			w.pool.Buckets = append(w.pool.Buckets, b)
			return
		}
		w.steps = append(w.steps, step{5 * time.Second, "add the bucket " + describe(b), func(l *leader) {
			l.edit(func(p *admission.PoolPolicy) { p.Buckets = append(p.Buckets, b) })
		}})
	}
}

func ownCategoryBucket(stuck *stream) admission.BucketPolicy {
	stuck.category = categories[stuck.lane][2]
	return admission.BucketPolicy{Name: obstacleName, Scope: admission.ScopePool, Categories: admission.NewNames([]string{stuck.category})}
}

func pausedBucket(w *world, stuck *stream, _ []*stream) {
	b := ownCategoryBucket(stuck)
	b.Capacity, b.Refill, b.Period = manyTokens, manyTokens, time.Second
	w.pool.Buckets, w.pool.MaxPause = append(w.pool.Buckets, b), time.Hour
	if w.IntN(2) == 0 {
		w.steps = append(w.steps, step{pick(w, 0, 5*time.Second), "an operator pauses the obstacle", func(l *leader) {
			l.must(l.log(admission.Pause{Pool: poolName, Kind: admission.TargetBucket, Name: obstacleName}).(*admission.PauseResult).Err)
		}})
		return
	}
	w.callOnce(stuck, "is THROTTLED by the obstacle for an hour", func(op *admission.Release) {
		op.Outcome, op.Bucket, op.RetryAfter = admission.OutcomeThrottled, obstacleName, time.Hour
	})
}

// debt overspends a POOL bucket from which the others take nothing.
func debt(w *world, stuck *stream, others []*stream) {
	budget(admission.ScopePool, pick(w, window, slow))(w, stuck, others)
	stuck.setImages(1)
	for _, s := range others {
		s.setImages(0)
	}
	w.callOnce(stuck, "overspends the obstacle", func(op *admission.Release) {
		op.ActualCosts = admission.NewAmounts(map[string]int64{"images": budgetSize * 3 / 2})
	})
}

// loweredCapacity makes queued work larger than its bucket.
func loweredCapacity(w *world, stuck *stream, others []*stream) {
	budget(admission.ScopeTenant, slow)(w, stuck, others)
	w.steps = append(w.steps, step{5 * time.Second, "halve the obstacle's capacity", func(l *leader) {
		l.edit(func(p *admission.PoolPolicy) {
			p.Buckets[slices.IndexFunc(p.Buckets, func(b admission.BucketPolicy) bool { return b.Name == obstacleName })].Capacity /= 2
		})
	}})
}

func oneShot(w *world, stuck *stream, _ []*stream) {
	w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: obstacleName, Scope: admission.ScopeTenant, Capacity: manyTokens, OneShot: true})
	w.overrideBucket(stuck.tenant, obstacleName, admission.BucketOverride{Capacity: 2*stuck.cost - 1})
}

func tenantCap(w *world, stuck *stream, _ []*stream) {
	w.override(stuck.tenant).MaxActive = 1
	w.callOnce(stuck, "keeps its permit", nil)
}

// fullCap allows one permit at a time to the stuck stream's category.
func fullCap(w *world, stuck *stream, _ []*stream) {
	b := ownCategoryBucket(stuck)
	b.Capacity, b.PerPermit, b.Concurrent = 1, true, true
	if b.Scope = pick(w, admission.ScopePool, admission.ScopeTenant, admission.ScopeKey); b.Scope == admission.ScopeKey {
		b.Key, stuck.keyed = "user", true
	}
	w.pool.Buckets = append(w.pool.Buckets, b)
	w.callOnce(stuck, "keeps its permit", nil)
	if w.sharesValue() {
		w.grace = youngPermit
	}
}

// youngPermit is how long work keeps a value's tokens behind a permit as old as its wait: half of that wait, plus a minute.
const youngPermit = 2 * time.Minute

func busyLock(w *world, stuck *stream, _ []*stream) {
	stuck.lock = "busy"
	w.callOnce(stuck, "keeps its permit", nil)
}

// callOnce acquires a permit like the stream's before any stream starts, also in a run without the stream.
// It releases the permit with this feedback, or keeps it if that is nil.
func (w *world) callOnce(s *stream, what string, feedback func(*admission.Release)) {
	s.calledOnce = true
	w.steps = append(w.steps, step{0, "one call like " + s.name + "'s " + what, func(l *leader) {
		op := s.request("")
		op.TTL, op.RateOnly = time.Hour, false
		l.acquire(op, func(result *admission.AcquireResult) {
			if !result.Decision.Granted() {
				panic("the first call of a run was shed: " + describe(result.Decision.Shed))
			}
			if feedback != nil {
				op := release(result.Decision.Permit.Token, admission.OutcomeDone)
				feedback(op)
				l.must(l.log(op).(*admission.ReleaseResult).Err)
			}
		})
	}})
}
