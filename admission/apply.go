package admission

import (
	"slices"
	"time"
)

// Apply applies one log entry and returns one Result for each of its operations, in their order. It is nil for an
// operation without a result, such as a Detach.
//
// It advances time and then runs these stages: operator commands, releases and renewals, permit expiries,
// scheduling, Acquires and polls in fair order, wait timeouts, and finally Takes and token leases, which bypass
// the fair queues and keep their log order. This order favours permit holders, and grants the capacity that they
// free in the same log entry. Callers see the operations of a log entry as concurrent, so any order among them is
// valid.
func (s *State) Apply(e Entry) []Result {
	results := make([]Result, len(e.Ops))
	last := s.t
	s.advance(&e)
	s.ageStreams()
	s.takeSteps(beforeCommands)
	s.applyStage(e.Ops, results, s.applyAdminOp)
	s.catchUpCallers(e.Ops)
	s.takeSteps(afterCommands)
	s.applyStage(e.Ops, results, s.applyPermitOp)
	for _, p := range s.pools.list {
		s.endExhausted(p)
	}
	s.runTimers(s.featureLevel.ExpiryBudget(s.t.Sub(last), len(e.Ops)))
	s.applyStage(e.Ops, results, s.applyProducerOp)
	s.takeSteps(afterScheduling)
	s.wakeRefunded()
	s.promoteAll()
	for _, p := range s.pools.list {
		s.fair.endLingering(p)
	}
	s.fair.requeueDirty()
	for _, p := range s.pools.list {
		s.fair.recall(p)
	}
	s.decide(e.Ops, results)
	s.featureLevel.reservation().endWaits(s)
	s.applyStage(e.Ops, results, s.applyTokenOp)
	s.finishWaking()
	s.featureLevel.reservation().endEntry(s)
	for _, p := range s.pools.list {
		s.evictExcess(p)
	}
	s.dropIdleFlows(len(e.Ops))
	s.takeSteps(endOfEntry)
	for _, p := range s.pools.list {
		p.values.settle(s.t)
	}
	for _, p := range s.pools.list {
		s.endShares(p)
	}
	s.memory.settle()
	s.memory.sampleCaller(&e)
	return results
}

// applyStage calls stage for every operation and stores each non-nil result.
func (s *State) applyStage(ops []Op, results []Result, stage func(Op) Result) {
	for i, op := range ops {
		if r := stage(op); r != nil {
			results[i] = r
		}
	}
}

// advance moves time forward to the log entry's timestamp, plus any gap without a leader.
func (s *State) advance(e *Entry) {
	s.index, s.positions, s.waitEnds, s.due.newKeyed = e.Index, 0, nil, 0
	s.permitEnds, s.lateness = s.permitEnds[:0], s.lateness[:0]
	lastT, lastW, lastOffset := s.t, s.w, s.leaseOffset
	s.t, s.w = max(s.t, e.T), e.W
	for _, op := range e.Ops {
		if start, ok := op.(TermStart); ok { // first, so that the whole log entry sees one instant
			gap := max(start.Gap, 0)
			s.t = s.t.Add(gap)
			s.leaseOffset += gap
		}
	}
	var jump time.Duration
	if s.featureLevel.has(surviveClockJumps) {
		jump = jumpBetween(lastT, lastW, s.t, s.w)
		s.jumps.note(jump, s.leaseOffset-lastOffset, s.t)
	}
	s.boundaries = e.Boundaries
	for _, p := range s.pools.list {
		s.openWindows(p, jump)
		s.openUsageDay(p)
	}
}

// applyAdminOp applies an operation of the leader or an operator.
func (s *State) applyAdminOp(op Op) Result {
	switch op := op.(type) {
	case TermStart:
		s.detachAll()
	case Upgrade:
		return s.upgrade(op)
	case SetMemoryBudget:
		s.setMemoryBudget(op)
	case ApplyPolicy:
		return s.applyPolicy(op)
	case *PutTenants:
		return s.putTenants(op)
	case *UpdateTenant:
		return s.updateTenant(op)
	case *SetBillingPeriod:
		return s.setBillingPeriod(op)
	case *DeleteTenant:
		return s.deleteTenant(op)
	case *CreditBucket:
		return s.creditBucket(op)
	case *CorrectUsage:
		return s.correctUsage(op)
	case *Revoke:
		return s.revoke(op)
	case *MovePool:
		return s.movePool(op)
	case Pause:
		return s.pause(op)
	case Detach:
		if w := s.waiters.get(op.Waiter); w != nil {
			s.detach(w, detachedFor)
		}
	}
	return nil
}

// applyPermitOp applies a renewal, a release, or the refunds of a Take.
func (s *State) applyPermitOp(op Op) Result {
	switch op := op.(type) {
	case *Renew:
		return s.renew(op)
	case *Release:
		return s.release(op)
	case *Take:
		s.creditTake(op)
	}
	return nil
}

// applyTokenOp applies a Take or a token lease, which take bucket tokens without entering a fair queue.
func (s *State) applyTokenOp(op Op) Result {
	switch op := op.(type) {
	case *Take:
		return s.take(op)
	case *LeaseShare:
		return s.leaseShare(op)
	}
	return nil
}

