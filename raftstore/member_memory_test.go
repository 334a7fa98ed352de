package raftstore

import (
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

func (n *node) memoryBudget() (bytes int64) {
	n.fsm.read(func(st *admission.State) { bytes = st.MemoryBudget() })
	return bytes
}

func TestASingleNodeHasABudgetOnceItReachesTheFloor(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir(), HoldLevel: true, maxLevel: floor - 1, minLevel: floor - 1}, clock.System())
	n.cfg.minLevel, n.cfg.maxLevel, n.cfg.MemoryLimit = 0, 0, 3<<30
	n.restart()
	if got := n.memoryBudget(); got != 1512<<20 {
		t.Errorf("after the upgrade the budget is %d MiB", got>>20)
	}
	n.cfg.MemoryLimit = 6 << 30
	n.restart()
	if got := n.memoryBudget(); got != 3048<<20 {
		t.Errorf("after a restart with more memory the budget is %d MiB", got>>20)
	}
}

func TestTheBudgetFollowsTheSmallestMember(t *testing.T) {
	t.Parallel()
	const small, medium, large = 1 << 30, 2 << 30, 3 << 30
	c := newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.MemoryLimit = large
		n.begin()
	}
	if got := c.leader().memoryBudget(); got != budgetFor(large) {
		t.Errorf("a new cluster has a budget of %d", got)
	}
	await := func(limit int64) {
		t.Helper()
		c.eventually("the budget follows", func() bool { return c.leader().memoryBudget() == budgetFor(limit) })
	}
	odd := c.follower()
	for _, limit := range []int64{small, medium} {
		odd.kill()
		odd.cfg.MemoryLimit = limit
		odd.comeBack()
		await(limit)
	}

	odd.kill()
	leader := c.leader()
	if op, changed := leader.nextMemoryBudget(leader.cluster.ask(t.Context(), leader.cluster.members())); changed {
		t.Errorf("while the smallest member is down, the budget becomes %d", op.Bytes)
	}
	if err := leader.Remove(t.Context(), odd.NodeID()); err != nil {
		t.Fatal(err)
	}
	await(large)
}
