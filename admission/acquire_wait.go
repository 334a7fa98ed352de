package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// addWaiter puts an ask in line.
func (s *State) addWaiter(a *pendingAcquire) {
	op, f := a.op, a.flow
	s.registerFlow(f)
	s.positions++
	s.seq++
	w := &waiter{
		key: WaiterKey{s.index, s.positions}, seq: s.seq, flow: f, Usage: op.usage(), ttl: op.TTL, settle: op.Settle,
		rateOnly: op.RateOnly, requestID: op.RequestID, digest: op.digest(), worker: op.WorkerID, nonce: op.Nonce,
		askedAt: s.w, lock: f.tenant.lockFor(op.LockKey), job: f.tenant.jobFor(op.DedupeKey), jobKey: op.DedupeKey,
	}
	if !s.featureLevel.has(waitersKeepCategory) {
		w.Category = ""
	}
	s.insertWaiter(w, &waiterRow{version: s.version, waiter: w, until: s.lease().Add(op.MaxWait), parked: s.waiters.parksUntil(w)})
	a.result.Decision.Waiter = w.key
	s.fair.requeue(f)
}

// insertWaiter enters a waiter with its row into the state.
func (s *State) insertWaiter(w *waiter, row *waiterRow) {
	w.row = row
	s.waiters.rows.Load(row)
	t := w.flow.tenant
	t.pool.waiting++
	t.pool.mostWaiting.move(t.waiting, t.waiting+1)
	t.waiting++
	w.flow.lane.waiters++
	w.indexCost(true)
	t.pool.deadlines.Set(deadline{w.ends(), w})
	if w.requestID != "" {
		s.waiters.byID.Set(requestKey{t.pool.num, t.id, w.requestID}, w)
	}
	if w.lock != nil {
		w.lock.waiters++
	}
	if w.job != nil {
		w.job.waiters = append(w.job.waiters, w)
	}
	s.setIdle(t, 0, false)
	if w.attached() {
		s.waiters.activate(w)
	}
}

// retryWaiter is for an Acquire of which an earlier try is in line.
func (s *State) retryWaiter(w *waiter, op *Acquire, res *AcquireResult) {
	if op.MaxWait > 0 {
		s.waiters.attach(w, op.MaxWait)
	} else {
		s.startProbe(w, res)
	}
}

// detachedFor is how long a waiter that nobody listens for keeps its place.
const detachedFor = 5 * time.Second

// detach notes that nobody listens for the waiter. One that can't be found again
// ends at once.
func (s *State) detach(w *waiter) {
	if w.requestID == "" {
		s.endWait(w, s.refusalOf(w))
		return
	}
	if w.attached() {
		s.waiters.setDeadline(w, w.row.until, s.lease().Add(detachedFor))
		s.waiters.deactivate(w)
	}
}

// detachAll is for a new leader, to whom nobody listens yet.
func (s *State) detachAll() {
	var all []*waiter
	collection.Scan(s.waiters.rows, func(row *waiterRow) bool {
		all = append(all, row.waiter)
		return true
	})
	for _, w := range all {
		s.detach(w)
	}
}

// endWait takes the waiter out of the state and tells how its wait ended.
func (s *State) endWait(w *waiter, d Decision) *AcquireResult {
	if w.attached() {
		s.waiters.deactivate(w)
	}
	t := w.flow.tenant
	s.waiters.rows.Delete(w.row)
	t.pool.waiting--
	t.pool.mostWaiting.move(t.waiting, t.waiting-1)
	t.waiting--
	w.flow.lane.waiters--
	w.indexCost(false)
	t.pool.deadlines.Delete(deadline{w.ends(), w})
	if w.requestID != "" {
		s.waiters.byID.Delete(requestKey{t.pool.num, t.id, w.requestID})
	}
	w.leaveLock()
	w.leaveJob()
	s.noteIdle(t)
	w.end = &AcquireResult{Decision: d}
	s.waitEnds = append(s.waitEnds, WaitEnd{w.key, t.pool.name, t.id, w.end})
	return w.end
}

