package simulate

import (
	"cmp"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// stand is a pool of two lanes and tenants of the given weights, about which
// nothing has been decided: tests book whatever grants they like.
func stand(weights ...int64) (*run, []*tenantLane) {
	p := admission.PoolPolicy{Name: "p", MaxActive: 10, Lanes: []admission.LanePolicy{{Name: "high"}, {Name: "low", LeaveSlots: 2}}}
	p.Categories = map[string]string{"high": "high", "low": "low"}
	for i, w := range weights {
		p.Overrides = append(p.Overrides, admission.TenantPolicy{ID: fmt.Sprint("t", i), Weight: w})
	}
	r := newRun(&Workload{policy: admission.Policy{Pools: []admission.PoolPolicy{p}}})
	var wants []*tenantLane
	for i := range weights {
		wants = append(wants, r.ledgers[0].addSource(waiters("high"), fmt.Sprint("t", i)).want)
	}
	return r, wants
}

// waiters returns a stream of Acquires that wait.
func waiters(category string) *Stream {
	return &Stream{Pool: "p", Category: category, Cost: 1, ActualCost: admission.Absent, by: &Workers{kind: workWait}}
}

// lowWant returns a tenant's want in the low lane.
func lowWant(w *tenantLane) *tenantLane {
	return w.lane.ledger.addSource(waiters("low"), w.tenant.id).want
}

// prefer gives a tenant an entitlement.
func prefer(w *tenantLane, n int64) { w.tenant.preferred = n }

// wait puts n more Acquires of the want in line.
func wait(w *tenantLane, n int64) { enqueue(w.queues[0].sources[0], n) }

func enqueue(s *source, n int64) {
	for range n {
		s.lane.ledger.run.newJob(s).enqueue()
	}
}

// give books a grant of a waiting Acquire, as a core would make it that may be
// wrong.
func give(r *run, w *tenantLane) { giveTo(r, w.queues[0].sources[0]) }

// giveTo books a grant of a source's first job, or of a new one if none is queued.
func giveTo(r *run, s *source) *job {
	j := r.newJob(s)
	if first := s.queued.Front(); first != nil {
		j = first.Value.(*job)
	}
	j.worker = &worker{}
	r.book(&grant{job: j})
	return j
}

// The bound between pairs is one unit of each, exactly.
func TestFairBound(t *testing.T) {
	tests := []struct {
		name    string
		weights []int64
		order   []int
		breach  bool
	}{
		{"in turn", []int64{1, 1}, []int{0, 1, 1, 0, 0, 1}, false},
		{"two ahead", []int64{1, 1}, []int{0, 0}, false},
		{"three ahead", []int64{1, 1}, []int{0, 0, 0}, true},
		{"behind, then ahead", []int64{1, 1}, []int{0, 0, 1, 1, 1}, true},
		{"by weight", []int64{3, 1}, []int{0, 0, 0, 1, 0, 0, 0, 1}, false},
		{"as if equal", []int64{3, 1}, []int{0, 1, 0, 1}, true},
		{"a third", []int64{1, 1, 1}, []int{0, 1, 0, 1, 0, 1}, true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r, wants := stand(test.weights...)
			watchFairness(r)
			for _, w := range wants {
				wait(w, 10)
			}
			for _, i := range test.order {
				give(r, wants[i])
			}
			v := fairBound(r)
			if got := v.breach != ""; got != test.breach {
				t.Errorf("breach %q, held %q", v.breach, v.held)
			}
			if v.cases == 0 {
				t.Error("nothing was compared")
			}
		})
	}
}

// Who has no demand meanwhile is owed nothing for it.
func TestFairBoundForgetsWhoLeft(t *testing.T) {
	r, wants := stand(1, 1)
	watchFairness(r)
	wait(wants[0], 10)
	for range 5 {
		give(r, wants[0])
	}
	wait(wants[1], 1)
	give(r, wants[0])
	give(r, wants[1])
	wait(wants[1], 1)
	give(r, wants[0])
	give(r, wants[0])
	if v := fairBound(r); v.breach != "" {
		t.Error(v.breach)
	}
}

// An entitled tenant with demand comes before whoever borrows.
func TestEntitledFirst(t *testing.T) {
	for _, breach := range []bool{false, true} {
		r, wants := stand(1, 1)
		watchPromises(r)
		prefer(wants[0], 1)
		wait(wants[0], 2)
		wait(wants[1], 5)
		order := []int{0, 1, 0, 1} // the second unit of t0 is borrowed as well
		if breach {
			order = []int{1, 0}
		}
		for _, i := range order {
			give(r, wants[i])
		}
		if v := entitledFirst(r); (v.breach != "") != breach || v.cases == 0 {
			t.Errorf("breach %q, want one: %t, of %d cases", v.breach, breach, v.cases)
		}
	}
}

