package admission

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
)

// The laws of quotas hold where meters, categories, keys, windows, deadlines and fairness
// are used together, and while the policy changes between them.
func TestQuotaLaws(t *testing.T) {
	n := NewTally()
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		steps := drawSteps(t)
		concurrent := rapid.Bool().Draw(t, "concurrent")
		runQuotas(t, n, quotaKinds{concurrent: concurrent, adaptive: concurrent && rapid.Bool().Draw(t, "adaptive")}, seed, steps)
	})
	n.Report(t)
}

// They also hold where large work waits behind long permits.
func TestQuotaLawsWithLongPermits(t *testing.T) {
	n := NewTally()
	rapid.Check(t, func(t *rapid.T) {
		kinds := quotaKinds{concurrent: true, adaptive: rapid.Bool().Draw(t, "adaptive"), long: true}
		runQuotas(t, n, kinds, rapid.Uint64().Draw(t, "seed"), drawSteps(t))
	})
	n.Report(t)
}

// In this history a job with a ticket returns to its value's line with no log entry due, which frees what it has set aside.
func TestAPollWakesWhenAJobReturnsToItsLine(t *testing.T) {
	runQuotas(t, NewTally(), quotaKinds{concurrent: true, long: true}, 22318, []uint64{
		2, 3, 4, 6, 8, 12, 15, 16, 18, 19, 21, 22, 26, 27, 28, 30, 32, 33, 35, 37, 39, 41, 42, 44, 45, 47, 49, 51, 53, 56, 58, 59, 60, 62, 64, 65, 66, 68, 69, 70, 71, 73, 76, 77,
	})
}

func drawSteps(t *rapid.T) (steps []uint64) {
	for i, taken := range rapid.SliceOfN(rapid.Bool(), 80, 80).Draw(t, "steps") {
		if taken { // shrinks to fewer steps
			steps = append(steps, uint64(i))
		}
	}
	return steps
}

// In this history an expired permit is released without a cost, and then again with a cost of 0, which a window refunds.
func TestQuotaLawsAllowASecondLateRelease(t *testing.T) {
	runQuotas(t, NewTally(), quotaKinds{}, 6835, []uint64{
		0, 3, 6, 9, 10, 16, 17, 20, 22, 26, 28, 29, 31, 34, 35, 36, 38, 39, 41, 44,
		46, 47, 49, 52, 55, 56, 57, 59, 61, 62, 63, 65, 67, 68, 69, 71, 72, 77, 78,
	})
}

// In this history a job becomes late, takes its tenant's last slot from the work ahead, and can then be claimed.
func TestPollWakesWhenWorkBecomesLate(t *testing.T) {
	runQuotas(t, NewTally(), quotaKinds{}, 29, []uint64{
		0, 1, 4, 5, 6, 9, 11, 12, 16, 20, 21, 22, 28, 29, 31, 32, 35, 36, 37, 46, 49,
		50, 51, 54, 56, 58, 61, 62, 63, 64, 65, 67, 70, 71, 73, 74, 76, 77, 78, 79,
	})
}

// In this history a job gets its metered POOL tokens, and so reserves a concurrent TENANT bucket. Its tenant's later
// waiter, which kept those tokens, then no longer fits.
func TestPollWakesWhenWorkGetsItsNarrowTokens(t *testing.T) {
	runQuotas(t, NewTally(), quotaKinds{concurrent: true}, 253671390, []uint64{
		0, 1, 2, 3, 9, 10, 11, 12, 14, 15, 17, 20, 21, 22, 23, 24, 26, 28, 29, 30,
		33, 35, 37, 38, 41, 43, 48, 49, 54, 56, 59, 60, 65, 67, 70, 71, 76, 79,
	})
}

// In this history a request is refused just after a policy edit.
func TestARefusalAfterAnEditHasAReason(t *testing.T) {
	runQuotas(t, NewTally(), quotaKinds{}, 733, []uint64{
		0, 3, 5, 12, 15, 21, 23, 24, 26, 27, 32, 36, 42, 43, 45, 51, 52, 53, 58, 59, 60, 63, 65, 68, 69, 70, 71, 72, 73, 74, 76, 77,
	})
}

