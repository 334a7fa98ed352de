package raftstore

import (
	"bytes"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// snapshotLog fails a test at an error about snapshots or log entries.
type snapshotLog struct{ t *testing.T }

func (l snapshotLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`ERROR msg="failed to take`)) || bytes.Contains(line, []byte(`ERROR msg="failed to get`)) {
		l.t.Errorf("a healthy node logged %s", line)
	}
	return l.t.Output().Write(line)
}

// catchUp starts two nodes, runs prepare, adds the second to the first and waits until it has a snapshot.
func (c *testCluster) catchUp(prepare func(leader, added *node)) {
	leader, added := c.nodes[0], c.nodes[1]
	leader.cfg.Cluster.Expect = 1
	log := slog.New(slog.NewTextHandler(snapshotLog{c.t}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	for _, n := range c.nodes {
		n.cfg.Cluster.Join = nil
		var err error
		if n.Store, err = Open(n.cfg, log, newRegistry(), n.clk); err != nil {
			c.t.Fatal(err)
		}
	}
	leader.waitReady()
	prepare(leader, added)
	c.eventually("the node is added", func() bool { return leader.Join(c.t.Context(), added.cfg.Cluster.Advertise) == nil })
	c.eventually("the new member has a snapshot", func() bool { return added.snapshots.Oldest() > 0 })
}

func TestNewMemberPostponesItsSnapshot(t *testing.T) {
	t.Parallel()
	newTestCluster(t, 2, 0).catchUp(func(leader, added *node) {
		leader.applyPolicy(testPolicy())
		for range 500 {
			leader.do(admission.Pause{Pool: "mail", Kind: admission.TargetTenant, Name: "acme"})
		}
		// It asks for one snapshot, when it has the whole log but has applied only the start.
		before := leader.raft.LastIndex()
		ask := sync.OnceFunc(func() {
			for r := added.running(); !added.isClosing() && (r == nil || r.CommitIndex() <= before); r = added.running() {
				time.Sleep(time.Millisecond)
			}
			notify(added.grown)
			time.Sleep(50 * time.Millisecond) // the slow apply is the scenario
		})
		added.fsm.grown = func(uint64, int64) { ask() }
	})
}

func TestNewMemberOfARestoredClusterCausesNoError(t *testing.T) {
	t.Parallel()
	source := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	source.applyPolicy(testPolicy())
	c := newTestCluster(t, 2, 0)
	if _, err := Restore(t.Context(), SeedConfig{Dir: c.nodes[0].cfg.Dir, Now: time.Now()}, tempFile(t, source.backup())); err != nil {
		t.Fatal(err)
	}
	c.catchUp(func(_, _ *node) {})
}
