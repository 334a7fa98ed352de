package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A poll that waits is not in the log, so the engine cannot see that due entries have a worker. A poll that
// leaves entries behind for lack of tokens or slots therefore leaves a lease. While it lasts, those entries
// have their cost set aside, as waiters do. Entries that nobody polls have no lease and cost the others
// nothing. PollDelay has the leader log a waiting poll when its lease needs renewing.

// pollLease is the lease of the polls for one lane, or of the polls for one tenant on one of its flows.
type pollLease struct {
	// renewed is when a poll last changed the lease, and until is when it ends.
	renewed, until Instant
	// blocked means that a limit held those entries. lacked are the POOL buckets among the limits, and slots
	// is the poll's remaining room if slots were.
	blocked bool
	lacked  limit.Mask
	slots   int64
	// spare means that the last poll had room left, so its worker is not what the entries wait for.
	spare bool
	// polled is when the last poll was logged, even if it left no lease.
	polled Instant
}

// A lease lasts three times the interval between its polls, within these bounds. So it suits a worker that
// polls on a timer, and ends soon after a busy one stops.
const (
	shortestLease = 2 * time.Second
	longestLease  = time.Minute
	// promptLease is the longest that keeps more than one slot. Unlike tokens, idle slots are lost.
	promptLease = 3 * time.Second
)

func (l pollLease) live(now Instant) bool { return now < l.until }

// pins reports whether a flow with this lease is stored as fairqueue.Pinned. endLeases clears until.
func (l pollLease) pins() bool { return l.until != 0 }

// waitsForPool reports whether the lease's entries compete with waiters now, and so hold the virtual time back.
func (l pollLease) waitsForPool(now Instant) bool {
	return l.live(now) && (l.lacked.Any() || l.slots > 0)
}

// renewAt returns when a poll that finds this blockage should be logged to keep the lease.
func (l pollLease) renewAt(found pollLease) Instant {
	if found.lacked.AndNot(l.lacked).Any() || found.slots > 0 && l.slots == 0 {
		return 0
	}
	return min(l.renewed.Add(l.until.Sub(l.renewed)/2), l.until)
}

// after returns the lease after a poll that found this blockage. A poll without room left may come from a
// worker that is now busy, so it extends the lease by the least. One that claimed nothing never shortens it:
// two workers on slow timers can poll close together.
func (l pollLease) after(found pollLease, hasRoom, claimed bool, now Instant) pollLease {
	length := shortestLease
	if gap := now.Sub(l.renewed); l.renewed != 0 && gap <= longestLease {
		length = min(max(3*gap, shortestLease), longestLease)
	}
	found.polled, found.spare = max(now, 1), hasRoom
	if found.renewed, found.until = found.polled, l.until; claimed {
		found.until = min(l.until, now.Add(length))
	}
	switch {
	case found.blocked && hasRoom:
		found.until = max(found.until, now.Add(length))
	case found.blocked || l.blocked && l.live(now): // the set-aside itself may be why this one was not blocked
		found.until = max(found.until, now.Add(shortestLease))
	case !l.live(now):
		return pollLease{polled: found.polled}
	}
	if found.until.Sub(now) > promptLease {
		found.slots = min(found.slots, 1)
	}
	return found
}

// leaseFor returns the live leases that cover a source of the flow, merged.
func (f *flow) leaseFor(src source, now Instant) (merged pollLease) {
	if src != fromEntries {
		return merged
	}
	if f.lane.lease.live(now) {
		merged = f.lane.lease
	}
	if own := f.row.lease; own.pins() {
		merged.until, merged.lacked, merged.slots = max(merged.until, own.until), merged.lacked.Or(own.lacked), max(merged.slots, own.slots)
		merged.spare = merged.spare || own.spare
	}
	return merged
}

// hasWorker reports whether a worker will come for the flow's due entries, even if it is too busy to keep a lease:
// one has polled for them within the longest lease, or is still running a job.
func (f *flow) hasWorker(now Instant) bool {
	comes := func(l pollLease, running int64) bool {
		return l.polled != 0 && (now < l.polled.Add(longestLease) || running > 0)
	}
	return comes(f.lane.lease, f.lane.claims) || comes(f.row.lease, f.active)
}

// limitSavedTurns keeps leased entries from lagging behind a tag that was served by more turns than can be set
// aside for them. Otherwise a slow worker would hold the virtual time back without bound, and whoever took the
// rest meanwhile would be that far behind every arrival.
func (s *scheduler) limitSavedTurns(c *class, served int64) {
	for moved := 0; moved < movedPerGrant && s.limitFirstPinned(c, served); {
		moved++
	}
	if !c.lane.lease.waitsForPool(s.t) {
		return
	}
	if first, ok := c.First(fromEntries); ok && first.Tag < served {
		c.Serve(served-first.Flow.savedTurns(c.kind, c.lane.lease, s.t), false)
	}
}

