package admission

import (
	"flag"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/reserve"
	"github.com/admitd/admit/internal/dev/seeds"
)

// These tests check properties of random histories. -v logs a tally of what they tried, and
// -rapid.checks sets the number of histories (100 by default).

// Every law holds in every history, and all derived state is correct after each log entry.
func TestHistories(t *testing.T) {
	n := NewTally()
	rapid.Check(t, func(t *rapid.T) {
		h := begin(t, n, policies.Draw(t, "policy"), answers{}, caps{}, scopes{}, &fences{}, floors{}, &rates{},
			&leases{}, throttling{}, lateCalls{}, &lives{}, &grids{}, &once{}, sheds{}, sorted{}, reclaims{}, waits{}, &exclusive{}, groups{},
			streams{})
		t.Repeat(map[string]func(*rapid.T){
			"entry": func(t *rapid.T) { h.apply(h.next(t, 6)) },
			"": func(t *rapid.T) {
				check(t, h.State)
				checkPrompt(t, h.State)
			},
		})
	})
	n.Report(t)
}

// A plain run draws the same histories each time, from RAPID_SEED or else 1, so that it fails for a change
// and not by chance. A run with -rapid.checks draws new ones.
func TestMain(m *testing.M) {
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) {
		chosen = chosen || f.Name == "rapid.seed" || f.Name == "rapid.checks"
	})
	if !chosen {
		if err := flag.Set("rapid.seed", strconv.FormatUint(seeds.First(), 10)); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// withHistory runs random histories and calls look between log entries.
func withHistory(t *testing.T, look func(t *rapid.T, h *history)) {
	n := NewTally()
	rapid.Check(t, func(t *rapid.T) {
		h := begin(t, n, policies.Draw(t, "policy"))
		t.Repeat(map[string]func(*rapid.T){
			"entry":        func(t *rapid.T) { h.apply(h.next(t, 6)) },
			"second entry": func(t *rapid.T) { h.apply(h.next(t, 6)) },
			"look":         func(t *rapid.T) { look(t, h) },
		})
	})
	n.Report(t)
}

// whatIf applies operations to a copy of the state, d after the last log entry.
func (h *history) whatIf(t tester, d time.Duration, ops ...Op) (*State, []Result) {
	t.Helper()
	s := restored(t, h.State)
	return s, s.Apply(h.later(d, ops...))
}

// A refused, stale or repeated operation changes nothing: the state equals that after the same
// log entry without it [I6]. Two cases are skipped because they may renumber queue positions,
// which all pools share: several pools, which are dispatched in the order in which the log entry
// first names them, and a retry of a request that is still queued.
func TestRefusalsLeaveNoTrace(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		if len(h.pools.list) > 1 {
			return
		}
		e := h.next(t, 6)
		without := restored(t, h.State)
		results := h.apply(e)
		if len(h.pools.list) > 1 || h.toldTwice(e) {
			return
		}
		kept := e
		kept.Ops = nil
		for i, op := range e.Ops {
			if !refused(h, op, results[i]) || inLine(without, op) || inLine(h.State, op) {
				kept.Ops = append(kept.Ops, op)
			}
		}
		without.Apply(kept)
		if slices.ContainsFunc(without.pools.list, without.hasHeadBehind) {
			return // any request brings that dispatch about
		}
		sameRows(t, h.State, without)
	})
}

// inLine reports whether the operation is an Acquire whose request ID is queued.
func inLine(s *State, op Op) bool {
	a, ok := op.(*Acquire)
	if !ok || a.RequestID == "" || s.pools.byName(a.Pool) == nil {
		return false
	}
	return s.waiters.byID.Get(requestKey{s.pools.byName(a.Pool).num, a.Tenant, a.RequestID}) != nil
}

// toldTwice reports whether two Acquires of the log entry share a request ID, and one counts as demand: it reports a
// backlog, or would wait in a pool that has yields. Which is the repeat is known only after that demand was counted.
func (s *State) toldTwice(e Entry) bool {
	demands := map[[3]string]bool{}
	for _, op := range e.Ops {
		a, ok := op.(*Acquire)
		if !ok || a.RequestID == "" {
			continue
		}
		key, p := [3]string{a.Pool, a.Tenant, a.RequestID}, s.pools.byName(a.Pool)
		earlier, repeats := demands[key]
		if demands[key] = earlier || a.Backlog > 0 || a.MaxWait > 0 && p != nil && p.yields; repeats && demands[key] {
			return true
		}
	}
	return false
}