// Nothing of a lower lane passes the entitled of a higher one, lent or not.
func TestEntitledFirstAcrossLanes(t *testing.T) {
	r, wants := stand(1, 1)
	watchPromises(r)
	prefer(wants[0], 1)
	prefer(wants[1], 9)
	low := lowWant(wants[1])
	wait(wants[0], 1)
	wait(low, 1)
	give(r, low)
	if v := entitledFirst(r); v.breach == "" {
		t.Error("nothing was said")
	}
}

// A unit is owed within the sum of ceil(w_j/w_t) + 1 grants of the others that
// are entitled.
func TestReclaimBound(t *testing.T) {
	for _, test := range []struct {
		before int
		breach bool
	}{{4, false}, {5, true}} { // ceil(5/2) + 1 = 4
		r, wants := stand(2, 5)
		watchPromises(r)
		prefer(wants[0], 100)
		prefer(wants[1], 100)
		wait(wants[0], 10)
		wait(wants[1], 10)
		for range test.before {
			give(r, wants[1])
		}
		give(r, wants[0])
		if v := reclaimBound(r); (v.breach != "") != test.breach || v.cases == 0 {
			t.Errorf("after %d grants: breach %q, held %q", test.before, v.breach, v.held)
		}
	}
}

// Slots that are free while somebody waits for them are idle; those that the lane
// must leave, or that its tenant may not have, are not.
func TestIdleSlots(t *testing.T) {
	tests := []struct {
		name    string
		arrange func(r *run, high, low *tenantLane)
		idle    int64
	}{
		{"nobody waits", func(*run, *tenantLane, *tenantLane) {}, 0},
		{"one waits", func(_ *run, high, _ *tenantLane) { wait(high, 1) }, 1},
		{"more wait than there is", func(_ *run, high, _ *tenantLane) { wait(high, 50) }, 10},
		{"the lane leaves two", func(_ *run, _, low *tenantLane) { wait(low, 50) }, 8},
		{"both lanes", func(_ *run, high, low *tenantLane) { wait(high, 1); wait(low, 50) }, 9},
		{"at its cap", func(_ *run, high, _ *tenantLane) { high.tenant.maxActive = 3; wait(high, 50) }, 3},
		{"all taken", func(r *run, high, _ *tenantLane) { wait(high, 50); high.take(10); high.tenant.settle() }, 0},
		{"it yields", func(r *run, _, low *tenantLane) {
			low.lane.yielding = true
			low.queues[0].sources[0].load.stuck = true
			wait(low, 5)
		}, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r, wants := stand(1, 1)
			test.arrange(r, wants[0], lowWant(wants[1]))
			r.ledgers[0].measure()
			if got := r.ledgers[0].idle.now; got != test.idle {
				t.Errorf("%d idle, want %d", got, test.idle)
			}
		})
	}
}

// Due work is idle demand with a poll parked for it, and else unasked.
func TestUnaskedSlots(t *testing.T) {
	r, wants := stand(1)
	f := newFleet(r, &Workers{Pool: "p", kind: workLongPoll, Count: 2, MaxItems: 2, Lanes: []string{"high"}})
	r.fleets = append(r.fleets, f)
	l := r.ledgers[0]
	enqueue(l.addSource(&Stream{Category: "high"}, wants[0].tenant.id), 20)
	l.measure()
	if l.idle.now != 0 || l.idle.unaskedNow != 10 {
		t.Errorf("nobody polls: %d idle, %d unasked", l.idle.now, l.idle.unaskedNow)
	}
	f.all[0].park()
	l.measure()
	if l.idle.now != 2 || l.idle.unaskedNow != 8 {
		t.Errorf("a poll for two is parked: %d idle, %d unasked", l.idle.now, l.idle.unaskedNow)
	}
}

// Jain's index is that of what each got over what its weight gave it.
func TestJain(t *testing.T) {
	r, wants := stand(1, 3)
	wait(wants[0], 200)
	wait(wants[1], 200)
	for i := range 100 {
		give(r, wants[min(i%4, 1)]) // one of four to the first
	}
	if got := jain(r, selector{}); got != 1 {
		t.Errorf("by weight: %g", got)
	}
	for range 100 {
		give(r, wants[0])
	}
	// 125 of the 50 due to it, and 75 of 150: (2.5 + 0.5)² / 2(2.5² + 0.5²)
	if got, want := jain(r, selector{}), 9.0/13; math.Abs(got-want) > 1e-9 {
		t.Errorf("all to one: %g, want %g", got, want)
	}
}

