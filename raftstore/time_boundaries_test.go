package raftstore

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// kolkataDay ends at 18:30 UTC.
var kolkataDay = admission.Calendar{Window: admission.WindowDay, TimeZone: "Asia/Kolkata"}

// toMidnight is the time from noon to the end of kolkataDay.
const toMidnight = 6*time.Hour + 30*time.Minute

// policyWith has one pool, mail, with these buckets and no slot limit.
func policyWith(buckets ...admission.BucketPolicy) admission.Policy {
	p := testPolicy()
	p.Pools[0].MaxActive, p.Pools[0].Buckets = 0, buckets
	return p
}

// dailyPolicy has 2 tokens a day.
func dailyPolicy(scope admission.Scope) admission.Policy {
	b := admission.BucketPolicy{Name: "daily", Scope: scope, Capacity: 2, Calendar: kolkataDay}
	if scope == admission.ScopeKey {
		b.Key = "user"
	}
	return policyWith(b)
}

func userOp(tenant, user string) *admission.Acquire {
	return &admission.Acquire{Pool: "mail", Tenant: tenant, Cost: 1, RateOnly: true, Keys: admission.NewKeys(map[string]string{"user": user})}
}

// exhaust expects op to be granted exactly want times, and returns the refusal that follows.
func (n *node) exhaust(op *admission.Acquire, want int) *admission.Shed {
	n.t.Helper()
	for grants := 0; ; grants++ {
		r := n.do(new(*op)).Result.(*admission.AcquireResult)
		if r.Err != nil || r.Decision.Granted() != (grants < want) {
			n.t.Fatalf("after %d grants of %d: %+v, shed %+v", grants, want, r, r.Decision.Shed)
		}
		if grants == want {
			return r.Decision.Shed
		}
	}
}

// advanceUntilTick moves the clock in small steps, because ticks are at least tickInterval apart.
func (n *node) advanceUntilTick(clk *clock.Manual, after uint64) {
	n.t.Helper()
	n.eventually("a tick", func(st *admission.State, _ admission.Instant, _ admission.Wall) bool {
		clk.Advance(time.Millisecond)
		return st.Index() > after
	})
}

func TestWindowSurvivesRestartSnapshotAndBackup(t *testing.T) {
	t.Parallel()
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant, admission.ScopeKey} {
		n := startNode(t, Config{Dir: t.TempDir()}, clock.NewManual(noon))
		n.applyPolicy(dailyPolicy(scope))
		wantGrants := func(n *node, grants int, retryAfter time.Duration) {
			t.Helper()
			if shed := n.exhaust(userOp("acme", "u"), grants); shed.RetryAfter != retryAfter {
				t.Errorf("scope %d: retry after %v, want %v", scope, shed.RetryAfter, retryAfter)
			}
		}
		wantGrants(n, 2, toMidnight)
		n.restart()
		wantGrants(n, 0, toMidnight)
		n.snapshot()
		n.clk = clock.NewManual(noon.Add(time.Hour))
		n.restart()
		wantGrants(n, 0, toMidnight-time.Hour)

		seed := SeedConfig{Dir: filepath.Join(t.TempDir(), "restored"), Now: noon.Add(2 * time.Hour)}
		if _, err := Restore(t.Context(), seed, tempFile(t, n.backup())); err != nil {
			t.Fatal(err)
		}
		wantGrants(startNode(t, Config{Dir: seed.Dir}, clock.NewManual(seed.Now)), 0, toMidnight-2*time.Hour)

		// Three boundaries pass while the node is down.
		n.clk = clock.NewManual(noon.Add(72 * time.Hour))
		n.restart()
		wantGrants(n, 2, toMidnight)
	}
}

func TestWindowFollowsTheWallClockButNeverReopens(t *testing.T) {
	t.Parallel()
	clk := clock.NewManual(noon)
	n := startNode(t, Config{Dir: t.TempDir()}, clk)
	n.applyPolicy(dailyPolicy(admission.ScopePool))
	op := userOp("acme", "u")
	n.exhaust(op, 2)

	// No request is logged, so only a tick can notice the step.
	before := n.index()
	clk.StepWall(toMidnight)
	clk.Advance(wallLook)
	n.advanceUntilTick(clk, before)
	n.exhaust(op, 2)

	clk.StepWall(-time.Hour)
	n.mustLogEntry()
	n.exhaust(op, 0)
	clk.Advance(2 * time.Hour) // past the same midnight again
	n.mustLogEntry()
	n.exhaust(op, 0)
	n.restart()
	n.exhaust(op, 0)

	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	var logged []admission.Boundary
	if err := ReadLog(n.cfg.Dir, 0, func(_ uint64, e admission.Entry) error {
		logged = append(logged, e.Boundaries...)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	first := admission.Wall(noon.Add(toMidnight).UnixNano())
	want := []admission.Boundary{{Calendar: kolkataDay, End: first}, {Calendar: kolkataDay, End: first.Add(24 * time.Hour)}}
	if !slices.Equal(logged, want) {
		t.Errorf("the log has boundaries %v, want %v", logged, want)
	}
}

// mustLogEntry writes an entry that changes nothing but the time.
func (n *node) mustLogEntry() {
	n.t.Helper()
	n.do(admission.Unschedule{Pool: "mail", Tenant: "nobody", Key: "nothing"})
}

func TestWindowSurvivesLeaderChanges(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	clocks := c.skew()
	step := func(by time.Duration, nodes ...*node) {
		for _, n := range nodes {
			clocks[n].StepWall(by)
		}
		for _, n := range nodes {
			n.cluster.checkClock()
		}
	}
	for _, n := range c.nodes {
		clocks[n].StepWall(time.Until(noon))
		n.begin()
	}
	first, op := c.leader(), userOp("acme", "u")
	first.applyPolicy(dailyPolicy(admission.ScopeKey))
	first.exhaust(op, 2)

	// The clocks pass midnight, and are back in the old day for the next leader.
	before := first.index()
	step(toMidnight, c.nodes...)
	c.eventually("a tick", func() bool { return first.index() > before })
	first.exhaust(op, 2)
	c.agree()
	first.kill()
	step(-toMidnight, c.running()...)
	second := c.leader()
	second.exhaust(op, 0)
	step(toMidnight+time.Hour, c.running()...)
	second.mustLogEntry()
	second.exhaust(op, 0)
	step(24*time.Hour, c.running()...)
	second.mustLogEntry()
	second.exhaust(op, 2)
	first.comeBack()
	c.agree()
}

func TestBoundaryServesWaitersAndPolls(t *testing.T) {
	t.Parallel()
	clk := clock.NewManual(noon.Add(toMidnight - 10*time.Second))
	n := startNode(t, Config{Dir: t.TempDir()}, clk)
	n.applyPolicy(dailyPolicy(admission.ScopePool))
	n.exhaust(userOp("acme", "u"), 2)
	n.schedule(0, "k")
	polled := n.poll(t.Context(), 1, time.Minute)
	n.waitParked(1)
	waiter := n.ask(t.Context(), waitOp("acme", "w", time.Minute))
	n.waitWaiting(1, 1)
	n.waitsEnd(clk, 10*time.Second)
	if got := told(t, waiter); got.err != nil || !got.Decision.Granted() {
		t.Errorf("waiter: %+v, %v", got.AcquireResult, got.err)
	}
	if got := receive(t, polled); got.err != nil || len(got.claims) != 1 {
		t.Errorf("poll: %d claims, %v", len(got.claims), got.err)
	}
	n.exhaust(userOp("acme", "u"), 0)
}