// refused reports whether an operation's result promises that it changed nothing.
func refused(h *history, op Op, r Result) bool {
	switch r := r.(type) {
	case *PolicyResult:
		return !r.Changed
	case *PauseResult:
		return r.Err != nil
	case *AcquireResult:
		a := op.(*Acquire) // its backlog and its readiness to wait count even if it is shed
		noted := r.Err == nil && (a.Backlog > 0 || a.MaxWait > 0 && h.pools.byName(a.Pool).yields)
		return !noted && (r.Err != nil || r.Decision.Shed != nil || r.Decision.Replayed)
	case *NextDueResult:
		return r.Err != nil || r.Replayed
	case *TakeResult:
		return !changes(op.(*Take), r)
	case *LeaseShareResult:
		return r.Err != nil || r.Shed != nil
	case *RenewResult:
		for _, row := range r.Renewals {
			if row.Result == LeaseRenewed {
				return false
			}
		}
		return true
	case *ReleaseResult:
		return r.Err != nil || (r.Result == LeaseLost || r.Result == LeaseAlreadyReleased) && !r.SettledLate
	case *ScheduleResult:
		for _, row := range r.Jobs {
			if row.Status == Scheduled || row.Status == ScheduleReplaced || row.Status == ScheduleRerun {
				return false
			}
		}
		return true
	case *UnscheduleResult:
		return r.Err != nil
	case *ReportResult:
		return r.Err != nil
	}
	return false
}

// Decide returns what a log entry with only that Acquire would. A grant decided for a later time
// holds too, because time only frees capacity, except that only a log entry can show whether a
// memory limit has room. A refusal for a later time may be out of date, because permits may expire.
func TestDecideAgreesWithApply(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		op := h.drawAcquire(t)
		ahead := one(t, "ahead", 0, time.Millisecond, time.Second, time.Minute)
		decided := h.Decide(h.t.Add(ahead), op)
		_, results := h.whatIf(t, ahead, op)
		applied := results[0].(*AcquireResult)
		granted := !decided.Decision.Replayed && decided.Err == nil && decided.Decision.Shed == nil && h.lone(op)
		if p := h.pools.byName(op.Pool); p != nil && p.makesRoomFor(op, h.t.Add(ahead)) {
			granted = false // Decide may have left it to the log
		}
		if shed := applied.Decision.Shed; granted && shed != nil && shed.Reason != Cardinality {
			t.Fatalf("decided a grant, applied %s", shed.Reason)
		}
		h.apply(h.later(ahead)) // time passes first, so that nothing is left for the log entry to free
		if h.drained() {        // a draining pool or lane is deleted one log entry after it has emptied
			h.apply(h.later(0))
		}
		if op.Backlog > 0 { // the leader logs a new backlog, and leaves out one that is known
			h.apply(h.later(0, &ReportDemand{Pool: op.Pool, Tenant: op.Tenant, Category: op.Category, Backlog: op.Backlog}))
			op.Backlog = 0
		}
		if p := h.pools.byName(op.Pool); p != nil && h.awaitsDispatch(p) {
			return
		}
		decided = h.Decide(h.t, op)
		_, results = h.whatIf(t, 0, op)
		applied = results[0].(*AcquireResult)
		want(t, "replayed", decided.Decision.Replayed, applied.Decision.Replayed)
		if !reflect.DeepEqual(decided.Err, applied.Err) || !reflect.DeepEqual(decided.Decision.Shed, applied.Decision.Shed) {
			t.Fatalf("%+v\ndecided: %+v %+v\napplied: %+v %+v", op, decided.Err, decided.Decision.Shed, applied.Err, applied.Decision.Shed)
		}
	})
}

// awaitsDispatch reports whether Decide leaves the pool's requests to the log, which alone updates yields and issues tickets.
func (s *State) awaitsDispatch(p *pool) bool {
	return s.hasHeadBehind(p) || p.yieldStale(s.t, s.w) || p.values.nextTimer() <= s.t
}

// hasHeadBehind reports whether the next dispatch will hold a head behind its tenant's earlier work, or park entries.
func (s *State) hasHeadBehind(p *pool) (behind bool) {
	s.walk(p, nil, &setAsides{}, s.t, func(h head) bool {
		behind = h.Flow.behindOwnWork(h.Source, nil, s.t) || h.jobs() && h.misfit
		return !behind
	})
	return behind
}

// lone reports whether the Acquire does not wait and nothing else takes capacity that becomes free.
func (h *history) lone(op *Acquire) bool {
	p := h.pools.byName(op.Pool)
	return op.MaxWait == 0 && (p == nil || p.quiet(h.t))
}

// quiet reports whether time alone gives away none of the pool's tokens and slots: there are no
// waiters or awaited entries, no lane may begin to yield, and no reported demand is waiting for tokens.
func (p *pool) quiet(now Instant) bool {
	quiet := p.waiting == 0 && !p.yields && !p.leased(now)
	collection.Scan(p.wakeups, func(next wakeup) bool {
		quiet = quiet && next.source != fromReports
		return quiet
	})
	return quiet
}

