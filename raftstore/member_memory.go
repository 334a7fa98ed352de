package raftstore

import (
	"context"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/peer"
)

// This file keeps the engine's memory budget in line with the cluster's smallest member, since every member holds the
// whole state. The leader logs it in the first entry of its term, and when it checks its members.

// nodeOverhead is the live heap of a busy node besides its state: buffers, queues and the log's cache.
const nodeOverhead = 24 << 20

// budgetFor returns the memory budget of a node with that Go memory limit, or 0 if it has none. The state gets half,
// because a follower holds two states while it installs a snapshot.
func budgetFor(limit int64) int64 { return max(limit/2-nodeOverhead, limit/8) }

// nextMemoryBudget returns the operation that sets the budget, if it has to change. others are the reports of the other
// members. One that has not responded may be the smallest, so the budget rises only if all have.
func (s *Store) nextMemoryBudget(others []peer.Info) (op admission.SetMemoryBudget, changed bool) {
	var current int64
	s.fsm.read(func(st *admission.State) { current = st.MemoryBudget() })
	op.Bytes = budgetFor(s.cfg.MemoryLimit)
	for _, in := range others {
		op.Bytes = smallerBudget(op.Bytes, budgetFor(in.MemoryLimit))
	}
	if len(others)+1 < len(s.servers()) {
		op.Bytes = smallerBudget(op.Bytes, current)
	}
	return op, op.Bytes != current
}

// smallerBudget is min for budgets, of which 0 means no limit.
func smallerBudget(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// openingBudget is nextMemoryBudget for the entry that opens a term. It asks the other members only in a new
// cluster, because waiting for a failed leader would delay a failover.
func (s *Store) openingBudget() (op admission.SetMemoryBudget, changed bool) {
	var others []peer.Info
	if s.cluster != nil && s.fsm.index() == 0 {
		others = s.cluster.ask(s.cluster.ctx, s.cluster.members())
	}
	return s.nextMemoryBudget(others)
}

// updateMemoryBudget logs the budget if it has to change. After a failure, the next check of the members tries again.
func (s *Store) updateMemoryBudget(ctx context.Context, others []peer.Info) {
	op, changed := s.nextMemoryBudget(others)
	if !changed {
		return
	}
	if _, err := s.Do(ctx, Request{Op: op}); err != nil {
		s.log.Info("failed to set the memory budget", "error", err)
		return
	}
	s.log.Info("set the memory budget", "bytes", op.Bytes)
}
