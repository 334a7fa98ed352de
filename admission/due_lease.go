package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A waiting poll is not in the log, so the engine cannot see that a worker is waiting for jobs. A logged poll
// that leaves jobs unclaimed for lack of tokens or slots therefore records a "poll lease". While the lease
// lasts, those jobs have their cost set aside, as waiters do. Jobs that nobody polls have no lease and take
// nothing from other work. PollDelay tells the leader to log a waiting poll when its lease needs renewing.

// leaseFor returns the poll leases that cover the flow's jobs (the lane's, the category's and the flow's own), merged.
// It is zero for any other source.
func (f *flow) leaseFor(src source, now Instant) (merged reserve.Lease) {
	if src != fromJobs {
		return merged
	}
	merged = f.track.anyTenantLease(now)
	if own := f.row.lease; own.Pins() {
		merged = merged.Merge(own)
	}
	return merged
}

// leased reports whether a live poll lease covers the flow's jobs. It is a cheaper leaseFor(fromJobs,
// now).Live(now).
func (f *flow) leased(now Instant) bool { return f.track.awaited(now) || f.row.lease.Live(now) }

// hasWorker reports whether a worker is expected to poll for the flow's jobs; see reserve.Lease.HasWorker.
func (f *flow) hasWorker(now Instant) bool {
	return f.lane.pool.move == NotMoving && (f.track.hasWorker(now) || f.row.lease.HasWorker(f.active, now))
}

// hasWorker reports whether a worker that names no tenant is expected to poll for the track's jobs.
func (tr *track) hasWorker(now Instant) bool {
	running := tr.lane.claims
	if tr.lane.pool.workerCategories != "" { // the lane's other jobs may run on workers that cannot run these
		running = tr.running
	}
	return tr.lane.lease.HasWorker(running, now) || tr.categoryLease.HasWorker(running, now)
}

// limitSavedTurns bounds how far the tag (see fair_tag.go) of jobs with a poll lease may lag behind the tag that
// was just served: by no more grants than the lease can set capacity aside for. Otherwise a slow worker would hold
// the virtual time back without bound, and the tenants served meanwhile would end up that far behind every new
// arrival.
func (s *scheduler) limitSavedTurns(tr *track, c *class, served int64) {
	for moved := 0; moved < reserve.MovedPerGrant && s.limitFirstPinned(c, served); {
		moved++
	}
	if !tr.waitsForPool(s.t) {
		return
	}
	if first, ok := c.First(fromJobs); ok && first.Tag < served {
		c.Serve(served-first.Flow.savedTurns(c.kind, tr.anyTenantLease(s.t), s.t), false)
	}
}

// limitFirstPinned raises the fair-queue tag of the first pinned flow (one with its own poll lease) if it lags by
// more than savedTurns. It reports whether it did.
func (s *scheduler) limitFirstPinned(c *class, served int64) bool {
	first, ok := c.First(fairqueue.Pinned)
	if !ok || first.Tag >= served {
		return false
	}
	f, least := first.Flow, served
	for src := fromWaiters; src <= fromRateWaiters; src++ { // under protect, served can be far past the waiters
		if waiter, ok := c.First(src); ok {
			least = min(least, waiter.Tag)
		}
	}
	// If work ahead, even in another track, waits for a bucket that this flow also takes from, measure the lag
	// from that work's tag. The flow is then behind because of that shortage, not because its worker is slow.
	jobsCount := s.featureLevel.has(boundedSetAsides)
	for i := range s.passed.ahead {
		if h := &s.passed.ahead[i]; (jobsCount || !h.jobs()) && h.in(c.lane, c.kind) && h.lacks.And(h.keeps).Overlaps(f.track.takes) {
			least = min(least, c.Local(h.Tag))
		}
	}
	least -= f.savedTurns(c.kind, f.row.lease, s.t)
	if first.Tag >= least {
		return false
	}
	c.Remove(f.position(fromJobs))
	s.writeFlow(f).sources[fromJobs].key = least
	c.Insert(f.position(fromJobs))
	return true
}

// savedTurns returns how far the flow's tag would advance if it were granted all the jobs for which the poll
// lease can set capacity aside.
func (f *flow) savedTurns(k classKind, lease reserve.Lease, now Instant) int64 {
	turns, u := lease.Slots, f.headUsage(fromJobs)
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, &u) {
		if lease.Lacked.Has(&b) && b.Charge() > 0 {
			turns = max(turns, min(b.Capacity()/b.Charge(), lease.Jobs(&b)))
		}
	}
	return mulDiv(turns, f.amountOf(&u, k), f.tenant.config.weight, maxLead)
}

