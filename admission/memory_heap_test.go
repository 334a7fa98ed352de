package admission

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/ident"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/internal/dev/seeds"
)

// The account is an upper bound of the heap, and not a useless one, whatever fills the state. Each history is a few
// floods of random shape, so that one table often dominates, and a table that nobody charged would show.
func TestAccountCoversTheHeap(t *testing.T) {
	const slack = 192 << 10 // scratch space, and the nodes of small trees
	var dominated [tableCount]bool
	for round := range uint64(2 * len(floods)) {
		h := newFloodHistory(t, rand.New(rand.NewPCG(seeds.First(), round)), round < uint64(len(floods)))
		base := liveHeap()
		for step := range 3 {
			kind := h.IntN(len(floods))
			if step == 0 {
				kind = int(round) % len(floods)
			}
			h.drawShape()
			floods[kind].run(h)
			all := h.memory.totals(tableCount)
			heap, account := liveHeap()-base, all.kept()+all.history()-openCallBytes*int64(h.waiters.rows.Len())
			t.Logf("round %d, %s: heap %d KiB, account %d%% of it; %s", round, floods[kind].name, heap>>10, 100*account/max(heap, 1), all.describe())
			// A spent grant has room for the refund layers of the category with the most buckets, whichever it used.
			pool := h.pools.byName("p")
			room := pool.spentGrants.Size(occupancy.Owner{All: true}).Rows * pool.buckets.GrantBytes()
			if heap > account+slack || account-room > 4*heap+slack {
				t.Errorf("round %d, after %s with %+v: the heap is %d KiB and the account %d KiB (%s)",
					round, floods[kind].name, h.shape, heap>>10, account>>10, all.describe())
			}
			for k, bytes := range all {
				dominated[k] = dominated[k] || bytes > max(slack, account/8)
			}
		}
		runtime.KeepAlive(h)
	}
	for k := range tableCount {
		if !dominated[k] {
			t.Errorf("no history had many %s", k)
		}
	}
}

// floodRows is the number of calls in a flood.
const floodRows = 2000

// floodHistory makes calls whose strings are all separate allocations, as after decoding a log entry.
type floodHistory struct {
	*story
	*rand.Rand
	// bare leaves out the buckets, records and options that a flood does not need.
	bare  bool
	shape floodShape
	calls int
	live  []Token
}

type floodShape struct {
	idBytes, tenants                        int
	keys, lock, route, group, worker, costs bool
}

func newFloodHistory(t *testing.T, r *rand.Rand, bare bool) *floodHistory {
	h := &floodHistory{Rand: r, bare: bare}
	const ample = 1 << 30
	p := PoolPolicy{
		PermitTTL: time.Hour, Events: EventsPolicy{Enabled: true},
		Retry:  RetryPolicy{Base: time.Millisecond, Max: time.Millisecond},
		Lanes:  []LanePolicy{{Name: "single"}, {Name: "batched", Batch: BatchPolicy{Size: 10}}, {Name: "shared", Batch: BatchPolicy{Size: 10, Shared: true}}},
		Limits: LimitsPolicy{NewTenantsPerSecond: 1 << 20, Waiting: 1 << 20, WaitingPerTenant: 1 << 20},
		Buckets: []BucketPolicy{
			{Name: "user", Scope: ScopeKey, Key: "user", Capacity: 50, Refill: 1, Period: time.Hour, Categories: NewNames([]string{"keyed"})},
			{Name: "tokens", Scope: ScopePool, Meter: "in", Capacity: ample, Refill: 1, Period: time.Hour, Categories: NewNames([]string{"keyed"})},
		},
		Categories: map[string]string{"plain": "single", "keyed": "single", "batch": "batched", "call": "shared"},
		Defaults:   TenantPolicy{Lane: "single"},
	}
	for i, b := range []BucketPolicy{
		{Scope: ScopeTenant, Capacity: ample, Refill: 1, Period: time.Hour},
		{Scope: ScopeTenant, Capacity: ample, OneShot: true},
		{Scope: ScopePool, Capacity: ample, Concurrent: true},
		{Scope: ScopeKey, Key: "user", Capacity: 5, Sliding: true, Period: time.Hour, Categories: NewNames([]string{"keyed"})},
		{Scope: ScopeKey, Key: "user", Capacity: 9, Concurrent: true, AdaptiveMin: 1, Categories: NewNames([]string{"keyed"})},
	} {
		if b.Name = fmt.Sprint("b", i); h.maybe() {
			p.Buckets = append(p.Buckets, b)
		}
	}
	p.Usage.Enabled, p.FinishedJobs.Enabled = h.maybe(), true
	if p.Usage.Enabled {
		p.Usage.By = NewNames([]string{"user"})
	}
	h.story = tell(t, p)
	h.quick = true
	return h
}

