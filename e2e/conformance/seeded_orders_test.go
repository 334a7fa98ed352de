package conformance

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var ordersSeed = flag.Uint64("orders-seed", 1, "the seed of TestSeededOrders")

// orderedJob is a job, and what the test has done to it.
type orderedJob struct {
	spec *admitv1.EntrySpec
	// versions counts how often it was scheduled. Each version may succeed once.
	versions          int
	cancelled, mayEnd bool
}

// orders are the jobs of one pool.
type orders struct {
	*fleet
	pool string
	jobs map[string]*orderedJob
}

// TestSeededOrders checks in the handlers' own books that no two runs of a lock key overlap, that no job runs
// again after it succeeded, and that none is lost. The seed fixes the jobs and the choices, but not the timing.
func TestSeededOrders(t *testing.T) {
	mark.Slow(t, "runs jobs for minutes, through outages and deploys")
	t.Parallel()
	random := rand.New(rand.NewPCG(*ordersSeed, 0))
	f := newFleet(t, workerKinds, "retry: {max_attempts: 100, base: 1s, max: 1s}")
	var all []orders
	for _, pool := range workerKinds {
		all = append(all, scheduleOrders(f, pool, random))
	}
	events := []string{"outage", "outage", "deploy", "deploy"}
	random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	for _, event := range append(events, "") {
		for range 15 {
			time.Sleep(time.Second)
			for _, o := range all {
				o.disturb(random)
			}
		}
		if event != "" {
			fleetEvents[event](f)
		}
	}
	for _, o := range all {
		for key := range o.jobs {
			f.touch(o.pool, key)
		}
	}
	for _, o := range all {
		o.audit()
	}
}

func scheduleOrders(f *fleet, pool string, random *rand.Rand) orders {
	const locks, steps = 12, 12
	o := orders{f, pool, map[string]*orderedJob{}}
	var specs []*admitv1.EntrySpec
	for n := range locks * steps {
		handler := []string{"finishes", "throws"}[random.IntN(2)]
		if pool == "admitctl-graceful" { // a command that was signalled runs again even if it finishes
			handler = "throws"
		}
		e := &admitv1.EntrySpec{Tenant: "acme", Key: fmt.Sprint(n, ".", handler), LockKey: fmt.Sprint("order-", n%locks), Ordered: true}
		if takesBatches(pool) && n%2 == 0 { // jobs with a lock key are never batched
			e.LockKey, e.Ordered = "", false
		}
		if random.IntN(3) == 0 {
			e.MaxHold = durationpb.New(time.Duration(7+random.IntN(6)) * time.Second)
		}
		specs, o.jobs[e.Key] = append(specs, e), &orderedJob{spec: e, versions: 1}
	}
	f.schedule(pool, specs...)
	return o
}

// running returns the jobs whose handlers have started and not returned.
func (o orders) running() (jobs []*orderedJob) {
	last := map[string]string{}
	for _, e := range o.books(o.pool) {
		last[e.key] = e.event
	}
	for _, key := range slices.Sorted(maps.Keys(o.jobs)) {
		if last[key] == "start" {
			jobs = append(jobs, o.jobs[key])
		}
	}
	return jobs
}

// disturb lets some running jobs finish, and cancels or replaces others.
func (o orders) disturb(random *rand.Rand) {
	for _, job := range o.running() {
		switch n := random.IntN(100); {
		case n < 10:
			job.mayEnd = true
			o.touch(o.pool, job.spec.Key)
		case job.mayEnd, job.cancelled:
		case n < 12:
			job.cancelled = true
			o.cancel(o.pool, job.spec)
		case n < 14:
			job.versions++
			o.replace(o.pool, job.spec)
		}
	}
}

func (o orders) audit() {
	for key := range o.jobs {
		o.awaitResult(o.pool, "acme", key)
	}
	counts, violations := auditBooks(o.jobs, o.books(o.pool))
	for _, violation := range violations {
		o.t.Errorf("%s: %s", o.pool, violation)
	}
	harness.Figure(o.t, "%s, seed %d: %v", o.pool, *ordersSeed, counts)
}