// quotaRun is one history of pool "p".
type quotaRun struct {
	tester
	*State
	tally Tally
	// twin was restored from a snapshot, and does not get the refused requests.
	twin    *State
	audit   quotaAudit
	held    []Token
	waiting map[WaiterKey]*Acquire
	// left are the waiters that lost their leader. No caller is attached to receive their reason.
	left map[WaiterKey]bool
	// expiring are the deadlines of due entries, by tenant and key.
	expiring map[[2]string]Wall
	// granted counts all grants so far.
	granted  int
	recorder recorder
}

func runQuotas(t tester, n Tally, kinds quotaKinds, seed uint64, steps []uint64) {
	r := &quotaRun{
		tester: t, State: NewAt(LatestLevel()), tally: n, audit: quotaAudit{of: map[Token][]*auditedCharge{}},
		waiting: map[WaiterKey]*Acquire{}, left: map[WaiterKey]bool{}, expiring: map[[2]string]Wall{},
	}
	g := quotaDice{Rand: rand.New(rand.NewPCG(seed, 0)), quotaKinds: kinds}
	r.audit.live = func(token Token) bool { return r.permits.lookup(token).permit != nil }
	g.scale = pick[int64](g, 1, 1, 1, 1, 1<<50)
	r.recorder.State = NewAt(LatestLevel())
	r.Logf("seed %d, steps %v", seed, steps)
	r.w = Wall(1400 * time.Second)
	r.after(1, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{g.pool()}}, ExpectedRevision: AnyRevision})
	if g.oneIn(4) {
		r.age()
		r.recorder.State = nil
	}
	if kinds.long {
		r.after(0, &Acquire{Pool: "p", Tenant: "c", Cost: g.tokens(1, 3)})
		r.after(50 * time.Second)
	}
	for _, step := range steps {
		r.step(quotaDice{rand.New(rand.NewPCG(seed, step+1)), g.scale, kinds})
	}
	r.twin = restored(t, r.State)
	sameDigest(t, r.State, r.twin)
	r.runOut()
	sameRows(t, r.State, r.twin)
}

// age moves the empty pool's tags to just before they start again from 0.
func (r *quotaRun) age() {
	r.Logf("tags are about to be rebased")
	for _, tr := range r.pools.list[0].tracks {
		for k := range classCount {
			const near = rebaseAt - 2*fairqueue.Unit
			tr.classes[k].Restore(fairqueue.Row{Floor: near, Top: near})
			tr.lane.clocks[k] = near
		}
	}
}

func (r *quotaRun) step(g quotaDice) {
	p := &r.policy.Pools[0]
	switch g.IntN(12) {
	case 0:
		r.twin = restored(r, r.State)
	case 1, 2:
		r.tryAlone(g.acquire(p))
	case 3:
		r.serveAll(g.oneIn(2))
	default:
		passed := pick(g, 0, 0, 0, 0, time.Millisecond, 300*time.Millisecond, time.Second, 4*time.Second)
		if g.long && g.oneIn(6) {
			passed = 40 * time.Second
		}
		e := Entry{Index: r.index + 1, T: r.t.Add(passed), W: r.w.Add(passed)}
		if g.oneIn(15) {
			e.W = e.W.Add(pick(g, 3*time.Second, 8*time.Second, -3*time.Second, -20*time.Second))
		}
		for range pick(g, 1, 1, 1, 2, 4) {
			e.Ops = append(e.Ops, r.drawOp(g, p, e.W))
		}
		r.apply(e)
	}
}

