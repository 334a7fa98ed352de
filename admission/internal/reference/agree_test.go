package reference

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
)

// modelled are the features that the reference model covers; doc.go lists its gaps.
const modelled = (history.All | history.SharedCalls | history.Kinds | history.Deletions) &^ (history.Events | history.InvalidPolicies | history.LingerRewind |
	history.EarlierLevels | history.EntryKeys | history.ClockJumps | history.Moves | history.SpentGrants | history.SharedReserves)

// TestAgree applies random log entries under random policies to State and to naive:
// the engine's choices must fit the model's accounts, and results and views must follow from them.
func TestAgree(t *testing.T) {
	seen := tally{}
	rapid.Check(t, func(t *rapid.T) {
		g := history.New(t, modelled)
		a := &agreement{t: t, core: admission.NewAt(admission.LatestLevel()), n: &naive{}, seen: seen, windows: g.Uses(history.Windows)}
		step := func(e admission.Entry, ahead time.Duration) []admission.Result {
			results := a.step(e, ahead)
			g.Observe(a.core, e, results)
			return results
		}
		step(g.First(firstPolicy(t, g)), 0)
		t.Repeat(map[string]func(*rapid.T){"entry": func(t *rapid.T) {
			if rapid.IntRange(0, 19).Draw(t, "restore") == 19 {
				a.restore()
			}
			if g.Uses(history.Adaptive) && rapid.IntRange(0, 9).Draw(t, "spell") == 9 {
				g.Spell(t, a.core, func(e admission.Entry) []admission.Result { return step(e, time.Hour) })
			}
			if g.Uses(history.Keys) && rapid.IntRange(0, 29).Draw(t, "throttled key") == 29 {
				throttleAKey(func(op admission.Op) admission.Result {
					e := g.Next(t, a.core, 1)
					e.Ops = []admission.Op{op}
					return step(e, 0)[0]
				})
			}
			most := rapid.SampledFrom([]int{1, 2, 1, 3, 8}).Draw(t, "most ops") // only a single operation is foretold
			unit := rapid.SampledFrom([]time.Duration{0, time.Millisecond, 100 * time.Millisecond, 1, time.Second, 10 * time.Second})
			e := g.Next(t, a.core, most)
			if rapid.IntRange(0, 29).Draw(t, "backlog for a node") == 29 {
				e.Ops = append(e.Ops, backlogForANode()...)
			}
			step(e, unit.Draw(t, "ahead")*time.Duration(rapid.IntRange(1, 12).Draw(t, "times")))
		}})
	})
	seen.Report(t)
}

// backlogForANode leaves jobs behind a node's cap, which the generator seldom does.
func backlogForANode() []admission.Op {
	schedule := &admission.Schedule{Pool: "p"}
	for _, tenant := range history.Tenants {
		for _, key := range []string{"n0", "n1"} {
			schedule.Jobs = append(schedule.Jobs, admission.JobSpec{Tenant: tenant, Key: key, Relative: true})
		}
	}
	return []admission.Op{schedule, &admission.NextDue{Pool: "p", MaxItems: 10, Node: admission.Node{ID: "n1", Owned: 1, Total: 16}}}
}

// throttleAKey asks for a key again after a 429 has paused it, which the generator seldom does.
func throttleAKey(log func(admission.Op) admission.Result) {
	ask := admission.Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: admission.NewKeys(map[string]string{"user": "u"})}
	if res := log(new(ask)).(*admission.AcquireResult); res.Err == nil && res.Decision.Granted() {
		log(&admission.Release{
			Token: res.Decision.Permit.Token, Outcome: admission.OutcomeThrottled, Bucket: "seven", RetryAfter: time.Minute, ActualCost: admission.Absent,
		})
		log(new(ask))
	}
}

// firstPolicy often limits each key to one permit. Nearly all reasons go before those of keys, which are rare otherwise.
func firstPolicy(t *rapid.T, g *history.Generator) admission.Policy {
	policy := g.Policy(t)
	if g.Uses(history.Keys) && len(policy.Pools) > 0 && rapid.Bool().Draw(t, "tight keys") {
		b := admission.BucketPolicy{Name: "seven", Scope: admission.ScopeKey, Key: "user", Capacity: 1, PerPermit: true, Concurrent: true}
		if rapid.IntRange(0, 2).Draw(t, "by rate") == 2 {
			b.Concurrent, b.Refill, b.Period = false, 1, time.Minute
		} else if g.Uses(history.Adaptive) {
			b.AdaptiveMin, b.Capacity = 1, 2
		}
		conflicts := func(o admission.BucketPolicy) bool { return o.AllTenants && (o.Key != b.Key || o.Categories != "") }
		if !slices.ContainsFunc(policy.Pools[0].Buckets, conflicts) && rapid.Bool().Draw(t, "all_tenants") {
			b.AllTenants, b.AdaptiveMin = true, 0
		}
		policy.Pools[0].Buckets = append(policy.Pools[0].Buckets, b)
	}
	return policy
}

