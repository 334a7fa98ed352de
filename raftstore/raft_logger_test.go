package raftstore

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/admitd/admit/admission"
)

// snapshotLog fails a test at an error about snapshots or log entries.
type snapshotLog struct{ t *testing.T }

func (l snapshotLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`ERROR msg="failed to take`)) || bytes.Contains(line, []byte(`ERROR msg="failed to get`)) {
		l.t.Errorf("a healthy node logged %s", line)
	}
	return len(line), nil
}

func TestNewMembersCatchUpWithoutErrors(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 0)
	start := func(n *node) {
		var err error
		if n.Store, err = Open(n.cfg, slog.New(slog.NewTextHandler(snapshotLog{t}, nil)), newRegistry(), n.clk); err != nil {
			t.Fatal(err)
		}
	}
	leader, fromLog, fromSnapshot := c.nodes[0], c.nodes[1], c.nodes[2]
	leader.cfg.Cluster.Expect, leader.cfg.Cluster.Join = 1, nil
	start(leader)
	leader.waitReady()
	leader.applyPolicy(testPolicy())
	for range 300 {
		leader.do(admission.Pause{Pool: "mail", Kind: admission.TargetTenant, Name: "acme"})
	}
	fromLog.cfg.SnapshotEntries = 1
	for _, n := range []*node{fromLog, fromSnapshot} {
		start(n)
		c.eventually("the node is added", func() bool { return leader.Join(t.Context(), n.cfg.Cluster.Advertise) == nil })
		c.eventually("the new member has a snapshot", func() bool { return n.snapshots.Oldest() > 0 })
		compact := leader.raft.ReloadableConfig()
		compact.TrailingLogs = 1
		if err := leader.raft.ReloadConfig(compact); err != nil {
			t.Fatal(err)
		}
		c.eventually("the leader compacts its log", func() bool { return leader.raft.Snapshot().Error() == nil })
	}
}