func (r *quotaRun) drawOp(g quotaDice, p *PoolPolicy, w Wall) Op {
	var token Token
	if back := g.IntN(4); len(r.held) > 0 {
		token = r.held[max(len(r.held)-1-back, 0)]
	}
	switch n := g.IntN(44); {
	case n < 16:
		return g.acquire(p)
	case n < 24:
		return g.release(p, token)
	case n < 30:
		return &Schedule{Pool: "p", Jobs: []JobSpec{g.entry(p, w), g.entry(p, w)}[:1+g.IntN(2)]}
	case n < 34:
		return &NextDue{Pool: "p", MaxItems: pick(g, 1, 5), Batch: g.oneIn(2), Tenant: pick(g, "", "", "", "a"), Nonce: g.Uint64()}
	case n < 36:
		return ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{g.changed(*p)}}, ExpectedRevision: r.revision, Force: !g.oneIn(3)}
	case n < 37:
		return &Renew{Tokens: []Token{token}}
	case n < 38:
		return g.take(p)
	case n < 40:
		return &LeaseShare{Pool: "p", Tenant: "a", Category: pick(g, quotaCategories...), Tokens: 1, Node: Node{ID: "s", Owned: 1, Total: 1}}
	case n < 41:
		return pick(g, Pause{Pool: "p", Kind: TargetBucket, Name: "b0", Resume: g.oneIn(2)}, Pause{Pool: "p", Kind: TargetTenant, Name: "c", Resume: g.oneIn(2)})
	}
	return pick[Op](g, TermStart{}, &Redrive{Pool: "p", Limit: 2}, Unschedule{Pool: "p", Tenant: "a", Key: "k1"},
		&ReportDemand{Pool: "p", Tenant: "b", Category: "x", Backlog: 2})
}

func (r *quotaRun) after(d time.Duration, ops ...Op) []Result {
	return r.apply(Entry{Index: r.index + 1, T: r.t.Add(d), W: r.w.Add(d), Ops: ops})
}

func shortWindows(s *State, e Entry) (ends []Boundary) {
	for _, c := range s.MissingBoundaries(e.W, e.Ops) {
		ends = append(ends, Boundary{Calendar: c, End: (e.W/windowLength(c) + 1) * windowLength(c)})
	}
	return ends
}

// apply applies a log entry as the leader would, and checks the laws that hold after each.
func (r *quotaRun) apply(e Entry) []Result {
	e.Boundaries = shortWindows(r.State, e)
	r.Logf("%v", lazyEntry(e))
	revision := r.revision
	results := r.Apply(e)
	for _, result := range results {
		if res, ok := result.(*PolicyResult); ok && res.Err != nil && res.Err.Reason == PolicyInvalid {
			r.Fatalf("the policy is invalid: %v", res.Err)
		}
	}
	r.audit.follow(&r.policy.Pools[0], r.w)
	for i, op := range e.Ops {
		r.tally.Count(op, results[i])
		r.noteChange(op, results[i])
	}
	for i, op := range e.Ops {
		r.noteGrants(op, results[i], revision == r.revision)
	}
	for _, end := range r.Ended() {
		r.tally.Ended(end)
		if d := &end.Result.Decision; d.Granted() || !r.left[end.Waiter] {
			r.noteDecision(r.waiting[end.Waiter], d)
		}
		delete(r.waiting, end.Waiter)
	}
	r.tally.Held(r.Shedding(r.t, r.w, SheddingQuery{Pool: "p", HeldRows: 10}).Held)
	check(r, r.State)
	r.checkTwin(e, results)
	if r.recorder.State != nil {
		r.checkRecords(e, results)
	}
	return results
}

// lazyEntry formats a log entry only if a failure prints it.
type lazyEntry Entry

func (e lazyEntry) String() string { return describe(Entry(e)) }

// noteChange notes what a log entry does before it grants.
func (r *quotaRun) noteChange(op Op, result Result) {
	switch op := op.(type) {
	case *Release:
		if res := result.(*ReleaseResult); res.Result != LeaseLost || res.SettledLate { // else a later release may still settle it
			r.audit.settle(op)
		}
		r.held = slices.DeleteFunc(r.held, func(t Token) bool { return t == op.Token })
	case TermStart:
		for key := range r.waiting {
			r.left[key] = true
		}
	case *Redrive:
		clear(r.expiring)
	case *Schedule:
		for i, row := range result.(*ScheduleResult).Jobs {
			spec := op.Jobs[i]
			if spec.DeadlineIn > 0 {
				spec.DeadlineAt = spec.DueAt.Add(spec.DeadlineIn)
			}
			if row.Status == Scheduled || row.Status == ScheduleReplaced || row.Status == ScheduleRerun {
				r.expiring[[2]string{spec.Tenant, spec.Key}] = spec.DeadlineAt
			}
		}
	}
}