func (h *floodHistory) maybe() bool { return !h.bare && h.IntN(3) == 0 }

func (h *floodHistory) drawShape() {
	h.shape = floodShape{
		idBytes: []int{12, 36, 36, 250}[h.IntN(4)], tenants: []int{1, 1, 50, 1 << 30}[h.IntN(4)],
		keys: h.maybe(), lock: h.maybe(), route: h.maybe(), group: h.maybe(), worker: h.maybe(), costs: h.maybe(),
	}
	if h.bare {
		h.shape.tenants = 1
	}
}

func (h *floodHistory) id() string {
	h.calls++
	return fmt.Sprintf("%0*d", h.shape.idBytes, h.calls)
}

func (h *floodHistory) idIf(set bool) string {
	if set {
		return h.id()
	}
	return ""
}

func (h *floodHistory) tenant() string { return fmt.Sprintf("tenant-%020d", h.IntN(h.shape.tenants)) }

func (h *floodHistory) usage() (category string, keys Keys, costs Amounts) {
	if h.shape.costs {
		costs = NewAmounts(map[string]int64{"in": 1 + h.Int64N(99)})
	}
	if h.shape.keys {
		return strings.Clone("keyed"), NewKeys(map[string]string{"user": h.id(), "unread": h.id()}), costs
	}
	return strings.Clone("plain"), "", costs
}

// each applies floodRows operations, in log entries of moderate size.
func (h *floodHistory) each(op func() Op) {
	for range floodRows / 50 {
		var ops []Op
		for range 50 {
			ops = append(ops, op())
		}
		for _, r := range h.do(ops...) {
			if a, ok := r.(*AcquireResult); ok && a.Decision.Permit.State == PermitLive {
				h.live = append(h.live, a.Decision.Permit.Token)
			}
		}
	}
}

func (h *floodHistory) acquires(change func(*Acquire)) {
	h.each(func() Op {
		op := &Acquire{Pool: "p", Tenant: h.tenant(), Cost: 1, LockKey: h.idIf(h.shape.lock), WorkerID: h.idIf(h.shape.worker)}
		op.Category, op.Keys, op.Costs = h.usage()
		change(op)
		return op
	})
}

func (h *floodHistory) schedules(change func(*Schedule)) {
	h.each(func() Op {
		job := JobSpec{Tenant: h.tenant(), Key: h.id(), Route: h.idIf(h.shape.route), Group: h.idIf(h.shape.group), LockKey: h.idIf(h.shape.lock), Ordered: h.shape.lock}
		job.Category, job.Keys, job.Costs = h.usage()
		op := &Schedule{Pool: "p", Jobs: []JobSpec{job}}
		change(op)
		return op
	})
}

// claim claims up to floodRows jobs.
func (h *floodHistory) claim() { h.poll(true) }

func (h *floodHistory) poll(batch bool) {
	h.wait(2 * time.Millisecond)
	for range floodRows / 50 {
		for _, c := range h.do(&NextDue{Pool: "p", MaxItems: 50, Batch: batch, WorkerID: h.id()})[0].(*NextDueResult).Claims {
			h.live = append(h.live, c.Permit.Token)
		}
	}
}

func (h *floodHistory) releaseAll(outcome Outcome) {
	for _, token := range h.live {
		op := &Release{Token: token, Outcome: outcome, ActualCost: Absent, RetryAfter: Absent}
		if outcome != OutcomeDone {
			op.FailureCode = strings.Clone("http.503")
		}
		h.do(op)
	}
	h.live = nil
}

func (h *floodHistory) runJobs(times int, outcome Outcome, change func(*Schedule)) {
	h.schedules(change)
	for range times {
		h.claim()
		h.releaseAll(outcome)
	}
}

func plain[T any](*T) {}

