package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/peer"
)

var (
	// ErrUnknownMember reports that the cluster has no such member.
	ErrUnknownMember = errors.New("the cluster has no such member")
	// ErrMembership reports that the cluster's current membership does not allow the requested
	// change. Nothing was done.
	ErrMembership = errors.New("the cluster's current membership does not allow this change")
)

// Leader returns the current leader as known to this node, or zero if there is none.
func (s *Store) Leader() Leader {
	r := s.running()
	if r == nil {
		return Leader{}
	}
	_, id := r.LeaderWithID()
	switch {
	case string(id) == s.nodeID && s.term.Load() == nil:
		return Leader{} // Raft's leader, but its term is not open
	case string(id) == s.nodeID:
		return Leader{NodeID: s.nodeID, GRPCAddr: s.cfg.grpcAddr()}
	case id == "":
		return Leader{}
	}
	at, _, _ := s.cluster.port.Book().Find(string(id))
	return Leader{NodeID: string(id), GRPCAddr: at.GRPCAddr}
}

// Members returns the cluster's members, sorted by ID. It asks each for its status, and waits at
// most one election timeout. It works on any node, and reports that node's view.
func (s *Store) Members(ctx context.Context) ([]Member, error) {
	leader := s.Leader().NodeID
	said := make(map[string]peer.Info)
	if s.cluster != nil {
		for _, in := range s.cluster.ask(ctx, s.cluster.members()) {
			said[in.NodeID] = in
		}
	}
	members := []Member{}
	for _, server := range s.servers() {
		m := s.describe(server, said)
		m.Leader = m.NodeID == leader
		members = append(members, m)
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return members, nil
}

// describe builds a Member from the cluster configuration and the member's own report.
func (s *Store) describe(server raft.Server, said map[string]peer.Info) Member {
	m := Member{NodeID: string(server.ID), Voter: server.Suffrage == raft.Voter, LastContact: -1}
	switch {
	case m.NodeID == s.nodeID:
		m.Reachable, m.LastContact, m.MaxLevel, m.HoldsLevel = true, 0, s.cfg.maxLevel, s.cfg.HoldLevel
		m.Applied, m.Digest = s.fsm.decided()
		m.PeerAddr, m.GRPCAddr = s.cfg.peerAddr(), s.cfg.grpcAddr()
		m.NotReady, m.ClockSkew = !s.Ready(), s.clockSkew()
		return m
	case s.cluster == nil:
		return m
	}
	m.PeerAddr = peer.AddrOf(server.Address)
	if at, ago, known := s.cluster.port.Book().Find(m.NodeID); known {
		m.PeerAddr, m.GRPCAddr, m.LastContact = cmp.Or(at.PeerAddr, m.PeerAddr), at.GRPCAddr, ago
	}
	in, answered := said[m.NodeID]
	m.Reachable, m.Applied, m.Digest, m.NotReady = answered, in.Applied, in.Digest, in.NotReady
	if answered {
		m.MaxLevel, m.HoldsLevel, m.ClockSkew = admission.FeatureLevel(in.MaxLevel), in.HoldsLevel, time.Duration(in.ClockSkew)
		m.NotReady = m.NotReady || (s.term.Load() != nil && !s.keepsUp(server.ID))
	}
	return m
}

// Join adds the node whose peer port is at peerAddr to the cluster. The node starts as a
// non-voter, and is promoted once it has caught up.
//
// For this and the other membership changes, *NotLeaderError, ErrNoQuorum, ErrShuttingDown,
// ErrUnknownMember and ErrMembership mean that nothing was done. After ErrOutcomeUnknown, the
// change may have been made.
func (s *Store) Join(ctx context.Context, peerAddr string) error {
	if _, err := s.leading(); err != nil {
		return err
	}
	if s.cluster == nil {
		return fmt.Errorf("%w: this node has no peer port", ErrMembership)
	}
	reply, err := s.cluster.port.Call(ctx, "", peerAddr, peer.Request{})
	if err != nil {
		return fmt.Errorf("%w: identify the node: %w", ErrMembership, err)
	}
	// Use the node's advertised address: peerAddr may be an alias that the other members do not
	// know.
	return s.addMember(ctx, reply.Info.NodeID, reply.Info.PeerAddr)
}

// addMember adds a node as a non-voter, or updates its address if it is already a member.
func (s *Store) addMember(ctx context.Context, nodeID, peerAddr string) error {
	return s.change(ctx, func(within time.Duration) (raft.Future, error) {
		target := peer.Target(nodeID, peerAddr)
		if slices.ContainsFunc(s.servers(), func(m raft.Server) bool { return m.Address == target }) {
			return nil, nil
		}
		s.log.Info("adding a member", "member", nodeID, "peer_addr", peerAddr)
		return s.raft.AddNonvoter(raft.ServerID(nodeID), target, 0, within), nil
	})
}

// move updates a member's address in the Raft configuration.
func (s *Store) move(ctx context.Context, server raft.Server, addr string) error {
	return s.change(ctx, func(within time.Duration) (raft.Future, error) {
		target := peer.Target(string(server.ID), addr)
		if server.Suffrage == raft.Voter {
			return s.raft.AddVoter(server.ID, target, 0, within), nil
		}
		return s.raft.AddNonvoter(server.ID, target, 0, within), nil
	})
}

// Promote makes a member a voter, however far behind it is.
func (s *Store) Promote(ctx context.Context, nodeID string) error {
	return s.change(ctx, func(within time.Duration) (raft.Future, error) {
		server, err := s.member(nodeID)
		if err != nil || server.Suffrage == raft.Voter {
			return nil, err
		}
		return s.raft.AddVoter(server.ID, server.Address, 0, within), nil
	})
}

// Remove removes a member from the cluster. The node does not ask to rejoin, unless its data
// directory is emptied, which gives it a new ID. Removing a voter fails unless a quorum of the
// remaining voters keeps up with the log.
func (s *Store) Remove(ctx context.Context, nodeID string) error {
	err := s.change(ctx, func(within time.Duration) (raft.Future, error) {
		server, err := s.member(nodeID)
		if err != nil {
			return nil, err
		}
		if server.Suffrage == raft.Voter {
			left := slices.DeleteFunc(s.voters(), func(v raft.Server) bool { return v.ID == server.ID })
			if there := s.countDependable(ctx, left); there <= len(left)/2 {
				return nil, fmt.Errorf("%w: without %s only %d of %d voters would be reachable and caught up", ErrMembership, nodeID, there, len(left))
			}
		}
		return s.raft.RemoveServer(server.ID, 0, within), nil
	})
	if err == nil && nodeID == s.nodeID {
		s.cluster.electSuccessor()
	}
	return err
}

// change runs one membership or leadership change on the leader, and waits until it or ctx ends.
// Changes are serialized, so that the membership cannot change between a change's checks and its commit. begin
// submits the change to raft within a timeout, or returns a nil future if there is nothing to do.
func (s *Store) change(ctx context.Context, begin func(within time.Duration) (raft.Future, error)) error {
	if _, err := s.leading(); err != nil {
		return err
	}
	select {
	case s.changing <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: wait for another change: %w", ErrMembership, ctx.Err())
	case <-s.failed:
		return s.unavailable()
	case <-s.closing:
		return ErrShuttingDown
	}
	if !s.addWaiter() {
		<-s.changing
		return ErrShuttingDown
	}
	f, err := s.beginChange(ctx, begin)
	if err != nil || f == nil {
		s.waiters.Done()
		<-s.changing
		return err
	}
	// Hold the semaphore until Raft finishes this change, even if the caller stops waiting.
	done := make(chan error, 1)
	go func() {
		defer s.waiters.Done()
		done <- s.awaitFuture(f)
		<-s.changing
	}()
	select {
	case err := <-done:
		if err == nil {
			return nil
		}
		return proposalError(err)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	case <-s.failed:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, s.Err())
	}
}