// awaited reports whether any of the lane's jobs may have a poll lease.
func (l *lane) awaited(now Instant) bool {
	return l.lease.Live(now) || l.pinned > 0 ||
		(l.pool.workerCategories != "" && slices.ContainsFunc(l.busy, func(tr *track) bool { return tr.categoryLease.Live(now) }))
}

// findBlockages sets in found, by lane rank, what blocks the jobs that the poll asks for, even if the poll is already
// full. Only Blocked, Lacked and Slots (0 or 1) are set in each result. If visit is not nil, it is called as
// in walk for each head that the poll could take.
func (s *State) findBlockages(q *poll, a *setAsides, now Instant, found []reserve.Lease, visit func(head) bool) {
	p := q.pool
	var ready *flow // of the last head that the poll could claim
	q.ignoresRoom = true
	if p.sharesCapacity() || visit != nil {
		s.walk(p, []*poll{q}, a, now, func(h head) bool {
			if !h.polled {
				return true
			}
			lacks, lacksSlot := h.stuck.Or(h.lacks), h.lacksSlot
			if ready != nil && ready.lane == h.Flow.lane && !p.reservation().leasesByTrack() {
				// An earlier job of this lane could be claimed, and with a single track the walk would not see
				// this one. So ignore a lack of slots, or of concurrent tokens that the earlier job takes too.
				// Otherwise the lease's own set-aside would count as a blockage and keep renewing the lease.
				lacks, lacksSlot = lacks.AndNot(ready.track.takes.And(p.buckets.Concurrent())), false
			}
			own := &found[h.Flow.lane.rank]
			own.Blocked, own.Lacked = own.Blocked || lacks.Any() || lacksSlot, own.Lacked.Or(lacks)
			if lacksSlot || lacks.Overlaps(p.buckets.Concurrent()) {
				own.Slots = 1
			}
			if h.ready() {
				ready = h.Flow
			}
			return visit == nil || visit(h)
		})
	}
	for _, l := range p.lanes {
		if !q.requests(l) || l.yielding {
			continue
		}
		own := &found[l.rank]
		for _, tr := range l.busy {
			if q.held(tr, PoolRate) { // parked until a window ends
				own.Blocked, own.Lacked = true, own.Lacked.Or(p.buckets.Fixed())
			}
			own.Blocked = own.Blocked || q.heldByOwnLimit(tr)
		}
	}
}

// heldByOwnLimit reports whether the track has jobs that the poll may serve but that are blocked by a limit of
// their tenant or key, or have left their fair queue because of a long permit (see fair_step_aside.go).
func (q *poll) heldByOwnLimit(tr *track) bool {
	return q.held(tr, TenantRate) || q.held(tr, TenantCap) || q.held(tr, LaneCap) || q.hasAside(tr) ||
		(q.pool.keyedJobs > 0 && (q.held(tr, LockBusy) || q.held(tr, KeyRate) || q.held(tr, KeyCap) || q.held(tr, KeyPaused)))
}

// notePassed records in q.passed the lanes with jobs that are already blocked by their own limits. It runs
// before the poll claims anything, so that the poll's own claims are not the cause.
func (q *poll) notePassed() {
	for _, l := range q.pool.lanes {
		q.passed[l.rank] = slices.ContainsFunc(l.busy, q.heldByOwnLimit)
	}
}

func (setAsideRule) leasesByTrack() bool { return false }

// renewLeases updates the poll leases (see the top of this file) after a poll has been served. next computes each
// new lease from the old one and from what blocked the poll.
func (s *State) renewLeases(q *poll, next func(l *lane, was, found reserve.Lease, hasRoom bool, now Instant) reserve.Lease) {
	var all [2 * MaxLanes]reserve.Lease
	s.findBlockages(q, &s.fair.passed, s.t, all[:], nil)
	s.fair.passed.clear()
	for _, l := range q.pool.lanes {
		if !q.requests(l) {
			continue
		}
		found, room := all[l.rank], min(int64(q.op.MaxItems-len(q.result.Claims)), q.left[l.rank])
		if l.batch.Shared && q.op.Batch {
			room = min(l.callsFor(int64(q.op.MaxItems-len(q.result.Claims))), room)
		}
		found.Slots *= max(room, 1)
		if q.tenant == nil {
			for lease := range q.leases(l) {
				q.result.leased = q.result.leased || (found.Blocked && lease.RenewAt(found) <= s.t)
				*lease = next(l, *lease, found, room > 0, s.t)
			}
			continue
		}
		for f := range q.tenant.flowsIn(l) {
			if f.has(fromJobs) && q.mayServe(f) {
				q.result.leased = q.result.leased || (found.Blocked && f.row.lease.RenewAt(found) <= s.t)
				s.fair.setLease(f, next(l, f.row.lease, found, room > 0, s.t))
			}
		}
	}
}

