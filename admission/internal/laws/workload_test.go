package laws

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

const (
	// jobTime is how long a workload's jobs run, unless a law makes them longer.
	jobTime = time.Second
	// Every feed has started by lastStart.
	lastStart = 2 * time.Second
)

// workload is a pool with backlogs whose workers have finite capacity: a busy worker neither polls nor waits.
// It starts cold.
type workload struct {
	*world
	feeds    []*feed
	duration time.Duration
	// period is the longest of its resources. Jobs that start before countFrom are not counted.
	period, countFrom time.Duration
	floors            []floor
}

// feed is a tenant's backlog in one lane, with its workers.
type feed struct {
	name, tenant, lane string
	// Its jobs take the categories in turn.
	categories []string
	mode       mode
	// backlog is the number of its due entries.
	backlog int
	// Each worker runs at most hands jobs at once. With byTenant its polls name the tenant as well as the lane.
	workers, hands int
	byTenant       bool
	from, work     time.Duration
}

// floor is the fewest jobs that some feeds must start between them.
type floor struct {
	law   string
	jobs  float64
	feeds []*feed
}

func newWorkload(t *trial) *workload {
	w := &workload{world: emptyWorld(t), duration: time.Minute}
	w.pool.PermitTTL = time.Hour
	return w
}

// addResource draws a scarce resource, and makes the run five times as long as the period that it may lose.
func (w *workload) addResource(kinds []resourceKind, name string, rate float64, categories ...string) resource {
	r := pick(w, kinds...)(w, name, rate, categories...)
	w.period, w.duration = max(w.period, r.period), max(w.duration, 5*r.period)
	return r
}

// addFeed draws a feed whose workers run up to atOnce jobs, spread over n new categories.
func (w *workload) addFeed(name, tenant, lane string, atOnce, n int) *feed {
	f := &feed{
		name: name, tenant: tenant, lane: lane, mode: pick(w, due, due, wait), hands: 1, byTenant: w.IntN(3) == 0,
		from: time.Duration(w.Int64N(lastStart.Milliseconds())) * time.Millisecond, work: jobTime, backlog: 2000,
	}
	if f.mode == due && atOnce%2 == 0 {
		f.hands = atOnce / pick(w, 1, 2)
	}
	f.workers = atOnce / f.hands
	w.option("a large backlog of "+name, 8, func(*rand.Rand) { f.backlog *= 10 })
	for i := range n {
		f.categories = append(f.categories, fmt.Sprint(name, i))
		w.pool.Categories[f.categories[i]] = lane
	}
	w.feeds = append(w.feeds, f)
	return f
}

func (f *feed) atOnce() int { return f.workers * f.hands }

// seconds returns for how long the laws hold in full: the run, less the start, the last job and one period per bucket.
func (w *workload) seconds(resources ...resource) float64 {
	d := w.duration - lastStart - jobTime
	for _, r := range resources {
		d -= r.period
	}
	return d.Seconds()
}

func (w *workload) owe(law string, jobs float64, feeds ...*feed) {
	w.floors = append(w.floors, floor{law, jobs, feeds})
}

// addModelBuckets gives each category of the feeds a bucket that is never reached.
func (w *workload) addModelBuckets(r *rand.Rand) {
	b := admission.BucketPolicy{Scope: pick(r, admission.ScopePool, admission.ScopeTenant), Capacity: manyTokens, Refill: manyTokens, Period: time.Second}
	w.note("bucket  for each category %s", describe(b))
	for _, f := range w.feeds {
		for _, category := range f.categories {
			b.Name, b.Categories = idlePrefix+category, admission.NewNames([]string{category})
			w.pool.Buckets = append(slices.Clip(w.pool.Buckets), b)
		}
	}
}

func (w *workload) noteWorkload() {
	w.noteWorld()
	for _, f := range w.feeds {
		rest := *f
		rest.categories = nil
		w.note("feed    %s in %d categories", describe(rest), len(f.categories))
	}
}

// meetsItsFloors returns the law that a workload's feeds get what they are owed.
func meetsItsFloors(draw func(*trial) *workload) law {
	return func(t *trial) (err error) {
		w := draw(t)
		w.noteWorkload()
		t.option("a bucket for each category", 2, w.addModelBuckets)
		started := w.play()
		t.note("started %v in %v", started, w.duration)
		for _, least := range w.floors {
			got, names := 0.0, []string{}
			for _, f := range least.feeds {
				got, names = got+started[f.name], append(names, f.name)
			}
			if got < float64(int(least.jobs)) {
				err = errors.Join(err, fmt.Errorf("%s: %v started %.0f jobs, want at least %d", least.law, names, got, int(least.jobs)))
			}
		}
		return err
	}
}
