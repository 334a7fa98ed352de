package disk

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/internal/clock"
)

// durable is where raft keeps its log and its vote.
type durable interface {
	raft.LogStore
	raft.StableStore
}

// failStop is a log and stable store that ends at its first failed or stalled
// write and says so. It does not go on after one: a failed fsync may have
// dropped the very pages that the next one then reports as safe, and raft
// itself takes a failed write for a reason to hold another election.
type failStop struct {
	durable
	clk   clock.Clock
	limit time.Duration
	Hooks

	// writes numbers the writes; pending is the number of the one in progress, or 0.
	writes, pending atomic.Uint64

	mu     sync.Mutex
	failed error
}

// Hooks connect a FailStop to its owner. All are required.
type Hooks struct {
	// Fatal is told the first failure, maybe while the write still hangs.
	Fatal func(error)
	// Wrote is told how long each append took.
	Wrote func(time.Duration)
	// Appended is told where the log ends on the disk, and the entries that were added
	// to it: none where it was cut. Its error counts as the write's.
	Appended func(index uint64, added []*raft.Log) error
	// Oldest returns the index of the oldest snapshot kept, or 0.
	Oldest func() uint64
}

// NewFailStop wraps store. A write that takes longer than limit counts as failed.
func NewFailStop(store durable, clk clock.Clock, limit time.Duration, hooks Hooks) *failStop {
	return &failStop{durable: store, clk: clk, limit: limit, Hooks: hooks}
}

// ErrStalled is what a write is failed with that takes too long.
var ErrStalled = errors.New("the disk did not respond")

func (s *failStop) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *failStop) StoreLogs(logs []*raft.Log) error {
	defer s.track()()
	start := s.clk.Now()
	err := s.write("append to the log", func() error {
		if err := s.durable.StoreLogs(logs); err != nil {
			return err
		}
		return s.Appended(logs[len(logs)-1].Index, logs)
	})
	s.Wrote(s.clk.Now().Since(start))
	return err
}

// DeleteRange deletes what raft asks to, but where it compacts the log it keeps
// what follows the oldest snapshot: if the newest one proves unreadable, the
// node can start from that.
func (s *failStop) DeleteRange(first, last uint64) error {
	end, err := s.durable.LastIndex()
	if err != nil {
		return fmt.Errorf("read the end of the log: %w", err)
	}
	if end == 0 {
		return nil // raft also compacts a log that an install has emptied
	}
	start, err := s.durable.FirstIndex()
	if err != nil {
		return fmt.Errorf("read the start of the log: %w", err)
	}
	var newEnd uint64
	if first > start {
		newEnd = first - 1
	}
	// Compaction always leaves a tail; a conflict or an install deletes up to the end.
	compaction := last < end
	if compaction {
		last = min(last, s.Oldest())
	}
	return s.write("truncate the log", func() error {
		if !compaction {
			if err := s.Appended(newEnd, nil); err != nil {
				return err
			}
		}
		return s.durable.DeleteRange(first, last)
	})
}

func (s *failStop) Set(key, value []byte) error {
	defer s.track()()
	return s.write("store a vote", func() error { return s.durable.Set(key, value) })
}

func (s *failStop) SetUint64(key []byte, value uint64) error {
	defer s.track()()
	return s.write("store a term", func() error { return s.durable.SetUint64(key, value) })
}

// PendingWrite identifies the append, vote or term being written, or returns 0. These
// never overlap. Compaction runs concurrently and matters only if it blocks one of them.
func (s *failStop) PendingWrite() uint64 { return s.pending.Load() }

func (s *failStop) track() (done func()) {
	s.pending.Store(s.writes.Add(1))
	return func() { s.pending.Store(0) }
}

// IsMonotonic tells raft that the log has no gaps.
func (s *failStop) IsMonotonic() bool {
	m, ok := s.durable.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

func (s *failStop) write(what string, do func() error) error {
	if err := s.failure(); err != nil {
		return err
	}
	over := s.watch(what)
	err := do()
	over()
	if err != nil {
		s.fail(fmt.Errorf("%s: %w", what, err))
	}
	// A write that came through after all is late, and the store has ended.
	return s.failure()
}

// watchSteps are the steps in which a write's time is counted.
const watchSteps = 10

// watch fails the store unless over is called in time. A pause of the process or its machine
// counts as at most one step, because the write may have completed during the pause.
func (s *failStop) watch(what string) (over func()) {
	var (
		mu    sync.Mutex
		timer *time.Timer
		steps int
		ended bool
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(s.limit/watchSteps, func() {
		mu.Lock()
		defer mu.Unlock()
		if steps++; ended {
			return
		}
		if steps < watchSteps {
			timer.Reset(s.limit / watchSteps)
			return
		}
		s.fail(fmt.Errorf("%s: %w within %v", what, ErrStalled, s.limit))
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		ended = true
		timer.Stop()
	}
}

func (s *failStop) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

func (s *failStop) fail(err error) {
	s.mu.Lock()
	first := s.failed == nil
	if first {
		s.failed = err
	}
	s.mu.Unlock()
	if first {
		s.Fatal(err)
	}
}
