package raftstore

import (
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/disk"
)

func TestSingleNodeGrowsIntoThree(t *testing.T) {
	t.Parallel()
	single, token := closedNode(t)
	c := newTestCluster(t, 3, 3)
	first := c.nodes[0]
	first.cfg.Dir = single.Dir
	for _, n := range c.nodes {
		n.begin()
	}
	c.eventually("there are three voters", func() bool { return len(first.voters()) == 3 })
	c.leader().schedule(0, "committed-by-three")
	c.agree()
	first.kill()
	if got := c.leader().release(token); got != admission.LeaseReleased {
		t.Errorf("release of the single node's permit: %v", got)
	}
}

func TestInterruptedConversionStartsInEitherMode(t *testing.T) {
	t.Parallel()
	for _, clustered := range []bool{false, true} {
		single, token := closedNode(t)
		unnamed, err := disk.ReadIdentity(single.Dir)
		if err != nil {
			t.Fatal(err)
		}
		n := newTestCluster(t, 1, 0).nodes[0]
		n.cfg.Dir = single.Dir
		old, err := openSurvivor(single.Dir)
		if err != nil {
			t.Fatal(err)
		}
		// The identity is written elsewhere, as if the node had crashed before that step.
		ident, _, _ := disk.ReadIdent(t.TempDir())
		ident.Stage(unnamed)
		s := &Store{cfg: n.cfg, log: testLogger(t), ident: ident, wal: old.log, end: old.end, snapshots: old.snapshots}
		if err := s.adoptName(); err != nil {
			t.Fatal(err)
		}
		old.close()

		if clustered {
			n.open()
		} else {
			n = startNode(t, single, clock.System())
		}
		if got := n.release(token); got != admission.LeaseReleased {
			t.Errorf("clustered %t: release: %v", clustered, got)
		}
	}
}
