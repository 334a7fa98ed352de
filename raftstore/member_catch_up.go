package raftstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/raftstore/peer"
)

// maxLag is how far a follower may fall behind the leader's commit index and stay ready, in
// election timeouts. To become ready it must catch up within a single timeout, so that
// readiness does not flap.
const maxLag = 10

// trackLag maintains caughtUp until the store closes. Raft does not tell a follower how many
// log entries it lacks, so trackLag polls the leader for its commit index.
func (m *membership) trackLag() {
	timeout := m.cfg.ElectionTimeout
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	var current time.Time // this node has applied all that was committed by then
	for {
		asked := time.Now()
		reached, known := m.reachLeader(max(timeout, time.Until(current.Add(maxLag*timeout))))
		switch {
		case reached:
			if old, ok := errors.AsType[*OldDataError](m.s.Readable()); ok && current.IsZero() {
				m.s.log.Warn("this node cannot serve yet", "reason", old)
			}
			current = asked
			m.setCaughtUp(true)
		case known && time.Since(current) > maxLag*timeout:
			m.setCaughtUp(false)
		}
		if m.caughtUp.Load() {
			timer.Reset(timeout)
		} else {
			timer.Reset(timeout / 5)
		}
		select {
		case <-m.s.closing:
			return
		case <-m.s.failed:
			return
		case <-timer.C:
		}
	}
}

func (m *membership) setCaughtUp(now bool) {
	if m.caughtUp.Swap(now) != now {
		m.s.noteChange()
	}
}

// reachLeader waits up to within for this node to apply everything that the leader has
// committed so far. known is false if there is a leader but the query for its commit index fails. The lag is then
// unknown, because that leader may still be replicating to this node.
func (m *membership) reachLeader(within time.Duration) (reached, known bool) {
	addr, id := m.s.raft.LeaderWithID()
	leader := string(id)
	switch leader {
	case m.s.nodeID:
		return m.s.term.Load() != nil, true
	case "":
		return false, true
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.ElectionTimeout)
	defer cancel()
	r, err := m.port.CallMember(ctx, leader, peer.AddrOf(addr), peer.Request{})
	if err != nil || r.Info.Leader.NodeID != leader {
		return false, false
	}
	ctx, cancel = context.WithTimeout(m.ctx, within)
	defer cancel()
	return m.s.until(ctx, func() bool { return m.s.fsm.seen.Load() >= r.Info.Committed }) == nil, true
}

// IsVoter reports whether this node counts towards the quorum.
func (s *Store) IsVoter() bool {
	return slices.ContainsFunc(s.voters(), func(v raft.Server) bool { return string(v.ID) == s.nodeID })
}