var floods = []struct {
	name string
	run  func(*floodHistory)
}{
	{"jobs", func(h *floodHistory) { h.schedules(plain) }},
	{"claims", func(h *floodHistory) { h.schedules(plain); h.claim() }},
	{"batches", func(h *floodHistory) {
		h.schedules(func(op *Schedule) { op.Jobs[0].Category, op.Jobs[0].Costs = strings.Clone("batch"), "" })
		h.claim()
	}},
	{"shared calls of one job", func(h *floodHistory) {
		h.schedules(func(op *Schedule) { op.Jobs[0].Category = strings.Clone("call") })
		h.poll(false)
	}},
	{"failing jobs", func(h *floodHistory) { h.runJobs(keptAttempts, OutcomeFailed, plain) }},
	{"dead letters", func(h *floodHistory) { h.runJobs(1, OutcomeDead, plain) }},
	{"dedupe jobs", func(h *floodHistory) { h.runJobs(1, OutcomeDone, func(op *Schedule) { op.Jobs[0].Dedupe = true }) }},
	{"Schedule IDs", func(h *floodHistory) {
		h.schedules(func(op *Schedule) { op.RequestID, op.Jobs[0].Key = h.id()+h.id(), "same" })
	}},
	{"live permits", func(h *floodHistory) { h.acquires(plain) }},
	{"live IDs", func(h *floodHistory) { h.acquires(func(op *Acquire) { op.RequestID = h.id() }) }},
	{"ended permits", func(h *floodHistory) { h.acquires(plain); h.releaseAll(OutcomeDone) }},
	{"spent grants", func(h *floodHistory) {
		h.acquires(func(op *Acquire) { op.RateOnly, op.Settle, op.ReleaseOptional = true, true, true })
	}},
	{"request IDs", func(h *floodHistory) {
		h.acquires(func(op *Acquire) { op.RateOnly, op.LockKey, op.RequestID = true, "", h.id() })
	}},
	{"dedupe keys", func(h *floodHistory) {
		h.acquires(func(op *Acquire) { op.DedupeKey = h.id() })
		h.releaseAll(OutcomeDone)
	}},
	{"waiters", func(h *floodHistory) {
		h.acquires(func(op *Acquire) { op.LockKey, op.MaxWait, op.RequestID = strings.Clone("lock"), time.Hour, h.id() })
	}},
	{"KEY values", func(h *floodHistory) {
		h.each(func() Op {
			return &Take{Pool: "p", Parts: []TakePart{{Category: "keyed", Buckets: []string{"user", "b3"}, Tokens: 1, Key: h.id()}}}
		})
	}},
	{"events", func(h *floodHistory) {
		h.each(func() Op {
			return &Publish{Pool: "p", Events: []EventSpec{{ID: h.id(), Type: strings.Clone("order.paid"), Tenant: h.tenant(), Key: h.id()}}}
		})
	}},
	{"tenants", func(h *floodHistory) {
		h.acquires(func(op *Acquire) { op.Tenant, op.RateOnly, op.LockKey = h.id(), true, "" })
		h.wait(time.Second)
	}},
	{"usage", func(h *floodHistory) {
		p := h.policy.Pools[0]
		p.Usage = UsagePolicy{Enabled: true, By: NewNames([]string{"user"})}
		h.put(p)
		h.acquires(func(op *Acquire) {
			op.RateOnly, op.LockKey, op.Keys = true, "", NewKeys(map[string]string{"user": h.id()})
		})
	}},
	{"overrides", func(h *floodHistory) {
		h.shape.idBytes = min(h.shape.idBytes, ident.MaxLength)
		h.each(func() Op {
			row := TenantPolicy{ID: h.id(), Weight: 2}
			if h.shape.keys && h.pools.byName("p").buckets.Has(ScopeTenant, "b0") {
				row.Buckets = map[string]BucketOverride{strings.Clone("b0"): {Capacity: 7, Refill: 1, Period: time.Hour}}
			}
			return &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: row}}}
		})
	}},
	{"paused groups", func(h *floodHistory) {
		h.each(func() Op { return Pause{Pool: "p", Kind: TargetGroup, Tenant: h.tenant(), Name: h.id()} })
	}},
}

// The worst case is one job or waiter for each busy value, because each then has a line to itself, with the debts of the
// lanes that have left it.
func TestAccountCoversTheLinesOfValues(t *testing.T) {
	for _, waiters := range []bool{false, true} {
		b := hostBucket(1)
		b.Period = time.Hour
		s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}, Limits: LimitsPolicy{Waiting: 1 << 20, WaitingPerTenant: 1 << 20}})
		s.quick = true
		base := liveHeap()
		for i := range floodRows {
			host := fmt.Sprint("h", i)
			s.fetch("a", host, 0)
			if waiters {
				s.fetch("a", host, time.Minute)
			} else {
				s.planPages("a", host, 1)
			}
		}
		s.poll(1)
		values := &s.pool().values
		want(t, "lines", len(values.byValue), floodRows)
		for _, l := range values.byValue {
			l.shares.credits = NewAmounts(map[string]int64{"marketing": -1e15, "newsletter": -1e15, "free-plan": -1e15})
			values.rows.Set(l.row())
		}
		all := s.memory.totals(tableCount)
		heap, account := liveHeap()-base, all.kept()+all.history()-openCallBytes*int64(s.waiters.rows.Len())
		if heap > account {
			t.Errorf("with waiters %t, the heap is %d KiB and the account %d KiB", waiters, heap>>10, account>>10)
		}
		runtime.KeepAlive(s)
	}
}
