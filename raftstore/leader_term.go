package raftstore

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/format"
)

// term is the leader's in-memory state for one period of leadership. Only a term timestamps and
// proposes log entries.
type term struct {
	s *Store
	// number is the Raft term.
	number uint64
	// t0 is the cluster time at the local clock reading start.
	t0    admission.Instant
	start clock.Reading
	// freezes is the number of process freezes (see leader_freeze.go) before the term opened. After another
	// freeze, the term proposes nothing more.
	freezes int

	// checked is when a digest was last added to a log entry. Only the proposer uses it.
	checked admission.Instant

	queue   queue
	polls   *polls
	waits   *waits
	reports *reports
	// wake signals the proposer that operations were queued. The proposer does not receive from it while a log entry is
	// in flight.
	wake chan struct{}
	// tickWanted asks the proposer for a log entry, even one without operations.
	tickWanted atomic.Bool
	// returned delivers each proposal back to the proposer once it has been applied or has failed.
	returned chan *proposal

	mu sync.Mutex
	// flight is the entry proposed and not yet applied, if there is one.
	flight *proposal
	// lastID is the ID of the last proposal.
	lastID uint64
	// unsettled is set if a log entry whose proposal failed may still be applied after the term
	// ends. Only the proposer uses it.
	unsettled bool

	// lastRefused caches a Shedding for showRefused to reuse.
	lastRefused atomic.Pointer[lastRefused]
	// scarceUntil is the admission.Instant until which queued operations are rechecked just before they are
	// logged, because requests were recently refused. See winnow.
	scarceUntil atomic.Int64
	// transferBegan is when the latest leadership transfer of this term began, or nil. See mayHaveSuccessor.
	transferBegan atomic.Pointer[time.Time]
	// aside holds the Acquires that were kept out of the log entry in flight because they would probably be shed;
	// see setAside. Only the proposer uses it.
	aside []*item
}

// openTerm prepares a newly elected leader to serve. It waits until all committed log entries
// are applied, and then logs a TermStart, which advances cluster time by the gap without a
// leader.
func openTerm(s *Store) (*term, error) {
	number := s.raft.CurrentTerm()
	if err := s.await(s.raft.Barrier(0).Error); err != nil {
		return nil, fmt.Errorf("apply committed entries: %w", err)
	}
	t := &term{
		s:        s,
		number:   number,
		freezes:  s.countFreezes(),
		wake:     make(chan struct{}, 1),
		returned: make(chan *proposal, 1),
		lastID:   randomID(),
	}
	t.polls, t.waits, t.reports = newPolls(t), newWaits(t), newReports()
	level, err := s.openingLevel()
	if err != nil {
		return nil, fmt.Errorf("open a term: %w", err)
	}
	gap := s.gap(s.openingClocks())
	t.start = s.clk.Now()
	if err := t.propose(gap, level); err != nil {
		return nil, fmt.Errorf("open a term: %w", err)
	}
	if s.raft.CurrentTerm() != number {
		return nil, fmt.Errorf("open a term: %w", raft.ErrLeadershipLost)
	}
	s.fsm.read(func(st *admission.State) { t.t0, _ = st.Now() })
	return t, nil
}

// propose proposes the TermStart that opens the term, and waits until it is applied. gap is the
// time without a leader. The same log entry raises the feature level, if it is below level, and sets the memory budget.
func (t *term) propose(gap time.Duration, level admission.FeatureLevel) error {
	opening := []admission.Op{admission.TermStart{Gap: gap}}
	if level > t.s.featureLevel() {
		opening = append(opening, upgradeTo(level))
	}
	if budget, changed := t.s.openingBudget(); changed {
		opening = append(opening, budget)
	}
	var ops [][]byte
	for _, op := range opening {
		encoded, err := format.AppendOp(nil, op)
		if err != nil {
			return err
		}
		ops = append(ops, encoded)
	}
	t.lastID++
	at := format.Stamp{Proposal: t.lastID, W: t.s.wallAt(t.start)}
	at.Boundaries = t.boundaries(at.W, nil)
	t.s.fsm.read(func(st *admission.State) { at.T, _ = st.Now() })
	t.s.warnOfJump(at.T.Add(gap), at.W)
	data, err := format.EncodeCommand(at, ops, len(ops[0]))
	if err != nil {
		return err
	}
	future := t.s.raft.Apply(data, 0)
	return t.s.await(func() error { return outcome(future) })
}

// await runs wait, which blocks on Raft, and returns its error. It returns early if the store
// fails.
func (s *Store) await(wait func() error) error {
	done := make(chan error, 1)
	s.waiters.Go(func() { done <- wait() })
	select {
	case err := <-done:
		return err
	case <-s.failed:
		return s.Err()
	}
}

// outcome waits for an entry and returns raft's error or the fsm's.
func outcome(f raft.ApplyFuture) error {
	if err := f.Error(); err != nil {
		return err
	}
	if err, failed := f.Response().(error); failed {
		return err
	}
	return nil
}

func wall(r clock.Reading) admission.Wall { return admission.Wall(r.Wall.UnixNano()) }

// now returns the current cluster time, which advances with the monotonic clock, and the current
// wall time.
func (t *term) now() (admission.Instant, admission.Wall) { return t.at(t.s.clk.Now()) }

func (t *term) at(r clock.Reading) (admission.Instant, admission.Wall) {
	return t.t0.Add(r.Since(t.start)), t.s.wallAt(r)
}

// submit queues a call for the proposer.
func (t *term) submit(c *call) error {
	if err := t.s.checkLogRoom(c); err != nil {
		return t.s.countRefusal(err)
	}
	if err := t.queue.push(c); err != nil {
		return t.s.countRefusal(err)
	}
	notify(t.wake)
	return nil
}

// notify signals a channel of capacity 1 without blocking.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
