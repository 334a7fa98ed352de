package raftstore

import (
	"time"

	"github.com/hashicorp/raft"
)

// probeProgress resets stall.waitedTicks whenever this node has applied a log entry or has none to wait for. It
// takes the same locks as a commit, so a deadlock blocks it too and is detected as a stall. It writes nothing to
// the log.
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
	return s.raft.State() == raft.Leader && !s.stall.dataLost.Load() // elected, but the term is not open yet
}

func (t *term) inFlight() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.flight != nil
}

// proposerResponds reports whether t.wake is empty, or the proposer receives from it within Store.stallTick. The
// queue's length would not show whether it is running: a flood of refused requests keeps the queue full without
// any commit. Call it only while no log entry is in flight, because the proposer then ignores t.wake.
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