// A Zipf draw takes the k-th in proportion to 1/k^s.
func TestZipf(t *testing.T) {
	numbers := newRand(1, "test")
	z := newZipf(3, 1)
	var n [3]float64
	const draws = 30_000
	for range draws {
		n[z.draw(numbers)]++
	}
	for k, want := range []float64{6.0 / 11, 3.0 / 11, 2.0 / 11} {
		if got := n[k] / draws; math.Abs(got-want) > 0.01 {
			t.Errorf("rank %d: %g, want %g", k+1, got, want)
		}
	}
}

// What is spent beyond capacity and refill is seen, to a part of a token.
func TestBucketBound(t *testing.T) {
	for after, breach := range map[time.Duration]bool{time.Second - time.Microsecond*10: true, time.Second: false} {
		r := newRun(&Workload{policy: admission.Policy{Pools: []admission.PoolPolicy{{Name: "p", Buckets: []admission.BucketPolicy{
			{Name: "b", Scope: admission.ScopePool, Capacity: 10, Refill: 1, Period: time.Second},
		}}}}})
		r.now = admission.Instant(time.Hour)
		r.ledgers[0].charge(jobUsage{cost: 10, actualCost: admission.Absent}, false)
		r.now = r.now.Add(after)
		r.ledgers[0].charge(jobUsage{cost: 1, actualCost: admission.Absent}, false)
		v := bucketBound(r)
		if got := v.breach != ""; got != breach || v.cases != 2 {
			t.Errorf("a token %s later: breach %q, held %q, %d cases", after, v.breach, v.held, v.cases)
		}
	}
}

// bench is a run whose grants a test books by hand.
type bench struct {
	*run
	l *ledger
}

// newBench reads a policy and a workload's streams and workers. Buckets are full, and no job has arrived.
func newBench(t *testing.T, pool, workload string) bench {
	t.Helper()
	w, err := Parse("w.yaml", []byte("duration: 1s"+workload), loadPolicy(t, []byte("pools:\n- name: p"+pool)))
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(w)
	r.log(admission.ApplyPolicy{Policy: w.policy, ExpectedRevision: admission.AnyRevision})
	r.observePools()
	watchFairness(r)
	watchPromises(r)
	return bench{r, r.ledgers[0]}
}

func (b bench) source(stream string) *source { return b.picked(selector{stream: stream})[0] }

// setLevel books the level of the first bucket.
func (b bench) setLevel(level int64) {
	h := b.state.Health(b.now, b.wall(), "")[0]
	h.Buckets[0].Level = level
	b.l.observe(&h)
}

// Tenant a has work queued, and b is given grants past it. Each invariant allows so many, and reports the next.
func TestUnfairGrants(t *testing.T) {
	const (
		always   = 100
		rate     = "\n  buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s}]"
		two      = "\n  categories: {x: default, y: default}"
		category = two + "\n  buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s, categories: [x]}]"
		meter    = "\n  buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s, meter: m}]"
		window   = "\n  buckets: [{name: b, scope: POOL, capacity: 100, window: DAY}]"
		key      = "\n  buckets: [{name: b, scope: KEY, key: user, capacity: 100, refill: 1, period: 1s}]"
		protect  = "\n  fairness: {protect: true}"
		byCost   = "\n  fairness: {unit: COST}"
		byTime   = "\n  max_active: 500\n  fairness: {unit: TIME}"
	)
	tests := map[string]struct {
		pool, a, b string
		// level is that of the first bucket unless 0, and kind that of b's workers.
		level int64
		kind  string
		// fair and reclaim are the grants that are allowed if both are entitled, first those if only a is.
		fair, reclaim, first int
	}{
		"one bucket":                      {pool: rate, level: 1, fair: 2, reclaim: 2},
		"protect":                         {pool: rate + protect, level: 1, fair: 2, reclaim: 2},
		"a call that does not wait":       {pool: rate, kind: "acquire", fair: 2, reclaim: 2},
		"the same under protect":          {pool: rate + protect, kind: "acquire", fair: always, reclaim: always},
		"the same category bucket":        {pool: category, a: "category: x", b: "category: x", level: 1, fair: 2, reclaim: 2},
		"a category bucket that is full":  {pool: category, a: "category: x", b: "category: y", fair: 3, reclaim: 3},
		"a category bucket that holds it": {pool: category, a: "category: x", b: "category: y", level: 1, fair: always, reclaim: always, first: always},
		"one that holds only the other":   {pool: category, a: "category: y", b: "category: x", level: 1, fair: 3, reclaim: 3},
		"a cost of 0 in what it lacks":    {pool: meter, b: "costs: {m: 0}", level: 1, fair: always, reclaim: always, first: always},
		"a window with enough left":       {pool: window, a: "cost: 5", level: 5, fair: 2, reclaim: 2},
		"a window with too little left":   {pool: window, a: "cost: 5", level: 4, fair: always, reclaim: always, first: always},
		"a key that has tokens":           {pool: key, a: "keys: {user: u}", fair: 2, reclaim: 2},
		"a key that lacks them":           {pool: key, a: "keys: {user: u}, cost: 101", fair: always, reclaim: always, first: always},
		"by cost":                         {pool: byCost, a: "cost: 10", b: "cost: 2", fair: 6, reclaim: 6},
		"by cost, with a wrong estimate":  {pool: byCost, a: "cost: 10", b: "cost: 1, actual_cost: 4", fair: 3, reclaim: 3},
		"by time, with permits that end":  {pool: byTime, a: "work: 2s", b: "work: 2s", fair: 4, reclaim: 4},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			allowed := func(law func(*run) verdict, preferB int64) int {
				b := newBench(t, test.pool, fmt.Sprintf(`
streams:
- {name: a, tenant: a, arrivals: {burst: {count: 1}}, %s}
- {name: b, tenant: b, arrivals: {burst: {count: 1}}, %s}
workers: [{name: a, kind: wait, max_wait: 1s, streams: [a]}, {name: b, kind: %s, streams: [b]}]`,
					test.a, test.b, cmp.Or(test.kind, "wait, max_wait: 1s")))
				prefer(b.source("a").want, 1)
				prefer(b.source("b").want, preferB)
				if test.level != 0 {
					b.setLevel(test.level)
				}
				enqueue(b.source("a"), 1)
				for n := range always {
					if giveTo(b.run, b.source("b")).hold.end(); law(b.run).breach != "" {
						return n
					}
				}
				return always
			}
			got := [3]int{allowed(fairBound, 1), allowed(reclaimBound, 1), allowed(entitledFirst, 0)}
			if want := [3]int{test.fair, test.reclaim, test.first}; got != want {
				t.Errorf("fair_bound, reclaim_bound and entitled_first allow %v grants, want %v", got, want)
			}
		})
	}
}

