package raftstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/saturation"
)

// View calls fn with the applied state, under the read lock. On the leader, fn gets the current
// time; on other nodes, the time of the last log entry. fn must not block or retain the state.
// Like Image and PoolView, it shows an empty state until the node is Readable.
func (s *Store) View(fn func(st *admission.State, at admission.Instant, w admission.Wall)) {
	s.ViewAt(ReadPoint{}, fn)
}

// ViewAt is like View, for a ReadPoint that this node has reached. On a follower, fn gets p's
// time, or the last log entry's if that is later.
func (s *Store) ViewAt(p ReadPoint, fn func(st *admission.State, at admission.Instant, w admission.Wall)) {
	t := s.term.Load()
	s.fsm.read(func(st *admission.State) {
		at, w := s.present(st, t, p)
		fn(s.served(st), at, w)
	})
}

// present returns the time for a read: the current time on the leader, and elsewhere the later of
// p's time and the last entry's.
func (s *Store) present(st *admission.State, t *term, p ReadPoint) (admission.Instant, admission.Wall) {
	if t != nil {
		return t.now()
	}
	if at, w := st.Now(); p.T < at {
		return at, w
	}
	return p.T, p.W
}

// Image returns an immutable point-in-time view of the applied state, for long reads.
func (s *Store) Image() *admission.Image {
	s.fsm.mu.Lock() // State.Snapshot needs the write lock
	defer s.fsm.mu.Unlock()
	return s.served(s.fsm.st).Snapshot()
}

// Ready reports whether this node can serve requests. A leader is ready once it has opened its term and applied
// all earlier log entries. A follower is ready once it knows the leader and has caught up. A node that is stalled (see
// Stalled) or not Readable is not ready.
func (s *Store) Ready() bool {
	if s.stall.stuck.Load() || s.featureLevel() < s.cfg.minLevel {
		return false
	}
	if s.term.Load() != nil {
		return true
	}
	return s.cluster != nil && s.cluster.caughtUp.Load() && s.Err() == nil && !s.stall.active() && s.Leader().NodeID != ""
}

// ReadyChanged returns a channel that is closed when Ready or Leader next changes. Get the
// channel before calling them, so as not to miss a change.
func (s *Store) ReadyChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// leading returns the current term, or an error if this node is not the leader or its leader
// lease has expired.
func (s *Store) leading() (*term, error) {
	t := s.term.Load()
	switch {
	case t == nil:
		return nil, s.unavailable()
	case s.cluster != nil && !s.cluster.leaseHolds(time.Now()):
		return nil, fmt.Errorf("%w: this node has lost contact with a majority of voters", ErrNoQuorum)
	}
	return t, nil
}

// unavailable returns the error that explains why this node cannot serve as the leader.
func (s *Store) unavailable() error {
	if s.isClosing() {
		return ErrShuttingDown
	}
	if err := s.Err(); err != nil {
		return errors.Join(ErrNoQuorum, err)
	}
	if l := s.Leader(); l.NodeID != "" && l.NodeID != s.nodeID {
		return &NotLeaderError{LeaderAddr: l.GRPCAddr, LeaderID: l.NodeID}
	}
	if s.stall.active() {
		return fmt.Errorf("%w: %w", ErrNoQuorum, errStalled)
	}
	return ErrNoQuorum
}

// countRefusal counts err if it says that a queue is full, and returns it.
func (s *Store) countRefusal(err error) error {
	if full := (*OverloadedError)(nil); errors.As(err, &full) {
		s.metrics.refused.WithLabelValues(full.Queue).Inc()
		if full.Queue == pollsQueue {
			s.limits.Reached(saturation.Polls)
		} else {
			s.limits.Reached(saturation.WriteQueue)
		}
	}
	return err
}

// PoolView returns an immutable view of a pool's waiting work and the limits that hold it back, now or at a point
// that this node has reached. It is cheap to create however much work waits, and safe for long reads.
func (s *Store) PoolView(point ReadPoint, pool string) (*admission.View, error) {
	t := s.term.Load()
	s.fsm.mu.Lock() // State.View needs the write lock, like State.Snapshot
	defer s.fsm.mu.Unlock()
	at, w := s.present(s.fsm.st, t, point)
	p, err := s.served(s.fsm.st).View(at, w, pool)
	if err != nil {
		return nil, err
	}
	return p, nil
}