// runTimers does the time-driven work: it expires permits and demand reports, wakes flows and waiters whose tokens
// have refilled, and drops old records.
func (s *State) runTimers(poolExpiries int) {
	budget, sweeps, records := MaxExpiries, sweepLimit, sweepLimit
	for _, p := range s.pools.list {
		budget -= s.expire(p, min(budget, poolExpiries))
		budget -= s.endGraces(p, min(budget, poolExpiries))
		s.endReports(p)
		sweeps = s.sweep(p, sweeps)
		if p.finished.Enabled() {
			records = p.finished.Trim(s.t, records)
		}
		s.fair.wake(p)
		s.forgetOld(p)
		s.forgetDone(p)
		s.forgetIdle(p)
		p.buckets.SweepKeys(s.t, forgetLimit)
		s.recheckMemory(p)
		s.reviewParked(p)
		s.unparkDue(p)
		s.fair.endLeases(p)
	}
}

// applyProducerOp applies an operation on jobs, demand reports or event streams.
func (s *State) applyProducerOp(op Op) Result {
	switch op := op.(type) {
	case *Schedule:
		return s.schedule(op)
	case Unschedule:
		return s.unschedule(op)
	case *CancelEntries:
		return s.cancelJobs(op)
	case *RunNow:
		return s.runNow(op)
	case *ReportDemand:
		return s.reportDemand(op)
	case *Redrive:
		return s.redrive(op)
	case *PurgeDead:
		return s.purge(op)
	case *Publish:
		return s.publish(op)
	case *CommitOffset:
		return s.commitOffset(op)
	case *DeleteConsumer:
		return s.deleteConsumer(op)
	}
	return nil
}

// poolBatch is the Acquires and polls for one pool in a log entry.
type poolBatch struct {
	pool     *pool
	acquires []*pendingAcquire
	polls    []*poll
	// duplicates are polls that repeat the request ID of an earlier poll in the batch.
	duplicates []*poll
}

// decide dispatches the log entry's Acquires and polls together with the waiters, pool by pool.
func (s *State) decide(ops []Op, results []Result) {
	for i, op := range ops {
		switch op := op.(type) {
		case *Acquire:
			a := &pendingAcquire{op: op}
			results[i] = &a.result
			if s.prepareAcquire(a, s.t) {
				s.batchFor(a.flow.tenant.pool).addAcquire(s, a)
			} else if w := s.waiters.get(a.result.Decision.Waiter); w != nil {
				s.retryWaiter(w, op, &a.result)
			}
		case *NextDue:
			q, res := s.preparePoll(op)
			results[i] = res
			if q != nil {
				s.batchFor(q.pool).addPoll(q)
			}
		}
	}
	s.fair.requeueDirty()
	for _, p := range s.pools.list {
		p.updateShares(s.t) // whether or not a dispatch follows, so that a refused request leaves no trace
		if p.waiting > 0 || p.yields {
			s.batchFor(p)
		}
	}
	for i := range s.batches {
		b := &s.batches[i]
		b.pool.reservation().dispatch(s, b.pool, b.acquires, b.polls)
		for _, q := range b.duplicates {
			s.replayPoll(q)
		}
		clear(b.acquires)
		clear(b.polls)
		clear(b.duplicates)
	}
	s.batches = s.batches[:0]
	s.finishProbes()
}

// addAcquire adds an Acquire to the batch and records the backlog that it reports. An Acquire that repeats a
// request ID in the batch is normally a replay or an error, so its backlog is ignored.
func (b *poolBatch) addAcquire(s *State, a *pendingAcquire) {
	same := func(other *pendingAcquire) bool {
		return other.op.RequestID == a.op.RequestID && other.op.Tenant == a.op.Tenant
	}
	reported := a.op.Backlog > 0 && !(a.op.RequestID != "" && slices.ContainsFunc(b.acquires, same))
	b.acquires = append(b.acquires, a)
	if !reported {
		return
	}
	if f := a.flow; f.row == nil { // another request may have registered it
		a.flow = b.pool.tenant(f.tenant.id).flowOn(f.track)
	}
	s.report(a.flow, a.op.Backlog, 0)
}

// addPoll adds a poll. A poll that is sent twice in one log entry claims only once.
func (b *poolBatch) addPoll(q *poll) {
	same := func(other *poll) bool { return other.op.RequestID == q.op.RequestID }
	if q.op.RequestID != "" && slices.ContainsFunc(b.polls, same) {
		b.duplicates = append(b.duplicates, q)
		return
	}
	b.polls = append(b.polls, q)
}

// batchFor returns the pool's batch for this log entry, creating it if needed.
func (s *State) batchFor(p *pool) *poolBatch {
	for i := range s.batches {
		if s.batches[i].pool == p {
			return &s.batches[i]
		}
	}
	if n := len(s.batches); n < cap(s.batches) { // reuse its slices
		s.batches = s.batches[:n+1]
		b := &s.batches[n]
		b.pool, b.acquires, b.polls, b.duplicates = p, b.acquires[:0], b.polls[:0], b.duplicates[:0]
		return b
	}
	s.batches = append(s.batches, poolBatch{pool: p})
	return &s.batches[len(s.batches)-1]
}
