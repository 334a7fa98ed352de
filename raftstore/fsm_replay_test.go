package raftstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/format"
)

// decideOffLog changes the state behind the log's back, so that later results differ
// from those of a replay, as they would after a change to the rules.
func (n *node) decideOffLog() {
	n.fsm.mu.Lock()
	defer n.fsm.mu.Unlock()
	at, w := n.fsm.st.Now()
	n.fsm.st.Apply(admission.Entry{Index: n.fsm.st.Index(), T: at, W: w, Ops: []admission.Op{
		&admission.Acquire{Pool: "mail", Tenant: "other", Cost: 1},
	}})
}

// wantReplayFailure starts the node twice: the first failure must not clear the evidence.
func (n *node) wantReplayFailure() {
	n.t.Helper()
	for range 2 {
		n.Close()
		s, err := Open(n.cfg, testLogger(n.t), newRegistry(), n.clk)
		if err != nil {
			n.t.Fatal(err)
		}
		n.Store = s
		select {
		case <-s.Failed():
		case <-time.After(time.Minute):
		}
		if !errors.Is(s.Err(), errReplay) || s.Ready() {
			n.t.Fatalf("ready %t, error %v, want a replay failure", s.Ready(), s.Err())
		}
	}
}

func TestDifferentReplayStopsASingleNode(t *testing.T) {
	t.Parallel()
	for _, snapshot := range []bool{false, true} {
		n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
		n.applyPolicy(testPolicy())
		if snapshot {
			if err := n.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
		n.decideOffLog()
		n.mustAcquire("acme")
		n.wantReplayFailure()
	}
}

func TestReplayWithoutARecordUsesLoggedDigests(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	n.applyPolicy(testPolicy())
	data, err := format.EncodeCommand(format.Stamp{Check: format.Check{Index: n.index(), Digest: 1}}, nil, 0)
	if err := errors.Join(err, outcome(n.raft.Apply(data, 0))); err != nil {
		t.Fatal(err)
	}
	n.restart() // its own record outweighs a leader that diverged
	if err := os.Remove(filepath.Join(n.cfg.Dir, digestFile)); err != nil {
		t.Fatal(err)
	}
	n.wantReplayFailure()
}

func TestTornDigestFileIsIgnored(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	n.applyPolicy(testPolicy())
	token := n.mustAcquire("acme")
	if _, err := n.fsm.replay.file.WriteAt([]byte("torn"), 16); err != nil {
		t.Fatal(err)
	}
	n.restart()
	if got := n.release(token); got != admission.LeaseReleased {
		t.Errorf("release: %v", got)
	}
}