// agreement is one run of both.
type agreement struct {
	t    failer
	core *admission.State
	n    *naive
	seen tally
	// cursors are those of the core, with what they are to naive.
	cursors map[admission.DeadCursor]admission.DeadCursor
	// windows is set if buckets may have calendars.
	windows bool
	// polled is set once a tenant may have a poll lease, whose end is a deadline.
	polled bool
	// image and rows are the core's after the last log entry.
	image *admission.Image
	rows  []admission.Row
}

// failer is what a run needs of a test.
type failer interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// step applies an entry to both and compares all that can be told of it, and
// what is foretold of tokens some time ahead.
func (a *agreement) step(e admission.Entry, ahead time.Duration) []admission.Result {
	a.t.Logf("entry %d at %v, wall %v", e.Index, time.Duration(e.T), time.Duration(e.W))
	for _, op := range e.Ops {
		a.t.Logf("  %s", shown{op})
	}
	foretold := a.foretell(e)
	got := a.core.Apply(a.asLogged(e))
	want := a.n.apply(a.translated(e), a.choices(got))
	if len(a.n.faults) > 0 {
		a.t.Fatalf("%s", strings.Join(a.n.faults, "\n"))
	}
	for i := range e.Ops {
		a.seen.Count(e.Ops[i], got[i])
		a.same(fmt.Sprintf("result of op %d", i), want[i], got[i])
		a.goOn(want[i], got[i])
	}
	a.ended(e)
	foretold(got)
	a.views(e, got, ahead)
	a.state()
	a.comesToRest(e)
	return got
}

// asLogged returns the log entry with only the boundaries that the engine asks for.
func (a *agreement) asLogged(e admission.Entry) admission.Entry {
	missing := a.core.MissingBoundaries(e.W, e.Ops)
	e.Boundaries = deleteIf(e.Boundaries, func(b admission.Boundary) bool { return !slices.Contains(missing, b.Calendar) })
	return e
}

// ended compares the waits that the entry ended.
func (a *agreement) ended(e admission.Entry) {
	byKey := func(x, y admission.WaitEnd) int {
		return cmp.Or(cmp.Compare(x.Waiter.Index, y.Waiter.Index), cmp.Compare(x.Waiter.Position, y.Waiter.Position))
	}
	want, got := slices.Clone(a.n.ends), slices.Clone(a.core.Ended())
	slices.SortFunc(want, byKey)
	slices.SortFunc(got, byKey)
	for _, end := range got {
		a.seen.Ended(end)
	}
	for i := range min(len(want), len(got)) {
		a.same("a wait that ends", knownThen(e, want[i]), knownThen(e, got[i]))
	}
	a.same("number of waits that end", len(want), len(got))
}

// knownThen is the end of a wait without what held it, if nobody listened.
func knownThen(e admission.Entry, end admission.WaitEnd) admission.WaitEnd {
	shed := end.Result.Decision.Shed
	if shed == nil {
		return end
	}
	left := slices.ContainsFunc(e.Ops, func(op admission.Op) bool {
		_, term := op.(admission.TermStart)
		return term || op == admission.Op(admission.Detach{Waiter: end.Waiter})
	})
	if left {
		end.Result = &admission.AcquireResult{Decision: admission.Decision{Shed: &admission.Shed{}}}
	}
	return end
}

