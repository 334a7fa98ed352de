package raftstore

import (
	"errors"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/dev/mark"
)

const testStuckTicks = 20

func TestALeaderThatCannotCommitStepsDown(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(*node) (resume func()){
		"state machine": func(n *node) func() {
			// The state machine stops at the end of a batch. If it has yet to finish the policy's, this call fails.
			n.fsm.steps.mu.Lock()
			_, _ = n.Do(n.t.Context(), Request{Op: acquireOp("acme")})
			return n.fsm.steps.mu.Unlock
		},
		"state lock": func(n *node) func() {
			n.fsm.mu.Lock()
			return n.fsm.mu.Unlock
		},
		// As a logger that blocks would, this stops raft's main loop but not its heartbeats.
		"raft": func(n *node) func() {
			blocked, resume := make(chan struct{}), make(chan struct{})
			block := sync.OnceFunc(func() { close(blocked); <-resume })
			n.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
				if _, ok := o.Data.(raft.PeerObservation); ok {
					block()
				}
				return false
			}))
			n.raft.AddNonvoter("absent", "127.0.0.1:0", 0, 0)
			<-blocked
			return func() { close(resume) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newTestCluster(t, 3, 3)
			for _, n := range c.nodes {
				n.cfg.stuckTicks = testStuckTicks
				n.begin()
			}
			old := c.leader()
			old.applyPolicy(testPolicy())
			resume := sync.OnceFunc(block(old))
			defer resume()
			waiting := old.ask(t.Context(), waitOp("waits", "", 0))
			c.eventually("another node leads, and the old one is not ready", func() bool {
				return !old.Ready() && !old.leads() && slices.ContainsFunc(c.nodes, (*node).leads)
			})
			c.eventually("the cluster decides again", func() bool {
				_, err := c.leader().Do(t.Context(), Request{Op: acquireOp("globex")})
				return err == nil
			})
			resume()
			told(t, waiting)
			old.waitReady()
			c.agree()
		})
	}
}

func TestCallsDoNotWakeTheProposerWhileAnEntryIsInFlight(t *testing.T) {
	t.Parallel()
	n, _ := startMail(t, Config{})
	term := n.term.Load()
	n.fsm.mu.RLock() // keeps the next entry from being applied
	resume := sync.OnceFunc(n.fsm.mu.RUnlock)
	defer resume()
	first := n.ask(t.Context(), waitOp("first", "", 0))
	(&testCluster{t: t}).eventually("an entry is in flight", term.inFlight)
	queued, err := newCall(t.Context(), []Request{{Op: acquireOp("second")}}, make([]Answer, 1))
	if err := errors.Join(err, term.submit(queued)); err != nil {
		t.Fatal(err)
	}
	if term.proposerResponds() {
		t.Error("the call woke the proposer")
	}
	resume()
	if answers, err := queued.wait(); err != nil || !granted(answers[0]) || !granted(told(t, first).answer) {
		t.Errorf("got %+v, %v; want both calls granted without another wake", answers, err)
	}
}

func TestASingleNodeThatCannotCommitIsNotReady(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir(), stuckTicks: testStuckTicks}, clock.System())
	term := n.term.Load()
	term.queue.mu.Lock() // blocks the proposer with no entry in flight
	resume := sync.OnceFunc(term.queue.mu.Unlock)
	defer resume()
	(&testCluster{t: t}).eventually("it is not ready", func() bool {
		notify(term.wake)
		return !n.Ready()
	})
	resume()
	n.waitReady()
	if n.term.Load() != term {
		t.Error("it ended its term, and so the waits of its callers")
	}
}

func TestAnIdleOrBusyLeaderIsNotStalled(t *testing.T) {
	mark.Slow(t, "waits for a cluster's timers")
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir(), stuckTicks: testStuckTicks}, clock.System())
	changed, long := n.ReadyChanged(), (testStuckTicks+5)*n.stallTick()
	time.Sleep(long)
	var callers sync.WaitGroup
	until := time.Now().Add(long)
	for range 3 { // an entry is always in flight, behind a slow reader
		callers.Go(func() {
			for time.Now().Before(until) {
				n.applyPolicy(testPolicy())
			}
		})
	}
	for time.Now().Before(until) {
		n.fsm.read(func(*admission.State) { time.Sleep(n.stallTick()) })
	}
	callers.Wait()
	select {
	case <-changed:
		t.Error("its readiness changed")
	default:
	}
}

func TestAMemberWithoutItsDataDirectoryFails(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 3).follower()
	n.waitReady()
	if err := os.RemoveAll(n.cfg.Dir); err != nil {
		t.Fatal(err)
	}
	if n.waitFailed(); !errors.Is(n.Err(), errDataLost) {
		t.Errorf("it ended for %v", n.Err())
	}
}

func TestASingleNodeWithoutItsDataDirectoryIsStillCurrent(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	if err := os.RemoveAll(n.cfg.Dir); err != nil {
		t.Fatal(err)
	}
	(&testCluster{t: t}).eventually("it is not ready", func() bool { return !n.Ready() })
	if age := n.Age(); age != 0 {
		t.Errorf("a backup would be reported as %v old", age)
	}
}
