package raftstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/raftstore/internal/disk"
)

// Store is one durable admit node, either single-node or a member of a cluster. It is safe for
// concurrent use.
type Store struct {
	cfg     Config
	log     *slog.Logger
	clk     clock.Clock
	metrics *metrics
	limits  *saturation.Monitor
	nodeID  string
	ident   *disk.Ident

	lock *os.File
	wal  *disk.WALLog
	// walDir is the directory that wal was opened in.
	walDir    os.FileInfo
	end       *disk.LogEnd
	disk      *disk.Overlap
	stall     *stall
	freezes   freezeDetector
	snapshots *disk.Snapshots
	// logs is set before Raft starts. tailEntries is the most entries that a compaction keeps for followers.
	logs        *disk.LogCache
	tailEntries atomic.Uint64
	// held is the log's last index at startup.
	held uint64
	// cluster is nil in single-node mode.
	cluster *membership
	// raft is nil until the node has bootstrapped or joined a cluster. Use running where it may not be
	// set yet.
	raft *raft.Raft
	fsm  *fsm

	// term is set while this node is the leader and its term is open. ending points to the same term, but stays
	// set until that term's last proposal has finished.
	term, ending atomic.Pointer[term]
	heard        heard
	// advanced is how many nanoseconds Advance has added to the wall time. advances passes its requests to lead.
	advanced atomic.Int64
	advances chan advanceRequest
	// observer is set by ObserveCommits.
	observer atomic.Pointer[func(*admission.State)]
	// transfers needs no lock: only the goroutine that proposes uses it, which is Store.lead while a term opens,
	// and then term.run.
	transfers transfers
	// changing is a semaphore held during a membership change, a leadership transfer or an upgrade.
	changing chan struct{}
	// savingBackup is held by saveRollbackBackup, which removes the temporary files of earlier attempts.
	savingBackup sync.Mutex
	confirms     confirms
	// grown signals snapshotLoop to take a snapshot.
	grown chan struct{}

	// closing is closed by Close, failed by the first fatal error.
	closing chan struct{}
	failed  chan struct{}
	// ended is closed by Close once Raft has shut down. Futures that are still pending then never complete.
	ended     chan struct{}
	closeOnce sync.Once
	closeErr  error
	loops     sync.WaitGroup
	// waiters tracks the goroutines that may block on Raft or the disk. Close does not wait for them
	// if the store has failed.
	waiters sync.WaitGroup

	mu      sync.Mutex
	changed chan struct{}
	fatal   error
	// down is the future of Raft's shutdown. It is kept because only the first call of Shutdown
	// returns one that can be waited on.
	down raft.Future
}

// Open opens the store in cfg.Dir, or creates one there. It returns once the last snapshot is
// restored. The store becomes Ready later, when the rest of the log is applied and there is a
// leader; a single node usually takes under a second. A new cluster member looks for its cluster in
// the background.
//
// Errors include ErrInUse, ErrCorrupt, ErrUnknownFormat, and file system errors.
func Open(cfg Config, log *slog.Logger, reg prometheus.Registerer, clk clock.Clock) (*Store, error) {
	s, err := openStore(cfg, log, reg, clk)
	if err != nil {
		return nil, err
	}
	if s.raft == nil {
		s.loops.Go(s.settle)
	} else {
		s.run(s.raft.LeaderCh())
	}
	return s, nil
}

// settle joins or bootstraps a cluster, and then starts Raft and the background goroutines.
func (s *Store) settle() {
	voters, err := s.cluster.seek()
	switch {
	case s.isClosing():
		return
	case err == nil:
		err = s.startRaft(voters)
	}
	if err != nil {
		s.fail(fmt.Errorf("find a cluster: %w", err))
		return
	}
	s.run(s.raft.LeaderCh())
}

// openStore is Open without the background goroutines, so the store does not open a term.
func openStore(cfg Config, log *slog.Logger, reg prometheus.Registerer, clk clock.Clock) (*Store, error) {
	if err := cfg.Cluster.validate(); err != nil {
		return nil, err
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, err
	}
	limits, err := saturation.Watch(log, reg, saturation.WriteQueue, saturation.Polls, saturation.PeerConnections)
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg.withDefaults(), log: log, clk: clk, metrics: m, limits: limits, stall: newStall(),
		grown: make(chan struct{}, 1), closing: make(chan struct{}), failed: make(chan struct{}), ended: make(chan struct{}),
		changed: make(chan struct{}), changing: make(chan struct{}, 1), advances: make(chan advanceRequest),
	}
	s.fsm = &fsm{clk: clk, metrics: m, st: admission.New(), alone: cfg.Cluster == nil, fatal: s.fail, applied: s.applied, checked: s.compare, grown: s.noteGrowth,
		upgraded: s.noteLevel, levelChanged: s.noteChange, restored: s.installed}
	s.fsm.publishLevel()
	s.fsm.backlog.minGrowth = s.cfg.minGrowth
	if s.lock, err = disk.LockDir(cfg.Dir); err != nil {
		return nil, err
	}
	err = s.loadAdvanced()
	if err != nil {
		return nil, errors.Join(err, s.closeFiles())
	}
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.closePort(), s.closeFiles())
	}
	return s, nil
}

