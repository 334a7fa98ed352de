package raftstore

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// Intervals of the clock check, in election timeouts.
const (
	// clockCheckTimeouts is the interval between comparisons with the voters' clocks, while this node's clock is
	// right.
	clockCheckTimeouts = 5
	// maxHandOverTimeouts caps the doubling pause between leadership transfers, because one that fails stalls
	// writes.
	maxHandOverTimeouts = 64
)

// wallGuard keeps a member's wrong wall clock out of the log. It keeps the voters' median time from the last
// comparison (the agreed time), and advances it with the monotonic clock. A jump of this node's wall clock
// therefore shows at once as a difference from the agreed time.
type wallGuard struct {
	// agreed is the epoch (see epochOf) of the time that the voters last agreed on. Until they have, it is
	// this node's own at startup.
	agreed atomic.Int64
	// doubted wakes watchClock to survey the voters' clocks.
	doubted chan struct{}
	// wrong is set if the last survey found this node's clock far from the agreed time.
	wrong atomic.Bool
}

func newWallGuard(now clock.Reading) *wallGuard {
	g := &wallGuard{doubted: make(chan struct{}, 1)}
	g.agreed.Store(int64(epochOf(now)))
	return g
}

// skew returns how far a reading is ahead of the agreed time, or 0 if that is within maxSkew.
func (g *wallGuard) skew(r clock.Reading) time.Duration {
	if own, agreed := epochOf(r), admission.Wall(g.agreed.Load()); !near(own, agreed) {
		return own.Sub(agreed)
	}
	return 0
}

// wallAt returns the wall time to decide by: this node's own, or the voters' agreed time (see wallGuard) if the
// two differ by more than maxSkew.
func (s *Store) wallAt(r clock.Reading) admission.Wall {
	if s.cluster == nil {
		return wall(r).Add(time.Duration(s.advanced.Load()))
	}
	g := s.cluster.guard
	skew := g.skew(r)
	if (skew != 0) != g.wrong.Load() {
		notify(g.doubted)
	}
	return wall(r).Add(-skew)
}

// clockSkew returns how far this node's wall clock is ahead of the cluster's, or 0 if it is near.
func (s *Store) clockSkew() time.Duration {
	if s.cluster == nil {
		return 0
	}
	return s.cluster.guard.skew(s.clk.Now())
}

// checkClock surveys the voters' clocks, and returns them. If a quorum responds, their median becomes the agreed
// time (see wallGuard).
func (m *membership) checkClock() voterClocks {
	s, g := m.s, m.guard
	before := epochOf(s.clk.Now())
	clocks := m.surveyClocks()
	if !near(before, epochOf(s.clk.Now())) { // this clock jumped during the survey, and the others may have too
		clocks = m.surveyClocks()
	}
	if len(clocks) > len(s.voters())/2 {
		g.agreed.Store(int64(clocks.median(s.logEpoch())))
	}
	skew := g.skew(s.clk.Now())
	s.metrics.clockSkew.Set(skew.Seconds())
	switch wrong := skew != 0; {
	case g.wrong.Swap(wrong) == wrong:
	case wrong:
		s.log.Error("this node's wall clock is far from the cluster's, so it will not lead while another voter can; "+
			"fix its time synchronization", "ahead_by", skew.Round(time.Second), "clocks_compared", len(clocks))
	default:
		s.log.Info("this node's wall clock agrees with the cluster's again")
	}
	return clocks
}

// watchClock checks this node's clock until the store closes. While the clock is wrong, it tries to transfer
// leadership to a voter whose clock is right.
func (m *membership) watchClock() {
	timeout := m.cfg.ElectionTimeout
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	var handedOver time.Time
	for pause := timeout; ; {
		select {
		case <-m.s.closing:
			return
		case <-m.s.failed:
			return
		case <-timer.C:
		case <-m.guard.doubted:
		}
		clocks := m.checkClock()
		if !m.guard.wrong.Load() {
			pause = timeout
			timer.Reset(clockCheckTimeouts * timeout)
			continue
		}
		clocks = slices.DeleteFunc(clocks, func(v voterClock) bool { return m.apis.unreachable(v.info) })
		next := clocks.successor(admission.Wall(m.guard.agreed.Load()))
		if next != "" && m.s.term.Load() != nil && time.Since(handedOver) >= pause {
			m.s.log.Warn("transferring leadership because this node's wall clock is wrong", "member", next)
			m.handOverTo(next)
			handedOver, pause = time.Now(), min(2*pause, maxHandOverTimeouts*timeout)
		}
		timer.Reset(timeout)
	}
}
