package raftstore

import (
	"time"

	"github.com/hashicorp/raft"
)

// probeProgress holds off a stall for as long as this node applies entries or has none to wait
// for. It takes the locks that a commit needs, so a deadlock silences it too. It writes nothing.
func (s *Store) probeProgress() {
	var last uint64
	s.eachStallTick(func() {
		if index := s.fsm.index(); index != last || !s.awaitsCommit() {
			last = index
			s.stall.waitedTicks.Store(0)
		}
	})
}

// awaitsCommit reports whether this node should soon have applied another entry.
func (s *Store) awaitsCommit() bool {
	if s.fsm.applying.Load() {
		return true
	}
	if t := s.term.Load(); t != nil {
		return t.inFlight() || !t.proposerResponds()
	}
	return s.raft.State() == raft.Leader && !s.stall.dataLost.Load() // it has yet to open its term
}

func (t *term) inFlight() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.flight != nil
}

// proposerResponds reports whether the proposer takes up its wake-up call. The queue's length would
// not show that: a flood of refusals keeps it full without any commit.
func (t *term) proposerResponds() bool {
	if len(t.wake) == 0 {
		return true
	}
	select {
	case t.wake <- struct{}{}:
		return true
	case <-time.After(t.s.stallTick()):
		return false
	}
}