// Due entries are passed only if a poll was waiting for them, and they lack what the grant took.
func TestPassedDueEntries(t *testing.T) {
	for _, test := range []struct {
		polled bool
		level  int64
		breach bool
	}{{true, 4, true}, {true, 5, false}, {false, 4, false}} {
		b := newBench(t, `
  tenants: {overrides: [{id: a, preferred_active: 1}]}
  buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s}]`, `
streams:
- {name: a, tenant: a, cost: 5, arrivals: {burst: {count: 1}}}
- {name: b, tenant: b, arrivals: {burst: {count: 1}}}
workers: [{name: a, kind: long_poll, count: 1}, {name: b, kind: acquire, streams: [b]}]`)
		enqueue(b.source("a"), 1)
		if test.polled {
			b.fleets[0].all[0].park()
		}
		b.now = b.now.Add(time.Second)
		b.groups[0].noteWaiting(nil)
		b.setLevel(test.level)
		giveTo(b.run, b.source("b"))
		if v := entitledFirst(b.run); (v.breach != "") != test.breach {
			t.Errorf("%+v: breach %q", test, v.breach)
		}
	}
}

// A tenant at its lane_max_active is owed nothing.
func TestLaneCapEndsDemand(t *testing.T) {
	r, wants := stand(1, 1)
	watchFairness(r)
	wants[0].tenant.laneMaxActive = map[string]int64{"high": 1}
	low := lowWant(wants[0])
	give(r, low)
	wait(wants[0], 1)
	for range 5 {
		give(r, wants[1])
	}
	if v := fairBound(r); v.cases != 0 {
		t.Errorf("%d cases, breach %q", v.cases, v.breach)
	}
}

// A one_shot bucket gives its capacity once, not counting what throttled jobs returned.
func TestBucketBoundOfOneShot(t *testing.T) {
	b := newBench(t, "\n  buckets: [{name: b, scope: POOL, capacity: 2, one_shot: true}]", `
streams: [{name: a, tenant: a, arrivals: {burst: {count: 1}}}]
workers: [{name: a, kind: acquire, streams: [a]}]`)
	b.l.correct(giveTo(b.run, b.source("a")).hold, &admission.Release{Outcome: admission.OutcomeThrottled, ActualCost: admission.Absent})
	for _, breach := range []bool{false, false, true} {
		b.now = b.now.Add(time.Hour)
		giveTo(b.run, b.source("a"))
		if v := bucketBound(b.run); (v.breach != "") != breach {
			t.Errorf("after %d grants: breach %q", v.cases, v.breach)
		}
	}
}