// installed is called after a leader's snapshot has replaced the state.
func (s *Store) installed() {
	s.heard.note(s.clk.Now())
	s.log.Info("installed a snapshot from the leader")
}

// run starts the background goroutines, which run until Close. leads is Raft's channel of
// leadership changes.
func (s *Store) run(leads <-chan bool) {
	s.loops.Go(func() { s.lead(leads) })
	s.loops.Go(s.snapshotLoop)
	s.loops.Go(s.watchStalls)
	s.loops.Go(s.watchFreezes)
	// These are not in s.loops, because a failed store must close even if they hang.
	s.waiters.Go(s.probeProgress)
	s.waiters.Go(s.watchDataDir)
	if s.cluster != nil {
		s.loops.Go(s.cluster.follow)
		s.loops.Go(s.cluster.watchJoin)
		s.loops.Go(s.cluster.trackLag)
		s.loops.Go(s.cluster.watchLeader)
		s.loops.Go(s.cluster.watchClock)
		s.loops.Go(s.cluster.watchDiskSpeed)
		s.loops.Go(s.cluster.watchAPI)
	}
}

// NodeID returns the node's ID. It is stored in the data directory, so a node that starts with an
// empty directory gets a new one.
func (s *Store) NodeID() string { return s.nodeID }

// ClusterID returns the ID of the node's cluster, or "" if it has none yet. A restore or a recovery
// starts a cluster with a new one.
func (s *Store) ClusterID() string { return s.ident.Get().ClusterID }

// Failed returns a channel that is closed after a fatal error, which Err then returns. The caller
// must exit the process, because parts of the store may hang.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// Err returns the store's fatal error, or nil.
func (s *Store) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fatal
}

// fail stops the store with a fatal error. Any goroutine may call it, and it does not block.
func (s *Store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fatal != nil {
		return
	}
	s.fatal = err
	s.log.Error("the store failed", "error", err)
	s.setTermLocked(nil)
	// Shut Raft down immediately. After a failed write it would start a new election, and panic when
	// it cannot store the new term.
	if s.raft != nil {
		s.shutDownLocked()
	}
	close(s.failed)
}

// running returns the Raft instance, or nil if it has not started yet.
func (s *Store) running() *raft.Raft {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.raft
}

func (s *Store) shutDownLocked() raft.Future {
	if s.down == nil {
		s.down = s.raft.Shutdown()
	}
	return s.down
}

// Close shuts the store down gracefully. It waits for the log entry in flight, and fails the calls that are still
// waiting, including queued Acquires. It waits for all goroutines, unless the store has failed. Later calls return
// the result of the first.
func (s *Store) Close() error {
	s.closeOnce.Do(func() { s.closeErr = s.close() })
	return s.closeErr
}

func (s *Store) close() error {
	s.HandOver(context.Background())
	close(s.closing)
	if s.cluster != nil {
		s.cluster.cancel()
	}
	s.loops.Wait()
	if errors.Is(s.Err(), disk.ErrStalled) {
		return errors.Join(fmt.Errorf("close the store: %w", s.Err()), s.closePort())
	}
	var err error
	if s.running() != nil {
		s.confirms.close(s.failed)
		s.mu.Lock()
		down := s.shutDownLocked()
		s.mu.Unlock()
		err = down.Error()
		_ = s.disk.Flushed(disk.WholeLog) // a failed write is reported by Err
	}
	close(s.ended)
	if s.Err() == nil {
		// Wait only if the store has not failed. A failure shuts Raft down early, and the futures of entries that
		// it had not started then never complete.
		s.waiters.Wait()
	}
	return errors.Join(err, s.closePort(), s.closeFiles())
}

func (s *Store) closePort() error {
	if s.cluster == nil || s.cluster.port == nil {
		return nil
	}
	return s.cluster.port.Close()
}

func (s *Store) isClosing() bool {
	select {
	case <-s.closing:
		return true
	default:
		return false
	}
}

func (s *Store) closeFiles() error {
	var err error
	if s.wal != nil {
		err = s.wal.Close()
	}
	if s.end != nil {
		err = errors.Join(err, s.end.Close())
	}
	if s.fsm.replay != nil {
		err = errors.Join(err, s.fsm.replay.file.Close())
	}
	// Release the lock last, because another process may then open the directory.
	return errors.Join(err, s.lock.Close())
}