func (r *quotaRun) noteGrants(op Op, result Result, samePolicy bool) {
	switch op := op.(type) {
	case *Acquire:
		if res := result.(*AcquireResult); res.Err == nil && !res.Decision.Replayed {
			r.noteDecision(op, &res.Decision)
		}
	case *NextDue:
		batch := int32(0)
		for _, c := range result.(*NextDueResult).Claims {
			if at := r.expiring[[2]string{c.Permit.Tenant, c.Key}]; at != 0 && at <= r.w {
				r.Fatalf("an entry was claimed after its deadline: %s, by %s", c.Key, r.w.Sub(at))
			}
			shared := c.Batch != 0 && c.Batch == batch
			r.noteGrant(c.Permit, limit.Usage{Cost: max(c.Cost, 1), Category: c.Category, Costs: c.Costs}, shared)
			batch = c.Batch
		}
	case *Take:
		if part := &op.Parts[0]; !result.(*TakeResult).Refused && samePolicy {
			r.audit.book(r, r.t, Permit{Tenant: part.Tenant, Token: Token{Nonce: 1}}, limit.Usage{Cost: part.Tokens, Category: part.Category}, func(b *auditedBucket) bool {
				return slices.Contains(part.Buckets, b.Name) && (b.Scope == ScopePool || part.Tenant != "")
			})
		}
	}
}

func (r *quotaRun) noteDecision(op *Acquire, d *Decision) {
	switch {
	case d.Shed != nil:
		r.Logf("\tshed %+v", d.Shed)
		if d.Shed.Reason == ReasonNone || len(d.Shed.Blocking) == 0 {
			r.Fatalf("a refusal has no reason: %+v", op)
		}
	case d.Granted():
		r.noteGrant(d.Permit, op.usage(), false)
	default:
		r.Logf("\t%s waits", op.Tenant)
		r.waiting[d.Waiter] = op
	}
}

// noteGrant books a grant. shared is set for the later parts of a batch.
func (r *quotaRun) noteGrant(p Permit, u limit.Usage, shared bool) {
	r.Logf("\tgranted to %s: %+v", p.Tenant, u)
	r.granted++
	if p.State == PermitLive {
		r.held = append(r.held, p.Token)
	} else {
		p.Token = Token{Nonce: 1} // no release names it
	}
	r.audit.book(r, r.t, p, u, func(b *auditedBucket) bool { return !shared || !b.PerPermit })
}

// checkTwin checks that a restored state behaves the same, and that a refusal leaves no trace.
func (r *quotaRun) checkTwin(e Entry, results []Result) {
	if r.twin == nil {
		return
	}
	if len(e.Ops) == 1 {
		if a, ok := e.Ops[0].(*Acquire); ok && a.MaxWait == 0 && results[0].(*AcquireResult).Decision.Shed != nil {
			e.Ops = nil
			r.twin.Apply(e)
			if r.twin.awaitsDispatch(r.twin.pools.list[0]) {
				r.twin = nil // any call's dispatch does that work
				return
			}
			sameRows(r, r.State, r.twin)
			return
		}
	}
	if theirs := r.twin.Apply(e); !reflect.DeepEqual(results, theirs) || !reflect.DeepEqual(r.Ended(), r.twin.Ended()) {
		r.Fatalf("a restored state answers otherwise")
	}
	sameLooks(r, r.State, r.twin, nil)
}

// catchUp applies the log entries that the state asks for now.
func (r *quotaRun) catchUp() {
	for range 20 {
		r.after(0)
		if wait, ok := r.nextTick(); !ok || wait > 0 {
			return
		}
	}
	r.Fatalf("Deadline or Due asks for entries in a hot loop")
}

func (r *quotaRun) nextTick() (wait time.Duration, ok bool) {
	at, ok := r.Deadline()
	if due, found := r.Due(); found {
		at, ok = min(at, r.t.Add(due.Sub(r.w))), true
	}
	return max(at.Sub(r.t), 0), ok
}

