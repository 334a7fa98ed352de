package admission

// This file turns a restored state into the initial state of a new cluster.

// ForkSummary counts what Fork found in the state.
type ForkSummary struct {
	// Jobs and DeadLetters were kept. Jobs excludes dead letters.
	Jobs, DeadLetters int64
	// Requeued is how many of the jobs were claimed, and have been queued again.
	Requeued int64
	// Permits is the number of live permits that were dropped.
	Permits int64
}

// LastFence returns the highest fence that the state has issued or skipped.
func (s *State) LastFence() int64 { return int64(s.epoch)<<fenceBits | s.grants }

// Fork turns a copy of a cluster's state into the initial state of a new cluster, whose fences are at least
// minFence. It drops waiters, settles live permits as if they had expired, and requeues claimed jobs without
// counting the attempt. It is not a logged operation, so it must never run on a replica.
//
// Fork raises the grant counter rather than the epoch, which is the high bits of a fence (see fenceBits). A new
// epoch would not make fences unique, because two forks of one state would get the same one. Also, from epoch 32
// on, a fence does not fit a float64 exactly. Permit tokens of the old cluster are told apart by their nonce.
func (s *State) Fork(minFence int64) ForkSummary {
	s.grants = max(s.grants, minFence-1)
	for _, row := range s.waiters.rows.Items() {
		s.endWait(row.waiter, Decision{})
	}
	s.waitEnds = nil
	var res ForkSummary
	for _, item := range s.permits.live.Items() {
		res.Permits++
		res.Requeued += s.dropPermit(item.row)
	}
	s.finishWaking()
	s.fair.requeueDirty()
	s.fair.endRounds()
	for _, p := range s.pools.list {
		s.due.deliverSignals(p)
		p.values.settle(s.t)
		p.orderLanes()
		dead := int64(p.deadLetters.Len())
		res.DeadLetters += dead
		res.Jobs += p.jobs - dead
	}
	s.memory.settle()
	return res
}

// dropPermit drops a permit with all its parts and returns how many jobs it requeued.
func (s *State) dropPermit(p *permitRow) (requeued int64) {
	defer s.emitBudgets(s.watchBudgets(p.flow.tenant, p.Category, p.Keys))
	s.endLoan(p)
	for s.permits.get(p.token.key()) != nil {
		ref := permitRef{permit: p}
		if p.batch {
			ref.part = s.permits.firstPart(p)
		}
		s.chargeLost(ref)
		if !ref.cancelled() && ref.job() != "" {
			s.unclaim(s.due.claimed(ref))
			requeued++
		}
		s.endRef(ref, false)
	}
	return requeued
}