// refusalOf returns why the waiter is not granted now. A poll may have brought a waiter
// forward that came with due entries of its demand: then that held it, though it comes
// later now. One that is to be served by the next entry is held by its own place.
func (s *State) refusalOf(w *waiter) Decision {
	c := s.checkLimits(w.flow, w.need(), s.t)
	if p := c.pool; c.reason == ReasonNone && p.reserved &&
		(w.flow.goesAfter(w.need(), p.reserver) || p.reserver.Flow.headWaiter(p.reserver.Source) == w) {
		c = s.newLimitCheck(w.flow, w.need(), s.t)
		c.holder = &p.reserver
		c.run()
	}
	if c.reason == ReasonNone && (w.row.parked != 0 || c.pool.hasTracks()) { // it has only just become free to go
		c.add(cmp.Or(onlyIf(w.row.parked != 0, KeyRate), PoolRate), Limit{Name: "waiting", Scope: ScopePool, Asked: 1}, logtime.Never)
	}
	return Decision{Shed: c.shed()}
}

// reviewWaiters looks again at so many waiters, those of some tenants, after their
// policy changed: what can never be granted any more is told so.
func (s *State) reviewWaiters(left int64, whose func(*tenant) bool) {
	if left == 0 {
		return
	}
	var lost []*waiter
	collection.Scan(s.waiters.rows, func(row *waiterRow) bool {
		w := row.waiter
		if !whose(w.flow.tenant) {
			return true
		}
		left--
		if s.checkLimits(w.flow, w.need(), s.t).final {
			lost = append(lost, w)
		}
		return left > 0
	})
	s.endTogether(lost)
}

// endTogether ends waits, all told what held them before any ends: it may be another
// of them.
func (s *State) endTogether(all []*waiter) {
	decisions := make([]Decision, len(all))
	for i, w := range all {
		decisions[i] = s.refusalOf(w)
	}
	for i, w := range all {
		s.endWait(w, decisions[i])
	}
}

// endLimit bounds the waits whose time is up that end in one log entry; the next goes
// on. Each is told all that held it, which costs more than a permit that expires.
const endLimit = 500

// endWaits ends the waits whose time is up and that this entry could not grant, a
// bounded number; the next entry goes on, from another pool.
func (s *State) endWaits() {
	budget, n := endLimit, len(s.pools.list)
	for i := range n {
		p := s.pools.list[(int(s.index%uint64(n))+i)%n]
		budget = s.endWaitsOf(p, budget)
		p.reserved, p.reserver = false, position{}
	}
	s.fair.requeueDirty()
}

// endWaitsOf ends those of one pool, oldest first, and returns the budget that is
// left.
func (s *State) endWaitsOf(p *pool, budget int) int {
	var over []*waiter
	collection.Scan(p.deadlines, func(next deadline) bool {
		if budget == 0 || next.at > s.lease() {
			return false
		}
		budget--
		over = append(over, next.waiter)
		return true
	})
	s.endTogether(over)
	return budget
}

// Ended returns how the waits that the last entry ended have ended, in the order
// in which they did. It holds until the next Apply.
func (s *State) Ended() []WaitEnd { return s.waitEnds }

// A glance is an Acquire that would not wait, of which an earlier try is in line. It
// stands there for this one entry, and is told what came of it.
type probe struct {
	result *AcquireResult
	waiter *waiter
	// detached is until when the place was kept without anybody listening, or 0.
	detached Instant
}

// startProbe lets a waiter be served in this entry, though nobody may listen for it.
func (s *State) startProbe(w *waiter, r *AcquireResult) {
	s.probes = append(s.probes, probe{r, w, w.row.detached})
	if !w.attached() {
		s.waiters.attach(w, 0)
	}
}

// finishProbes answers them once everything is given out.
func (s *State) finishProbes() {
	if len(s.probes) == 0 {
		return
	}
	for _, p := range s.probes {
		if p.waiter.end == nil {
			p.result.Decision = s.refusalOf(p.waiter)
			continue
		}
		p.result.Decision = p.waiter.end.Decision
		p.result.Decision.Replayed = p.result.Decision.Shed == nil
	}
	for _, p := range s.probes {
		if p.detached != 0 && p.waiter.end == nil {
			s.waiters.setDeadline(p.waiter, p.waiter.row.until, p.detached)
			s.waiters.deactivate(p.waiter)
		}
	}
	clear(s.probes)
	s.probes = s.probes[:0]
	s.fair.requeueDirty()
}

// predictProbe replaces the place in line of an Acquire that would not wait by what it would
// be told at that moment: why it is refused, or nothing if it would be granted.
func (s *State) predictProbe(r *AcquireResult, op *Acquire, at Instant) {
	w := s.waiters.get(r.Decision.Waiter)
	if w == nil || op.MaxWait > 0 {
		return
	}
	r.Decision = Decision{}
	if c := s.checkLimits(w.flow, w.need(), at); len(c.blocking) > 0 {
		r.Decision.Shed = c.shed()
	}
}