// movedPerGrant bounds the pinned flows that one grant moves. If it moved only one, that one would go behind a
// flow that lags more, each time that its turn has come.
const movedPerGrant = 8

// limitFirstPinned moves the first pinned flow up to the turns that it may save, and reports whether it had more.
func (s *scheduler) limitFirstPinned(c *class, served int64) bool {
	first, ok := c.First(fairqueue.Pinned)
	if !ok || first.Tag >= served {
		return false
	}
	f, least := first.Flow, served
	for src := fromWaiters; src <= fromRateWaiters; src++ { // under protect, a call can be served far past them
		if waiter, ok := c.First(src); ok {
			least = min(least, waiter.Tag)
		}
	}
	for i := range s.passed { // also in another track
		if h := &s.passed[i]; !h.entries() && h.turn == c.lane.turn(c.kind) && h.lacks.And(h.keeps).Overlaps(f.track.takes) {
			least = min(least, c.Local(h.Tag))
		}
	}
	if least -= f.savedTurns(c.kind, f.row.lease, s.t); first.Tag >= least {
		return false
	}
	c.Remove(f.position(fromEntries))
	s.writeFlow(f).sources[fromEntries].key = least
	c.Insert(f.position(fromEntries))
	return true
}

// savedTurns returns how far the flow's tag would advance with all the entries that a lease can set aside.
func (f *flow) savedTurns(k classKind, lease pollLease, now Instant) int64 {
	turns, spec := lease.slots, grantSpec{Usage: f.headUsage(fromEntries)}
	for b := range f.lane.pool.buckets.View(now).Buckets(limit.PoolScope, &spec.Usage) {
		if lease.lacked.Has(&b) && b.Charge() > 0 {
			turns = max(turns, b.Capacity()/b.Charge())
		}
	}
	return mulDiv(turns, f.amountOf(&spec, k), f.tenant.config.weight, maxLead)
}

// awaited reports whether any of the lane's due entries may have a lease.
func (l *lane) awaited(now Instant) bool { return l.lease.live(now) || l.pinned > 0 }

// blockages returns, by lane rank, what holds the due entries that the poll requests, whether or not it has
// room left. Only blocked, lacked and slots (0 or 1) are set. visit is called for each head that it could take.
func (s *State) blockages(q *poll, now Instant, visit func(head, setAsides)) (found [2 * MaxLanes]pollLease) {
	p := q.pool
	if q.ignoresRoom = true; p.sharesCapacity() || visit != nil {
		s.walk(p, []*poll{q}, now, func(h head, ahead setAsides) bool {
			if !h.polled {
				return true
			}
			own := &found[h.Flow.lane.rank]
			own.blocked, own.lacked = own.blocked || !h.ready(), own.lacked.Or(h.stuck).Or(h.lacks)
			if h.lacksSlot {
				own.slots = 1
			}
			if visit != nil {
				visit(h, ahead)
			}
			return true
		})
	}
	for _, l := range p.lanes {
		if !q.requests(l) || l.yielding {
			continue
		}
		own := &found[l.rank]
		for _, tr := range l.busy {
			if q.held(tr, PoolRate) { // parked until a window ends
				own.blocked, own.lacked = true, own.lacked.Or(p.buckets.Fixed())
			}
			own.blocked = own.blocked || q.held(tr, TenantRate) || q.held(tr, TenantCap) || q.held(tr, LaneCap) ||
				p.keyedEntries > 0 && (q.held(tr, LockBusy) || q.held(tr, KeyRate))
		}
	}
	return found
}

// renewLeases updates the leases of a poll that has been served.
func (s *State) renewLeases(q *poll) {
	all := s.blockages(q, s.t, nil)
	for _, l := range q.pool.lanes {
		if !q.requests(l) {
			continue
		}
		found, room := all[l.rank], min(int64(q.op.MaxItems-len(q.result.Claims)), q.left[l.rank])
		found.slots *= max(room, 1)
		if q.tenant == nil {
			q.result.leased = q.result.leased || found.blocked && l.lease.renewAt(found) <= s.t
			l.lease = q.nextLease(l.lease, found, room > 0, s.t)
			continue
		}
		for f := range q.tenant.flowsIn(l) {
			if f.has(fromEntries) {
				q.result.leased = q.result.leased || found.blocked && f.row.lease.renewAt(found) <= s.t
				s.fair.setLease(f, q.nextLease(f.row.lease, found, room > 0, s.t))
			}
		}
	}
}

