package steps_test

import (
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/steps"
	"github.com/admitd/admit/internal/simleader"
)

const pool = "p"

// run is a load at one size.
type run struct {
	load
	t          testing.TB
	leader     *simleader.Leader
	start, now admission.Instant
	held       []admission.Token
	// steps has the most steps of each kind of call. A log entry's are divided by its grants and sheds, which are a decision each.
	steps map[string]cost
	// longest is the duration of the slowest log entry, and slowest its kind.
	longest time.Duration
	slowest string
	// polled is the result of the last poll.
	polled *admission.NextDueResult
}

// play queues the load, and measures every kind of call before and after a minute's boundary.
func (l load) play(t testing.TB, size int) *run {
	start := admission.Wall(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	r := &run{load: l, t: t, leader: simleader.New(start), steps: map[string]cost{}}
	r.applyPolicy(size)
	long := r.holdLongPermit()
	r.fill(size)
	r.pass("", 10*time.Second)
	for i := 0; i < 10 && l.polledFirst; i++ {
		r.log("", &admission.NextDue{Pool: pool, MaxItems: 1, Tenant: r.pollTenant})
	}
	runtime.GC()
	r.steps, r.longest = map[string]cost{}, 0
	r.calls(size)
	r.pass("tick", 55*time.Second)
	r.pass("window boundary", 61*time.Second)
	r.calls(size)
	r.settle(size)
	for _, set := range []admission.TenantPolicy{
		{ID: tenant, Weight: 2},
		{ID: tenant, Buckets: map[string]admission.BucketOverride{"idle": {Capacity: ample / 2, Refill: ample, Period: time.Second}}},
	} {
		r.must(r.log("tenant set", &admission.UpdateTenant{Pool: pool, Tenant: set})[0].(*admission.PutTenantsResult).Err)
	}
	// The budget cuts this poll short only at the large size, so it is compared as a whole.
	r.log("large NextDue", &admission.NextDue{Pool: pool, MaxItems: 1000, Tenant: r.pollTenant, Batch: r.batches})
	r.record("large NextDue", 1)
	if l.behindLongPermit {
		r.log("end of the long permit", &admission.Release{Token: long, Outcome: admission.OutcomeDone, ActualCost: admission.Absent, RetryAfter: admission.Absent})
	}
	return r
}

// holdLongPermit returns a permit that is ten minutes old, if the load has one. The load's times count from then.
func (r *run) holdLongPermit() (long admission.Token) {
	if !r.behindLongPermit {
		return long
	}
	r.log("", &admission.Acquire{Pool: pool, Tenant: "long", Cost: 1})
	r.pass("", 10*time.Minute)
	long, r.held, r.start = r.held[0], nil, r.now
	return long
}

func (r *run) applyPolicy(size int) {
	const rows = 1_000_000
	p := admission.PoolPolicy{
		Name: pool, PermitTTL: time.Hour, Categories: map[string]string{},
		Limits: admission.LimitsPolicy{NewTenantsPerSecond: rows, Tenants: rows, Waiting: rows, WaitingPerTenant: rows, Keys: rows},
		Buckets: []admission.BucketPolicy{
			{Name: "minute", Scope: admission.ScopePool, Capacity: ample, Calendar: admission.Calendar{Window: admission.WindowMinute}},
			{Name: "idle", Scope: admission.ScopeTenant, Capacity: ample, Refill: ample, Period: time.Second},
		},
	}
	r.limit(&p, size)
	r.must(r.log("", admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{p}}})[0].(*admission.PolicyResult).Err)
}

func (r *run) fill(size int) {
	var ops []admission.Op
	for i := range size {
		if op := r.request(i); r.spent {
			op.RateOnly = true
			ops = append(ops, op)
		}
	}
	r.log("", ops...)
	ops = nil
	for i := range size * r.copies {
		ops = append(ops, r.enqueue(i%size, strconv.Itoa(i)))
	}
	for part := range slices.Chunk(ops, 500) {
		r.log("", part...)
	}
}

func (r *run) request(i int) *admission.Acquire {
	op := r.job(i)
	op.Pool, op.Cost = pool, max(op.Cost, 1)
	return &op
}

// enqueue returns the operation that queues the i-th job.
func (r *run) enqueue(i int, key string) admission.Op {
	op := r.request(i)
	if r.waiters {
		if op.MaxWait = 72 * time.Hour; r.timesOut {
			op.MaxWait = 15 * time.Second
		}
		return op
	}
	return &admission.Schedule{Pool: pool, Jobs: []admission.JobSpec{{
		Tenant: op.Tenant, Key: key, Category: op.Category, Cost: op.Cost, Keys: op.Keys, LockKey: op.LockKey, Relative: true,
	}}}
}