// nextLease returns the poll lease that replaces was, given the blockage that the poll found.
func (q *poll) nextLease(l *lane, was, found reserve.Lease, hasRoom bool, now Instant) reserve.Lease {
	if q.cut && was.Live(now) { // visitLimit ended the poll early, so keep the earlier blockage
		found.Blocked, found.Lacked, found.Slots = found.Blocked || was.Blocked, found.Lacked.Or(was.Lacked), max(found.Slots, was.Slots)
	}
	if q.passed[l.rank] && found.Blocked && !hasRoom {
		return was.AfterPassing(found, now)
	}
	return was.After(found, hasRoom, len(q.result.Claims) > 0, now)
}

// leaseDue returns when a waiting poll that finds this blockage in a lane should be logged to renew its poll leases.
func (q *poll) leaseDue(l *lane, found reserve.Lease) Instant {
	if !found.Blocked {
		return logtime.Never
	}
	at := logtime.Never
	if q.tenant == nil {
		for lease := range q.leases(l) {
			at = min(at, lease.RenewAt(found))
		}
		return at
	}
	for f := range q.tenant.flowsIn(l) {
		if f.has(fromJobs) && q.mayServe(f) {
			at = min(at, f.row.lease.RenewAt(found))
		}
	}
	return at
}

// Leased reports whether the poll found blocked jobs whose poll lease, which sets their tokens or slots aside, was
// due for renewal. Such a poll was worth logging even if it claimed nothing.
func (r *NextDueResult) Leased() bool { return r.leased }

// setLease replaces the flow's poll lease. Its jobs keep their position.
func (s *scheduler) setLease(f *flow, to reserve.Lease) {
	was := f.row.lease
	if was == to {
		return
	}
	own := f.row.sources[fromJobs]
	moves, tag := own.state.queued() && was.Pins() != to.Pins(), int64(0)
	if moves {
		c := f.class(own.state.class())
		tag = c.Tag(f.storedAs(fromJobs), own.key)
		c.Remove(f.position(fromJobs))
	}
	f.indexLease(-1)
	row := s.writeFlow(f)
	row.lease = to
	f.indexLease(1)
	if moves {
		c := f.class(own.state.class())
		row.sources[fromJobs].key = c.Key(f.storedAs(fromJobs), tag)
		c.Insert(f.position(fromJobs))
	}
	f.indexAside(s.t)
}

// inheritLease copies a tenant's poll lease when its jobs move to another flow of the same lane, unless that flow's
// lease lasts at least as long.
func (s *scheduler) inheritLease(to, from *flow) {
	if to.lane == from.lane && to.row.lease.Until < from.row.lease.Until {
		s.setLease(to, from.row.lease)
	}
}

// indexLease adds the flow's poll lease to pool.leases if n is 1, and removes it if n is -1.
func (f *flow) indexLease(n int64) {
	if !f.row.lease.Pins() {
		return
	}
	f.lane.pinned += n
	if n > 0 {
		f.lane.pool.leases.Set(flowTimer{f.row.lease.Until, f})
	} else {
		f.lane.pool.leases.Delete(flowTimer{f.row.lease.Until, f})
	}
}

// storedAs returns the source under which the fair queue stores src: fairqueue.Pinned for jobs whose flow has
// its own poll lease, and otherwise src.
func (f *flow) storedAs(src source) source {
	if src == fromJobs && f.row.lease.Pins() {
		return fairqueue.Pinned
	}
	return src
}

// endLeases clears up to wakeLimit of the flows' expired poll leases, so that their jobs are no longer queued as
// fairqueue.Pinned. It keeps the Renewed and Polled times, which size the next lease and show whether there is a
// worker.
func (s *scheduler) endLeases(p *pool) {
	for range wakeLimit {
		next, ok := p.leases.Min()
		if !ok || next.at > s.t {
			return
		}
		s.setLease(next.flow, reserve.Lease{Renewed: next.flow.row.lease.Renewed, Polled: next.flow.row.lease.Polled})
		s.markDirty(next.flow)
	}
}

// forgetLacked clears Lacked in all poll leases, because it holds bucket indexes, which a new policy may change.
func (s *scheduler) forgetLacked(p *pool) {
	for _, l := range p.lanes {
		l.lease.Lacked = limit.Mask{}
		for _, tr := range l.tracks {
			tr.categoryLease.Lacked = limit.Mask{}
		}
	}
	collection.Scan(p.leases, func(at flowTimer) bool {
		s.writeFlow(at.flow).lease.Lacked = limit.Mask{}
		return true
	})
}

// leaseEnded reports whether a flow's poll lease has expired by now but has not yet been cleared by endLeases.
func (p *pool) leaseEnded(now Instant) bool {
	next, ok := p.leases.Min()
	return ok && next.at <= now
}
