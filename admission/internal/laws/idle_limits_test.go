package laws

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// No workload reaches these amounts.
const (
	manyTokens = 1_000_000_000
	manySlots  = 100_000
)

// idleLimit adds a limit that is never reached.
type idleLimit struct {
	name string
	add  func(*rand.Rand, *admission.PoolPolicy)
}

var idleLimits = []idleLimit{
	idleBucket("rate", func(*rand.Rand, *admission.BucketPolicy) {}),
	idleBucket("meter", func(_ *rand.Rand, b *admission.BucketPolicy) { b.Meter = "output" }),
	idleBucket("permits", func(_ *rand.Rand, b *admission.BucketPolicy) { b.PerPermit = true }),
	idleCategory,
	idleBucket("window", func(r *rand.Rand, b *admission.BucketPolicy) { b.Refill, b.Period, b.Calendar = 0, 0, drawCalendar(r) }),
	idleBucket("minute", func(_ *rand.Rand, b *admission.BucketPolicy) {
		b.Refill, b.Period, b.Calendar.Window = 0, 0, admission.WindowMinute
	}),
	idleBucket("sliding", func(r *rand.Rand, b *admission.BucketPolicy) {
		b.Refill, b.Sliding, b.PerPermit = 0, true, r.IntN(2) == 0
	}),
	idleBucket("concurrent", func(r *rand.Rand, b *admission.BucketPolicy) {
		b.Refill, b.Period, b.Concurrent, b.Meter = 0, 0, true, pick(r, "", "output")
	}),
	idleBucket("credit", func(r *rand.Rand, b *admission.BucketPolicy) {
		b.Scope, b.Key = pick(r, admission.ScopePool, admission.ScopeTenant), ""
		b.Refill, b.Period, b.OneShot = 0, 0, true
	}),
	idleBucket("blocked", func(_ *rand.Rand, b *admission.BucketPolicy) {
		*b = admission.BucketPolicy{Name: b.Name, Scope: admission.ScopeTenant, Blocked: true, Categories: admission.NewNames([]string{unusedCategory})}
	}),
	{"many-buckets", func(_ *rand.Rand, p *admission.PoolPolicy) {
		for i := range 200 {
			b := admission.BucketPolicy{
				Name: fmt.Sprint(idlePrefix, "many-", i), Scope: admission.ScopePool, Capacity: manyTokens, Refill: manyTokens, Period: time.Second,
				Categories: admission.NewNames([]string{unusedCategory}),
			}
			p.Buckets = removeBucket(p.Buckets, b.Name)
			p.Buckets = slices.Insert(p.Buckets, min(len(p.Buckets), 1), b) // scripts edit the first
		}
	}},
	{"pool-cap", func(_ *rand.Rand, p *admission.PoolPolicy) {
		if p.MaxActive == 0 {
			p.MaxActive = manySlots
		}
	}},
	{"max-hold", func(_ *rand.Rand, p *admission.PoolPolicy) { p.MaxHold = 24 * time.Hour }},
	{"tenant-caps", func(_ *rand.Rand, p *admission.PoolPolicy) {
		p.Defaults.MaxActive, p.Defaults.LaneMaxActive = manySlots, map[string]int64{high: manySlots, low: manySlots}
	}},
	{"tables", func(_ *rand.Rand, p *admission.PoolPolicy) {
		const n = 50_000
		p.Limits = admission.LimitsPolicy{
			Entries: n, EntriesPerTenant: n, Tenants: n, NewTenantsPerSecond: n, TenantRows: n, RequestIDs: n, EndedPermits: n,
			Waiting: n, WaitingPerTenant: n, PausedGroups: n, DedupeKeys: n, Shares: n, Keys: n,
		}
	}},
}

var idleCategory = idleBucket("category", func(r *rand.Rand, b *admission.BucketPolicy) {
	b.Categories = admission.NewNames(pick(r, []string{"a", "c"}, []string{"b", "d"}, []string{"a", "b", "c", "d"}))
})

// idleBucket returns the limit that adds a huge refilling bucket of any scope, as changed by shape.
func idleBucket(name string, shape func(*rand.Rand, *admission.BucketPolicy)) idleLimit {
	return idleLimit{name, func(r *rand.Rand, p *admission.PoolPolicy) {
		b := admission.BucketPolicy{Name: idlePrefix + name, Capacity: manyTokens, Refill: manyTokens, Period: pick(r, time.Second, 24*time.Hour)}
		if b.Scope = pick(r, admission.ScopePool, admission.ScopeTenant, admission.ScopeKey); b.Scope == admission.ScopeKey {
			b.Key = "user"
		}
		shape(r, &b)
		p.Buckets = append(removeBucket(p.Buckets, b.Name), b)
	}}
}

const idlePrefix = "idle-"

func removeBucket(buckets []admission.BucketPolicy, name string) (rest []admission.BucketPolicy) {
	for _, b := range buckets {
		if b.Name != name {
			rest = append(rest, b)
		}
	}
	return rest
}

// drawCalendar returns one whose window outlasts a run.
func drawCalendar(r *rand.Rand) admission.Calendar {
	return admission.Calendar{
		Window:   pick(r, admission.WindowHour, admission.WindowDay, admission.WindowWeek, admission.WindowMonth),
		TimeZone: pick(r, "", "Europe/Paris"),
	}
}

// addLater makes a policy edit add the limit during the backlog.
func (w *world) addLater(r *rand.Rand, limit idleLimit) {
	seed := r.Uint64()
	added := w.pool
	limit.add(rand.New(rand.NewPCG(seed, 0)), &added)
	what := "add the idle limit " + limit.name
	if n := len(added.Buckets); n > 0 && added.Buckets[n-1].Name == idlePrefix+limit.name {
		what += " " + describe(added.Buckets[n-1])
	}
	w.steps = append(w.steps, step{midRun(r), what, func(l *leader) {
		l.edit(func(p *admission.PoolPolicy) { limit.add(rand.New(rand.NewPCG(seed, 0)), p) })
	}})
}

// midRun returns a time at which every stream has a backlog.
func midRun(r *rand.Rand) time.Duration {
	return time.Duration(10_000+r.IntN(90_000)) * time.Millisecond
}
