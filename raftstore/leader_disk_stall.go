package raftstore

import (
	"errors"
	"sync/atomic"
	"time"
)

var errDiskStalled = errors.New("this node's disk is stalled")

// minStall keeps a short election timeout from turning every slow flush into an election.
const minStall = time.Second

// stallTicks divides the time until a stall. Counting ticks instead of reading the clock
// keeps a paused process from blaming its disk.
const stallTicks = 10

// diskStall records whether a write has been pending for an election timeout. A stalled
// member does not lead and is not ready, but exits only after Config.WriteLimit.
type diskStall struct {
	signal atomic.Pointer[chan struct{}]
	// changed wakes the leadership loop.
	changed chan struct{}
}

func newDiskStall() *diskStall {
	d := &diskStall{changed: make(chan struct{}, 1)}
	d.signal.Store(new(make(chan struct{})))
	return d
}

// began returns a channel that is closed once the disk is stalled.
func (d *diskStall) began() <-chan struct{} { return *d.signal.Load() }

func (d *diskStall) active() bool {
	select {
	case <-d.began():
		return true
	default:
		return false
	}
}

func (s *Store) setStalled(stalled bool) {
	switch {
	case stalled == s.stall.active():
		return
	case stalled:
		close(*s.stall.signal.Load())
		s.log.Warn("the disk is stalled; this node cannot lead and will exit after disk_timeout", "disk_timeout", s.cfg.WriteLimit)
	default:
		s.stall.signal.Store(new(make(chan struct{})))
		s.log.Info("the disk has recovered")
	}
	notify(s.stall.changed)
	s.noteChange()
}

// watchDisk detects stalls until the store closes. It outlasts a write that is pending
// then, so that Close learns of its timeout instead of waiting for raft forever.
func (s *Store) watchDisk() {
	tick := time.NewTicker(max(s.cfg.electionTimeout(), minStall) / stallTicks)
	defer tick.Stop()
	var watched uint64
	for ticks, closing := 0, s.closing; ; {
		select {
		case <-s.failed:
			return
		case <-closing:
			closing = nil
			watched = s.disk.PendingWrite()
		case <-tick.C:
			ticks++
		}
		if write := s.disk.PendingWrite(); write == 0 || write != watched {
			if closing == nil {
				return
			}
			watched, ticks = write, 0
		}
		// No other node can replace an only voter, so its callers may as well wait.
		s.setStalled(ticks >= stallTicks && !s.isOnlyVoter(s.raft))
	}
}