// calls polls until the caps are reached, and ends a job. The reads ask about the job that is last in the queue.
func (r *run) calls(size int) {
	key := "at" + r.now.Sub(0).String()
	r.log("enqueue", r.enqueue(size-1, key))
	poll := admission.NextDue{Pool: pool, MaxItems: 1, Tenant: r.pollTenant, Batch: r.batches}
	for range 3 {
		r.log("NextDue", new(poll))
	}
	r.reads(r.request(size-1), key, &poll)
	if len(r.held) > 0 {
		op := &admission.Release{Token: r.held[0], Outcome: admission.OutcomeDone, ActualCost: r.request(0).Cost, RetryAfter: admission.Absent}
		r.must(r.log("Release", op)[0].(*admission.ReleaseResult).Err)
		r.held = r.held[1:]
		r.reads(r.request(size-1), key, &poll)
	}
}

// settle refunds a call with a key that nothing waits for.
func (r *run) settle(size int) {
	op := r.request(size - 1)
	if op.Keys == "" {
		return
	}
	op.Keys = admission.NewKeys(map[string]string{"user": "other", "host": "other"})
	token := r.log("Acquire", op)[0].(*admission.AcquireResult).Decision.Permit.Token
	r.must(r.log("refund", &admission.Release{Token: token, Outcome: admission.OutcomeDone, RetryAfter: admission.Absent})[0].(*admission.ReleaseResult).Err)
}

func (r *run) reads(op *admission.Acquire, key string, poll *admission.NextDue) {
	l, wall := r.leader, r.leader.Wall(r.now)
	if r.waiters {
		key = ""
	}
	r.read("Decide", func() { r.must(l.Decide(r.now, op).Err) })
	r.read("PollDelay", func() { l.PollDelay(r.now, wall, poll) })
	r.read("AwaitsRoom and HasRoom", func() { l.AwaitsRoom(poll); l.HasRoom(r.now, poll) })
	r.read("Deadline", func() { l.Deadline() })
	r.read("Shedding", func() {
		l.Shedding(r.now, wall, admission.SheddingQuery{Pool: pool, Tenant: r.pollTenant, HeldRows: 10, Call: r.polled})
	})
	r.read("Starved", func() { l.Starved(r.now, wall, pool) })
	r.read("Explain", func() {
		_, err := l.Explain(r.now, wall, &admission.ExplainQuery{Request: *op, Key: key})
		r.must(err)
	})
}

func (r *run) read(call string, read func()) {
	clear(steps.Counts[:])
	read()
	r.record(call, 1)
}

// cost is the steps of a call, and the loop that ran most often in it.
type cost struct {
	steps int64
	loop  int
}

// record keeps the steps since the counters were cleared, if no such call took more.
func (r *run) record(call string, decisions int64) {
	c := cost{loop: 1}
	for i, n := range steps.Counts[:] {
		if c.steps += n; i > 0 && n > steps.Counts[c.loop] {
			c.loop = i
		}
	}
	if c.steps /= decisions; c.steps >= r.steps[call].steps {
		r.steps[call] = c
	}
}

// pass logs the ticks that the engine asks for until a time, and one at that time.
func (r *run) pass(call string, until time.Duration) {
	for end := r.start.Add(until); r.now < end; {
		r.now = min(r.leader.TickAt(r.now), end)
		r.leader.Ticked(r.now)
		r.log(call)
	}
}

// log measures one log entry. It fails the test if work is refused, which would make the load smaller than stated.
func (r *run) log(call string, ops ...admission.Op) []admission.Result {
	clear(steps.Counts[:])
	fence, began := r.leader.LastFence(), time.Now()
	results := r.leader.Log(r.now, ops...)
	if took := time.Since(began); took > r.longest {
		r.longest, r.slowest = took, call
	}
	decisions := r.leader.LastFence() - fence
	for _, end := range r.leader.Ended() {
		if r.timesOut && end.Result.Decision.Shed != nil {
			decisions++
		} else {
			r.decided(end.Result)
		}
	}
	r.record(call, max(decisions, 1))
	for _, result := range results {
		switch res := result.(type) {
		case *admission.AcquireResult:
			r.decided(res)
		case *admission.ScheduleResult:
			if r.must(res.Err); res.Jobs[0].Status != admission.Scheduled {
				r.t.Fatalf("not scheduled: %+v", res.Jobs[0])
			}
		case *admission.NextDueResult:
			r.must(res.Err)
			r.polled = res
			for _, c := range res.Claims {
				r.held = append(r.held, c.Permit.Token)
			}
		}
	}
	return results
}

func (r *run) decided(res *admission.AcquireResult) {
	if r.must(res.Err); res.Decision.Shed != nil {
		r.t.Fatalf("shed: %+v", res.Decision.Shed)
	}
	if p := res.Decision.Permit; res.Decision.Granted() && p.State == admission.PermitLive {
		r.held = append(r.held, p.Token)
	}
}

func (r *run) must(err *admission.Error) {
	if err != nil {
		r.t.Fatal(err)
	}
}