// A lone retry succeeds after retry_after, and not a millisecond earlier [I12]. The value assumes
// the backlog that the request reported.
func TestRetryAfterComesTrue(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		op := h.drawAcquire(t)
		if op.MaxWait, op.IssuedAt = 0, 0; !h.lone(op) {
			return
		}
		told, results := h.whatIf(t, 0, op)
		d := results[0].(*AcquireResult)
		if d.Err != nil || d.Decision.Shed == nil || d.Decision.Shed.RetryAfter == Absent {
			return
		}
		next := *h
		if next.State = told; !next.lone(op) {
			return // its backlog is demand now
		}
		after := d.Decision.Shed.RetryAfter
		_, results = next.whatIf(t, after, op)
		if shed := results[0].(*AcquireResult).Decision.Shed; shed != nil {
			t.Fatalf("%+v was told to retry after %s and then shed: %+v", op, after, shed)
		}
		_, results = next.whatIf(t, after-time.Millisecond, op)
		if results[0].(*AcquireResult).Decision.Shed == nil {
			t.Fatalf("%+v was told to retry after %s and could have a millisecond before", op, after)
		}
	})
}

// PollDelay may be early, never late: before its time a poll gets nothing, unless
// a permit expires first, which is an event of its own.
func TestPollDelayIsNeverLate(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		poll := h.draw(t, "NextDue").(*NextDue)
		poll.MaxItems, poll.RequestID = 1, ""
		wait, ok := h.PollDelay(h.t, h.w, poll)
		if !ok {
			wait = time.Hour
		}
		if at, found := h.Deadline(); found {
			wait = min(wait, at.Sub(h.t))
		}
		if wait == 0 {
			return
		}
		early := wait - 1
		if rapid.Bool().Draw(t, "at once") {
			early = 0
		}
		_, results := h.whatIf(t, early, poll)
		if claims := results[0].(*NextDueResult).Claims; len(claims) > 0 {
			t.Fatalf("a poll was put off by %s (%t), but after %s it claims %+v", wait, ok, early, claims)
		}
	})
}

// Nothing is stranded: once nothing holds it, every due entry that is not dead-lettered is
// claimed, whatever happened before [I5].
func TestNothingIsStranded(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		s := restored(t, h.State)
		open, ops := Policy{}, []Op(nil)
		for _, pool := range s.pools.list {
			p := s.effectivePolicy(pool) // including draining lanes
			open.Pools = append(open.Pools, PoolPolicy{Name: p.Name, Lanes: p.Lanes, Categories: p.Categories})
			lanes := policy.Lanes(&open.Pools[len(open.Pools)-1])
			free := make([]LanePolicy, len(lanes))
			for i, l := range lanes {
				free[i].Name = l.Name
				ops = append(ops, Pause{Pool: p.Name, Kind: TargetLane, Name: l.Name, Resume: true})
			}
			open.Pools[len(open.Pools)-1].Lanes = free
			for _, tenant := range tenantNames {
				ops = append(ops, Pause{Pool: p.Name, Kind: TargetTenant, Name: tenant, Resume: true},
					&PutTenants{Pool: p.Name, Rows: []TenantPut{{Tenant: TenantPolicy{ID: tenant}, Remove: true}}})
				for _, group := range groupNames {
					ops = append(ops, Pause{Pool: p.Name, Kind: TargetGroup, Tenant: tenant, Name: group, Resume: true})
				}
			}
			ops = append(ops, &NextDue{Pool: p.Name, MaxItems: 1000})
		}
		// An hour after the longest TTL, the retry delays of expired claims are over too.
		e := h.later(2*time.Hour, append([]Op{ApplyPolicy{Policy: open, ExpectedRevision: AnyRevision, Force: true}}, ops...)...)
		e.W = h.highest.Add(100 * time.Hour)
		applied := s.Apply(e)[0].(*PolicyResult)
		check(t, s)
		if applied.Err != nil {
			t.Fatalf("the open policy was refused: %v", applied.Err)
		}
		for _, e := range s.due.jobs.list() {
			if e.state == jobQueued && !s.due.keyRuns(e.flow().tenant, e.key) {
				t.Errorf("entry %s of %s is still queued", e.key, e.flow().tenant.id)
			}
		}
	})
}

// leased reports whether a poll may have due entries keep tokens or slots in the pool. Work that they held is
// checked again within reserve.RecheckAfter.
func (p *pool) leased(now Instant) bool {
	keepsSlot := func(f *flow) bool {
		rechecked := func(own sourceState) bool {
			return own.wakeAt != 0 && (own.state == heldFor(TenantCap) || own.state == heldFor(LaneCap))
		}
		return slices.ContainsFunc(f.row.sources[:], rechecked) || f.tenant.jobs > 0 && f.lane.rank < len(p.lanes)-1 && f.hasWorker(now)
	}
	return slices.ContainsFunc(p.lanes, func(l *lane) bool {
		return l.pinned > 0 || l.lease.Until != 0 && now < l.lease.Until.Add(reserve.RecheckAfter)
	}) || slices.ContainsFunc(p.named.Items(), func(t *tenant) bool { return t.hasCaps() && slices.ContainsFunc(t.flows, keepsSlot) })
}