// tryAlone checks that Decide and Explain agree with Apply, and that retry_after is exact.
func (r *quotaRun) tryAlone(op *Acquire) {
	op.MaxWait = 0
	r.catchUp()
	p := r.pools.list[0]
	if r.awaitsDispatch(p) {
		return
	}
	decided := r.Decide(r.t, op).Decision.Shed
	explained, err := r.Explain(r.t, r.w, &ExplainQuery{Request: *op})
	shed := r.after(0, op)[0].(*AcquireResult).Decision.Shed
	if !reflect.DeepEqual(decided, shed) {
		r.Fatalf("Decide and Apply differ:\n%+v\n%+v", decided, shed)
	}
	if shed == nil {
		return
	}
	if err != nil || !slices.ContainsFunc(explained.Limits, func(l Consulted) bool { return l.Reason == shed.Reason }) {
		r.Fatalf("Explain does not name the reason: %s, %v, %+v", shed.Reason, err, explained)
	}
	t := p.tenant(op.Tenant)
	l, _ := t.laneFor(op.Category)
	if shed.RetryAfter == Absent || !p.quiet(r.t) {
		return
	}
	// Each class has its own reserve, and the end of a permit can make the tenant entitled.
	if p.protected.Any() && t.flow(l).kind() == borrowing && t.config.preferred > 0 && t.firstExpiry(0) <= r.lease().Add(shed.RetryAfter) {
		return
	}
	// A tenant that is evicted meanwhile comes back as new, and may take the protected tokens.
	forgettable := p.protected.Any() && t.registered() && t.unconfigured()
	expired := p.expired
	if r.after(shed.RetryAfter-time.Millisecond, op)[0].(*AcquireResult).Decision.Shed == nil {
		if forgettable && slices.ContainsFunc(shed.Blocking, func(l Limit) bool { return l.Reserve > 0 }) && p.tenant(op.Tenant) != t {
			return
		}
		r.Fatalf("retry_after is too late: %+v", shed)
	}
	// Granted waiters can overfill a key table. A key that refills completely then loses its place.
	overfull := p.buckets.MostKeys() > p.limits.Keys
	switch again := r.after(time.Millisecond, op)[0].(*AcquireResult).Decision.Shed; {
	case again == nil, overfull && again.Reason == Cardinality:
	case p.expired > expired && again.Reason == FairShare && len(again.Blocking) == 1 && again.Blocking[0].Name == "max_active":
		// The reserve of slots depends on what the other tenants hold, and that has changed.
	default:
		r.Fatalf("retry_after does not come true:\n%+v\n%+v", shed, again)
	}
}

var pollAll = &NextDue{Pool: "p", MaxItems: MaxItems}

// serveAll grants the waiters that fit and, if entries is set, claims the jobs that do.
func (r *quotaRun) serveAll(entries bool) {
	for before := -1; before != r.granted; {
		before = r.granted
		if r.catchUp(); entries {
			r.after(0, pollAll)
		}
	}
}

// runOut lets time pass only as Deadline, Due and PollDelay ask. They must be neither late
// nor ask repeatedly without effect.
func (r *quotaRun) runOut() {
	r.catchUp()
	for fruitless, turns := 0, 0; turns < 40; turns++ {
		wait, tick := r.nextTick()
		delay, poll := r.PollDelay(r.t, r.w, pollAll)
		switch {
		case !tick && !poll:
			wait = 24 * time.Hour
		case !tick || poll && delay < wait:
			wait = delay
		}
		before := r.granted
		if wait > 0 {
			fruitless = 0
			if r.after(wait-1, pollAll); r.granted > before {
				r.Fatalf("work was stranded: no entry was asked for in %s", wait)
			}
		}
		if !tick && !poll {
			want(r, "waiters without a deadline", len(r.waiting), 0)
			return
		}
		var asked []Op
		if poll && delay == wait {
			asked = []Op{pollAll}
		}
		if r.after(min(wait, 1), asked...); r.granted > before {
			fruitless = 0
		} else if fruitless++; fruitless == 5 {
			r.Fatalf("entries are asked for in a hot loop: by PollDelay %t", poll && delay == 0)
		}
	}
}