// addWaiter adds a waiter that Close waits for. It returns false once s.closing is closed.
func (s *Store) addWaiter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing() {
		return false
	}
	s.waiters.Add(1)
	return true
}

// beginChange calls begin with a timeout, unless this node lost leadership while waiting for an earlier
// change.
func (s *Store) beginChange(ctx context.Context, begin func(within time.Duration) (raft.Future, error)) (raft.Future, error) {
	if _, err := s.leading(); err != nil {
		return nil, err
	}
	within := transportTimeouts * s.cfg.electionTimeout()
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline))
	}
	// Raft treats a timeout of 0 as no timeout.
	return begin(max(within, time.Millisecond))
}

// awaitFuture waits for a Raft future, or until Raft has shut down. A transfer that is still queued at
// shutdown never completes its future.
func (s *Store) awaitFuture(f raft.Future) error {
	answered := make(chan error, 1)
	go func() { answered <- f.Error() }()
	select {
	case err := <-answered:
		return err
	case <-s.ended:
		return raft.ErrRaftShutdown
	}
}

// member looks up a node in the Raft configuration, or returns ErrUnknownMember.
func (s *Store) member(nodeID string) (raft.Server, error) {
	servers := s.servers()
	i := slices.IndexFunc(servers, func(m raft.Server) bool { return string(m.ID) == nodeID })
	if i < 0 {
		return raft.Server{}, fmt.Errorf("%w: %s", ErrUnknownMember, nodeID)
	}
	return servers[i], nil
}

func (s *Store) servers() []raft.Server {
	r := s.running()
	if r == nil {
		return nil
	}
	return slices.Clone(r.GetConfiguration().Configuration().Servers) // Raft still uses the original
}

func (s *Store) voters() []raft.Server {
	return slices.DeleteFunc(s.servers(), func(m raft.Server) bool { return m.Suffrage != raft.Voter })
}
