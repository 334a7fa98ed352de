package laws

import (
	"math"
	"time"

	"github.com/admitd/admit/admission"
)

// resource is a scarce limit of a workload, as its users see it. Each job takes one token or slot.
type resource struct {
	name string
	// rate is the jobs per second that it allows.
	rate float64
	// burst is how many jobs it can admit at one instant.
	burst float64
	// period is set if its tokens return in bursts. The laws may cost such a bucket one period.
	period time.Duration
	// held means that a job holds it while it runs, so idle capacity is lost. keeper is who may keep some idle.
	held   bool
	keeper admission.Scope
}

// A resourceKind adds a limit that allows rate jobs per second, each as long as jobTime. Buckets apply to these
// categories, or to all.
type resourceKind func(w *workload, name string, rate float64, categories ...string) resource

// A new kind of bucket needs only a function here to be drawn by every workload.
var (
	bucketKinds = []resourceKind{refillingBucket, slidingBucket, minuteBucket}
	sharedKinds = append([]resourceKind{poolSlots, concurrentBucket}, bucketKinds...)
)

func refillingBucket(w *workload, name string, rate float64, categories ...string) resource {
	size := 8 * rate
	w.addBucket(name, categories, admission.BucketPolicy{Capacity: int64(size), Refill: int64(size), Period: 8 * time.Second})
	return resource{name: "a refilling bucket", rate: rate, burst: size}
}

func slidingBucket(w *workload, name string, rate float64, categories ...string) resource {
	period := pick(w, 8*time.Second, 20*time.Second, time.Minute)
	size := rate * period.Seconds()
	w.addBucket(name, categories, admission.BucketPolicy{Capacity: int64(size), Sliding: true, Period: period})
	return resource{name: "a sliding bucket", rate: rate, burst: size, period: period}
}

func minuteBucket(w *workload, name string, rate float64, categories ...string) resource {
	size := 60 * rate
	w.addBucket(name, categories, admission.BucketPolicy{Capacity: int64(size), Calendar: admission.Calendar{Window: admission.WindowMinute}})
	return resource{name: "a MINUTE window", rate: rate, burst: size, period: time.Minute}
}

func poolSlots(w *workload, _ string, rate float64, _ ...string) resource {
	r := slotsFor("the pool's slots", rate, admission.ScopeLane)
	w.pool.MaxActive = int64(r.burst)
	return r
}

// tenantSlots caps the tenant called name.
func tenantSlots(w *workload, name string, rate float64, _ ...string) resource {
	r := slotsFor("a tenant's slots", rate, admission.ScopeTenant)
	w.override(name).MaxActive = int64(r.burst)
	return r
}

func concurrentBucket(w *workload, name string, rate float64, categories ...string) resource {
	r := slotsFor("a concurrent bucket", rate, admission.ScopeLane)
	w.addBucket(name, categories, admission.BucketPolicy{Capacity: int64(r.burst), Concurrent: true})
	return r
}

func concurrentTenantBucket(w *workload, name string, rate float64, _ ...string) resource {
	r := slotsFor("a concurrent TENANT bucket", rate, admission.ScopeTenant)
	w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: name, Scope: admission.ScopeTenant, Capacity: int64(r.burst), Concurrent: true})
	return r
}

func slotsFor(name string, rate float64, keeper admission.Scope) resource {
	n := math.Ceil(rate * jobTime.Seconds())
	return resource{name: name, rate: n / jobTime.Seconds(), burst: n, held: true, keeper: keeper}
}

func (w *workload) addBucket(name string, categories []string, b admission.BucketPolicy) {
	b.Name, b.Scope, b.Categories = name, admission.ScopePool, admission.NewNames(categories)
	w.pool.Buckets = append(w.pool.Buckets, b)
}

// turnWait returns the longest that n jobs at the front of the queue wait for the resource.
func (r resource) turnWait(n int) time.Duration {
	if r.held {
		return jobTime + tickInterval
	}
	return time.Duration(float64(n)/r.rate*float64(time.Second)) + tickInterval
}

// idleSlots returns what earlier work may keep idle: one slot of its tenant, or one poll's slots of its lane.
func (r resource) idleSlots(earlier *feed) float64 {
	switch {
	case !r.held:
		return 0
	case r.keeper == admission.ScopeTenant:
		return 1
	}
	return float64(earlier.hands)
}
