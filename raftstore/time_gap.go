package raftstore

import (
	"sync/atomic"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// heard records when this node last stored a timestamped entry, or installed a leader's snapshot. The leader
// timestamped it before that moment. The zero value means that neither has happened since startup.
type heard struct{ at atomic.Pointer[clock.Reading] }

func (h *heard) note(now clock.Reading) { h.at.Store(&now) }

// gap returns a lower bound for the time without a leader: the local time since this node last
// received an entry. It is only a lower bound because that entry may be uncommitted, and so later than the last
// committed one.
//
// A node that has received none since startup must rely on wall clocks, which may be wrong. So it
// uses the slowest clock of a quorum; a sole voter is its own quorum. Without a quorum, or above
// maxColdGap, the gap is 0.
//
// A node whose time a test has advanced believes its wall time, however long the gap is.
func (s *Store) gap(clocks voterClocks) time.Duration {
	if s.advanced.Load() != 0 && s.lastWall() != 0 {
		return max(0, s.wallAt(s.clk.Now()).Sub(s.lastWall()))
	}
	if at := s.heard.at.Load(); at != nil {
		return s.clk.Now().Since(*at)
	}
	last := s.lastWall()
	if last == 0 {
		return 0 // a new cluster: time begins here
	}
	if len(clocks) <= len(s.voters())/2 {
		s.log.Warn("too few members reported their clocks; assuming no time passed without a leader", "asked", len(s.voters()), "told", len(clocks))
		return 0
	}
	gap := clocks[0].epoch.Add(s.clk.Now().Mono).Sub(last)
	if gap > maxColdGap {
		s.log.Warn("the wall clock is implausibly far past the last log entry; the gap will not refill buckets or age dead letters and events; "+
			"correct the clock unless the cluster was down that long", "gap", gap.Round(time.Second), "last_entry", time.Unix(0, int64(last)).UTC())
		return 0
	}
	return max(0, gap)
}

const (
	// maxColdGap is the longest outage that is believed on the evidence of wall clocks alone: a long
	// weekend. Cluster time never goes back, so anything that a wrong gap expires stays lost.
	maxColdGap = 4 * 24 * time.Hour
	// maxIdle is the longest that a leader goes without a log entry. It keeps the restart of an idle cluster
	// from looking like an outage longer than maxColdGap.
	maxIdle = 6 * time.Hour
)

// openingClocks checks the wall time that a term starts with, and returns the voters' clocks for
// gap. It skips asking the voters if this node has received a log entry and its clock agrees with the
// log's, so that an ordinary failover does not wait for the lost leader.
func (s *Store) openingClocks() voterClocks {
	switch now := s.clk.Now(); {
	case s.cluster == nil:
		return voterClocks{{epoch: epochOf(now)}}
	case s.heard.at.Load() != nil && near(s.wallAt(now).Add(-now.Mono), s.logEpoch()):
		return nil
	}
	return s.cluster.checkClock()
}

// logEpoch returns the epoch (see epochOf) of the last log entry's wall time. If this node has
// received no log entry since startup, the result is too early by the age of that entry.
func (s *Store) logEpoch() admission.Wall {
	at := s.clk.Now()
	if heard := s.heard.at.Load(); heard != nil {
		at = *heard
	}
	return s.lastWall().Add(-at.Mono)
}

func (s *Store) lastWall() (w admission.Wall) {
	s.fsm.read(func(st *admission.State) { _, w = st.Now() })
	return w
}

// warnOfJump logs a jump of the wall clock that an entry is about to record.
func (s *Store) warnOfJump(at admission.Instant, w admission.Wall) {
	var jump time.Duration
	s.fsm.read(func(st *admission.State) { jump = st.ClockJump(at, w) })
	if jump != 0 {
		s.log.Warn("the cluster's wall clock jumped; correct it if it is wrong now", "by", jump.Round(time.Second), "to", time.Unix(0, int64(w)).UTC())
	}
}
