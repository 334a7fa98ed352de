package raftstore

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// transfers watches for a transfer of the lead that never ends. Raft takes nothing
// into the log while one is under way, and one can hang and outlive its term
// (hashicorp/raft#696); the node then leads, once elected again, and does nothing.
type transfers struct {
	// since is when entries began to be refused for a transfer; zero if they are not.
	since time.Time
}

var errTransfer = errors.New("leadership transfer timed out")

// stuck records a proposal's outcome and reports whether a transfer has hung. A transfer may take
// one election timeout, plus the transport timeout for its last request.
func (t *transfers) stuck(err error, electionTimeout time.Duration) bool {
	switch {
	case !errors.Is(err, raft.ErrLeadershipTransferInProgress):
		t.since = time.Time{}
	case t.since.IsZero():
		t.since = time.Now()
	}
	return !t.since.IsZero() && time.Since(t.since) > (1+transportTimeouts)*electionTimeout
}

// openTermSoon opens a term, if need be after an earlier transfer has ended.
func (s *Store) openTermSoon() (*term, error) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-s.closing:
			return nil, ErrShuttingDown
		}
		t, err := openTerm(s)
		if s.transfers.stuck(err, s.cfg.electionTimeout()) {
			s.fail(errTransfer)
			return nil, errTransfer
		}
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return t, err
		}
		timer.Reset(s.cfg.electionTimeout() / 10)
	}
}

// HandOver transfers leadership, if this node has it and there is another voter, so that the
// others need not detect its absence. Close does this too; call it earlier if other shutdown work
// comes first. It gives up after two election timeouts, the time the others need to elect a leader
// anyway.
func (s *Store) HandOver(ctx context.Context) {
	if s.cluster == nil || s.Err() != nil || s.term.Load() == nil || len(s.voters()) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.electionTimeout())
	defer cancel()
	if err := s.Transfer(ctx, ""); err != nil {
		s.log.Warn("failed to transfer leadership", "error", err)
		return
	}
	s.log.Info("transferred leadership")
}
