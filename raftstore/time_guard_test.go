package raftstore

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

const year = 365 * 24 * time.Hour

// startSkewed starts one voter for each skew.
func startSkewed(t *testing.T, skews ...time.Duration) (*testCluster, map[*node]*clock.Skewed) {
	c := newTestCluster(t, len(skews), len(skews))
	clocks := c.skew()
	for i, n := range c.nodes {
		clocks[n].StepWall(skews[i])
		n.begin()
	}
	return c, clocks
}

// awaitLeaderOtherThan returns a leader that is none of these nodes.
func (c *testCluster) awaitLeaderOtherThan(wrong ...*node) (leader *node) {
	c.t.Helper()
	c.eventually("a leader with a right clock", func() bool {
		leader = c.leader()
		return !slices.Contains(wrong, leader)
	})
	return leader
}

// wantRightStamps stops the node and checks the wall time of its whole log.
func (n *node) wantRightStamps() {
	n.t.Helper()
	n.kill()
	if err := ReadLog(n.cfg.Dir, 0, func(index uint64, e admission.Entry) error {
		if off := time.Until(time.Unix(0, int64(e.W))); off.Abs() > 10*time.Minute {
			n.t.Errorf("entry %d is stamped %v from now", index, off)
		}
		return nil
	}); err != nil {
		n.t.Fatal(err)
	}
}

func TestWrongClockNeitherLeadsNorStamps(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		voters int
		jump   time.Duration
	}{"three, ahead": {3, year}, "two, ahead": {2, year}, "two, behind": {2, -time.Hour}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, clocks := startSkewed(t, make([]time.Duration, tc.voters)...)
			wrong := c.leader()
			wrong.applyPolicy(dailyPolicy(admission.ScopePool))
			c.agree()
			term := wrong.term.Load()
			clocks[wrong].StepWall(tc.jump)
			if _, w := term.now(); time.Until(time.Unix(0, int64(w))).Abs() > time.Minute {
				t.Error("the first reading after the jump is wrong")
			}
			next := c.awaitLeaderOtherThan(wrong)
			for _, m := range c.members() {
				if (m.ClockSkew.Round(time.Minute) == tc.jump) != (m.NodeID == wrong.nodeID) {
					t.Errorf("%s reports a skew of %v", m.NodeID, m.ClockSkew)
				}
			}
			if err := next.Transfer(t.Context(), wrong.nodeID); err != nil {
				t.Fatal(err)
			}
			c.eventually("the wrong node leads and is replaced", func() bool {
				leader := c.leader()
				now := leader.term.Load()
				return leader != wrong && now != nil && now.number >= term.number+3
			})
			clocks[wrong].StepWall(-tc.jump)
			c.eventually("the node is cleared", func() bool { return !wrong.cluster.guard.wrong.Load() })
			c.leader().wantRightStamps()
		})
	}
}

func TestMiddleClockLeadsWhenAllDiffer(t *testing.T) {
	t.Parallel()
	c, _ := startSkewed(t, -time.Hour, 0, year)
	middle := c.awaitLeaderOtherThan(c.nodes[0], c.nodes[2])
	middle.applyPolicy(testPolicy())
	c.agree()
	middle.kill()
	c.awaitLeaderOtherThan(c.nodes[2]).mustAcquire("acme")
}

func TestColdStartAcrossAnImplausibleGapLosesNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.NewManual(noon))
	n.applyPolicy(dailyPolicy(admission.ScopeTenant))
	n.exhaust(userOp("acme", "u"), 2)
	before, _ := n.now()
	clk := clock.NewManual(noon.Add(year))
	n.clk = clk
	n.restart()
	if after, _ := n.now(); after != before {
		t.Errorf("cluster time, which ages dead letters and events, moved by %v", after.Sub(before))
	}
	n.exhaust(userOp("acme", "u"), 0)
	clk.StepWall(-year)
	n.mustLogEntry()
	if shed := n.exhaust(userOp("acme", "u"), 0); shed.RetryAfter != toMidnight {
		t.Errorf("retry after %v, want %v", shed.RetryAfter, toMidnight)
	}
}

func TestIdleLeaderLogsJumpsAndLongSilences(t *testing.T) {
	t.Parallel()
	clk := clock.NewManual(noon)
	n := startNode(t, Config{Dir: t.TempDir()}, clk)
	n.applyPolicy(testPolicy())
	before := n.index()
	clk.StepWall(time.Hour)
	n.advanceUntilTick(clk, before)
	if at, _ := n.now(); at.Sub(0) >= maxIdle {
		t.Fatal("the jump was not logged")
	}
	clk.Advance(maxIdle)
	n.advanceUntilTick(clk, before+1)
}
