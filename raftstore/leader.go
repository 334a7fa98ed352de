package raftstore

import (
	"context"
	"sync"

	"github.com/admitd/admit/admission"
)

// lead handles raft's leadership notifications until the store closes. It opens a term when this
// node is elected, and ends it when leadership is lost.
func (s *Store) lead(leading <-chan bool) {
	end := func() {}
	defer func() { end() }()
	failed, leads := s.failed, false
	for {
		select {
		case <-s.closing:
			return
		case <-failed:
			failed = nil
			end()
			end = func() {}
		case <-s.stall.changed:
			// Do not wait for Raft to step down, as it may be blocked. If this node still leads after a short
			// stall or a process freeze (see leader_freeze.go), open a new term.
			end()
			end = func() {}
			if leads && !s.stall.active() {
				end = s.begin()
			}
		case req := <-s.advances:
			var err error
			end, err = s.advance(req.by, end)
			req.done <- err
		case leads = <-leading:
			if !leads {
				s.noteLost()
			}
			// Two true values in a row mean that leadership was lost unnoticed and then regained.
			end()
			end = func() {}
			if leads {
				end = s.begin()
			}
		}
	}
}

// begin opens a term and starts its goroutines. It returns the function that ends the term, which
// does nothing if the term could not be opened.
func (s *Store) begin() (end func()) {
	t, err := s.openTermSoon()
	if err != nil {
		// Either Raft has lost leadership again and will report that next, or the store is stopping.
		s.log.Info("failed to open a term", "error", err)
		return func() {}
	}
	quit := make(chan struct{})
	var running sync.WaitGroup
	s.ending.Store(t)
	running.Go(func() { t.run(quit) })
	running.Go(func() { t.polls.watch(quit) })
	running.Go(func() { t.waits.watch(quit) })
	tending, leaveMembers := context.WithCancel(context.Background())
	if s.cluster != nil {
		running.Go(func() { s.cluster.promote(tending) })
	}
	running.Go(func() { t.raiseWhenSupported(tending) })
	s.setTerm(t)
	s.log.Info("became the leader", "node_id", s.nodeID, "term", s.raft.CurrentTerm())
	return func() {
		s.setTerm(nil)
		close(quit)
		leaveMembers()
		running.Wait()
		s.ending.Store(nil)
		s.log.Info("lost leadership", "node_id", s.nodeID)
	}
}

// setTerm publishes t as the current term, which makes the node ready as the leader. A nil t clears it. It does
// nothing once the store has failed.
func (s *Store) setTerm(t *term) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fatal == nil {
		s.setTermLocked(t)
	}
}

func (s *Store) setTermLocked(t *term) {
	s.term.Store(t)
	s.metrics.leader.Set(0)
	if t != nil && !s.stall.stuck.Load() {
		s.metrics.leader.Set(1)
	}
	s.noteChangeLocked()
}

// noteChange notifies waiters that Ready or Leader may have changed; see ReadyChanged.
func (s *Store) noteChange() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteChangeLocked()
}

func (s *Store) noteChangeLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// applied is called by the fsm after each entry.
func (s *Store) applied(e admission.Entry, id uint64, results []admission.Result) {
	if t := s.ending.Load(); t != nil {
		t.applied(e, id, results)
	}
}

// applied responds to the callers of a log entry that this term proposed, and to the queued
// Acquires that the entry granted or shed. It then signals polls.watch to recheck the waiting NextDue calls.
func (t *term) applied(e admission.Entry, id uint64, results []admission.Result) {
	p := t.take(id)
	if p != nil {
		took := t.s.clk.Now().Since(p.sealed)
		t.s.metrics.commitSeconds.Observe(took.Seconds())
		t.queue.took(took)
		p.endSpans(e.Index, nil)
	}
	t.s.fsm.read(func(st *admission.State) {
		at, _ := st.Now()
		reports := st.Reporter(at, e.W)
		if p != nil {
			t.s.observeCommit(st)
			t.answer(st, &reports, p, e, results)
		}
		t.endWaits(st, &reports, e)
	})
	notify(t.polls.look)
}