// nextLease returns the lease after the poll. A burst can bring more tokens than one poll claims, and the rest
// would go to later work. So a bucket that bursts stays lacked while the polls keep up with its rate: each claim
// extends the lease by the time that its tokens stand for, and a worker may be an eighth of a period late.
func (q *poll) nextLease(was, found pollLease, hasRoom bool, now Instant) pollLease {
	next := was.after(found, hasRoom, len(q.result.Claims) > 0, now)
	dropped := was.lacked.AndNot(found.lacked)
	if !dropped.Any() || !was.live(now) {
		return next
	}
	var earned, grace time.Duration
	for i := range q.result.Claims {
		c, longest := &q.result.Claims[i], time.Duration(0)
		for b := range q.pool.buckets.View(now).Buckets(limit.PoolScope, &limit.Usage{Cost: max(c.Cost, 1), Costs: c.Costs, Category: c.Category}) {
			if period := b.Numbers().Period; b.Bursts() && dropped.Has(&b) && b.Charge() > 0 {
				next.lacked.Add(&b)
				longest = max(longest, time.Duration(mulDiv(b.Charge(), int64(period), b.Capacity(), int64(shortestLease))))
				grace = max(grace, period/8)
			}
		}
		earned += longest
	}
	if grace > 0 {
		next.until = min(was.until.Add(earned), now.Add(min(earned+grace, shortestLease)))
	}
	return next
}

// leaseDue returns when a poll that finds this blockage in a lane should be logged to renew its leases.
func (q *poll) leaseDue(l *lane, found pollLease) Instant {
	if !found.blocked {
		return logtime.Never
	}
	if q.tenant == nil {
		return l.lease.renewAt(found)
	}
	at := logtime.Never
	for f := range q.tenant.flowsIn(l) {
		if f.has(fromEntries) {
			at = min(at, f.row.lease.renewAt(found))
		}
	}
	return at
}

// Leased reports whether the poll had due entries that it could not claim yet, and was logged so that their
// tokens or slots are set aside. The caller should go on waiting.
func (r *NextDueResult) Leased() bool { return r.leased }

// setLease replaces the flow's lease. Its due entries keep their position.
func (s *scheduler) setLease(f *flow, to pollLease) {
	was := f.row.lease
	if was == to {
		return
	}
	own := f.row.sources[fromEntries]
	moves, tag := own.state.queued() && was.pins() != to.pins(), int64(0)
	if moves {
		c := f.class(own.state.class())
		tag = c.Tag(f.storedAs(fromEntries), own.key)
		c.Remove(f.position(fromEntries))
	}
	f.indexLease(-1)
	row := s.writeFlow(f)
	row.lease = to
	f.indexLease(1)
	if moves {
		c := f.class(own.state.class())
		row.sources[fromEntries].key = c.Key(f.storedAs(fromEntries), tag)
		c.Insert(f.position(fromEntries))
	}
}

// inheritLease lets a tenant's lease follow its entries to another flow of the same lane.
func (s *scheduler) inheritLease(to, from *flow) {
	if to.lane == from.lane && to.row.lease.until < from.row.lease.until {
		s.setLease(to, from.row.lease)
	}
}

// indexLease adds the flow's lease to pool.leases if n is 1, and removes it if n is -1.
func (f *flow) indexLease(n int64) {
	if !f.row.lease.pins() {
		return
	}
	if f.lane.pinned += n; n > 0 {
		f.lane.pool.leases.Set(flowTimer{f.row.lease.until, f})
	} else {
		f.lane.pool.leases.Delete(flowTimer{f.row.lease.until, f})
	}
}

// storedAs returns the source under which the fair queue stores a source of the flow.
func (f *flow) storedAs(src source) source {
	if src == fromEntries && f.row.lease.pins() {
		return fairqueue.Pinned
	}
	return src
}

// endLeases unpins the flows whose lease has ended. They remember when it was renewed.
func (s *scheduler) endLeases(p *pool) {
	for range wakeLimit {
		next, ok := p.leases.Min()
		if !ok || next.at > s.t {
			return
		}
		s.setLease(next.flow, pollLease{renewed: next.flow.row.lease.renewed, polled: next.flow.row.lease.polled})
		s.markDirty(next.flow)
	}
}

// forgetLacked clears the leases' buckets, whose indexes a new policy may change.
func (s *scheduler) forgetLacked(p *pool) {
	for _, l := range p.lanes {
		l.lease.lacked = limit.Mask{}
	}
	collection.Scan(p.leases, func(at flowTimer) bool {
		s.writeFlow(at.flow).lease.lacked = limit.Mask{}
		return true
	})
}

// leaseEnded reports whether a log entry at that instant would unpin a flow.
func (p *pool) leaseEnded(now Instant) bool {
	next, ok := p.leases.Min()
	return ok && next.at <= now
}