// foretell asks the core what the only operation of an entry will get, and
// returns the check that it did. What a permit's expiry frees is not foretold,
// nor what may be forgotten by then, nor whom tokens that come let claim his share.
func (a *agreement) foretell(e admission.Entry) func([]admission.Result) {
	deadline, ok := a.core.Deadline()
	stepped := e.W.Sub(a.n.w) != max(e.T, a.n.t).Sub(a.n.t) && a.windows // it knows no wall to come
	due, comes := a.core.Due()
	grows := comes && due <= e.W // more may be set aside for what comes due
	if len(e.Ops) != 1 || ok && deadline <= e.T || stepped {
		return func([]admission.Result) {}
	}
	if _, poll := e.Ops[0].(*admission.NextDue); grows && !poll {
		return func([]admission.Result) {}
	}
	if _, poll := e.Ops[0].(*admission.NextDue); !poll && (a.wakesJobs(e.T) || a.forgetsMarks(e.T) || a.endsDrain(e)) {
		return a.foretellAfterUpkeep(e)
	}
	switch op := e.Ops[0].(type) {
	case *admission.Acquire:
		p := a.n.pool(op.Pool)
		later := e.T != a.n.t || e.W != a.n.w // what comes due till then may let lanes yield
		if op.IssuedAt != 0 || p != nil && (p.policy.Shadow || p.yields() || later && p.reported()) {
			break // it knows no wall to come
		}
		if p != nil && (p.policy.Fairness.Protect && op.MaxWait > 0 || op.Keys != "" && later && p.policy.Limits.Keys < 10) {
			break // a call that waits has other reserves, and an entry may make room for a key
		}
		if op.Backlog > 0 && p != nil && a.n.contested(p, nil) {
			break // the leader logs a new backlog, which may change what is set aside
		}
		now := *op
		now.MaxWait = 0 // what waits is foretold only that it is not granted
		told, exact := a.core.Decide(e.T, &now), a.core.Decide(e.T, op)
		if exact.Decision.Shed != nil { // a window may outlast the wait
			told = exact
		}
		if told.Decision.Shed == nil && p != nil && a.n.contested(p, nil) {
			break // only a log entry finds whether the first work is held
		}
		return func(got []admission.Result) { a.foretold(&told, got[0].(*admission.AcquireResult)) }
	case *admission.Take:
		p := a.n.pool(op.Pool)
		later := e.T != a.n.t || e.W != a.n.w
		gives := slices.ContainsFunc(op.Parts, func(p admission.TakePart) bool { return p.Tokens < 0 })
		if gives || p != nil && (p.yields() || later && p.reported()) {
			break
		}
		told, final := a.core.DecideTake(e.T, op)
		if !final && later && a.n.contested(p, nil) {
			break // the log entry may wake work that has tokens set aside
		}
		return func(got []admission.Result) {
			if got := got[0].(*admission.TakeResult); !slices.ContainsFunc(append(slices.Clone(told.Held), got.Held...), byMemory) {
				a.same("what was foretold of tokens", told, got)
			}
		}
	case *admission.LeaseShare:
		p := a.n.pool(op.Pool)
		later := e.T != a.n.t || e.W != a.n.w
		if p != nil && (p.yields() || later && p.reported()) {
			break
		}
		told, final := a.core.DecideLease(e.T, op)
		if !final && later && a.n.contested(p, nil) {
			break
		}
		return func(got []admission.Result) {
			plain := *got[0].(*admission.LeaseShareResult)
			if plain.Permit = (admission.Permit{}); !byMemory(told.Shed) && !byMemory(plain.Shed) {
				a.same("what was foretold of a share", told, &plain)
			}
		}
	case *admission.NextDue:
		wait, ok := a.core.PollDelay(e.T, e.W, op)
		return func(got []admission.Result) {
			if len(got[0].(*admission.NextDueResult).Claims) > 0 {
				a.same("a poll that is served is foretold", []any{time.Duration(0), true}, []any{wait, ok})
			}
		}
	}
	return func([]admission.Result) {}
}

func (a *agreement) foretold(told, got *admission.AcquireResult) {
	if key := got.Decision.Waiter; key != (admission.WaiterKey{}) {
		granted := slices.ContainsFunc(a.core.Ended(), func(end admission.WaitEnd) bool {
			return end.Waiter == key && end.Result.Decision.Granted()
		})
		foretold := told.Err == nil && told.Decision.Granted()
		a.same("of those that wait only one that is served at once is foretold a grant", false, foretold && !granted)
		return
	}
	if !byMemory(told.Decision.Shed) && !byMemory(got.Decision.Shed) {
		plain := *got
		if told.Err == nil && told.Decision.Shed == nil && !told.Decision.Replayed {
			plain.Decision.WouldShed = nil
			plain.Decision.Permit, plain.Decision.Borrowed = admission.Permit{}, false // of a grant only that it will be one
			// A retry that does not wait is given the grant of its own waiter, which is not a replay until then.
			plain.Decision.Replayed = got.Decision.Replayed && !slices.ContainsFunc(a.core.Ended(), func(end admission.WaitEnd) bool {
				return end.Result.Decision.Granted() && end.Result.Decision.Permit.Fence == got.Decision.Permit.Fence
			})
		}
		a.same("what was foretold", told, &plain)
	}
}

// byMemory says whether a refusal is also for what the pool may remember.
func byMemory(shed *admission.Shed) bool {
	return shed != nil && slices.ContainsFunc(shed.Blocking, func(l admission.Limit) bool {
		return strings.HasPrefix(l.Name, "limits.")
	})
}

// restore goes on with a core that is restored from a snapshot.
func (a *agreement) restore() {
	a.t.Logf("restore")
	a.core = a.restored()
}

func (a *agreement) restored() *admission.State {
	restored := a.restoredFrom(a.rows)
	a.same("digest of the restored state", a.image.Digest(), restored.Snapshot().Digest())
	return restored
}

func (a *agreement) restoredFrom(rows []admission.Row) *admission.State {
	restored, err := admission.Restore(a.image.Header(), func(yield func(admission.Row, error) bool) {
		for _, row := range rows {
			if !yield(row, nil) {
				return
			}
		}
	})
	if err != nil {
		a.t.Fatalf("restore: %v", err)
	}
	return restored
}

func (a *agreement) same(what string, want, got any) {
	if d := diff(reflect.ValueOf(want), reflect.ValueOf(got)); d != "" {
		a.t.Helper()
		a.t.Fatalf("%s%s", what, d)
	}
}
