package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Remembers says whether the NextDue has the request id of an earlier one: its
// answer waits for nothing.
func (s *State) Remembers(op *NextDue) bool {
	p := s.pools.byName(op.Pool)
	if p == nil || op.RequestID == "" {
		return false
	}
	return p.seen.HasRequest("", op.RequestID)
}

// Idle is what a NextDue is answered that claims nothing: pass it to
// State.Shedding, to learn who is held back from this very call.
func (s *State) Idle(op *NextDue) *NextDueResult {
	_, res := s.preparePoll(op)
	return res
}

// PollDelay says whether a NextDue would be served at that moment (0), or after
// what time it is worth asking again; ok is false if only an event can help.
// It may be early, never late.
func (s *State) PollDelay(at Instant, w Wall, op *NextDue) (wait time.Duration, ok bool) {
	q, _ := s.preparePoll(op)
	if q == nil {
		return 0, true // to be told
	}
	at, soonest := max(at, s.t), logtime.Never
	if ends, found := q.nextLinger(); found {
		soonest = min(soonest, at.Add(max(ends.Sub(w), 0)))
	}
	if woken, found := q.nextTokens(); found {
		soonest = min(soonest, woken)
	}
	var holder *position
	if first, reserved := s.fair.reservation(q.pool, at); reserved {
		holder = &first
	}
	var gate entryGate
	stale := q.pool.yieldStale(at, w)
	for _, l := range q.pool.lanes {
		if due, found := q.nextDue(l); found && q.wants(l) {
			soonest = min(soonest, at.Add(max(due.Sub(w), 0)))
		}
		for k := range classCount {
			if q.wants(l) && (!l.yielding || stale) && l.slotFor(k) && !gate.closed {
				soonest = min(soonest, s.entryTokensAt(q, l, k, &gate, holder, at))
			}
		}
	}
	if soonest == logtime.Never {
		return 0, false
	}
	return max(soonest.Sub(at), 0), true
}

// AwaitsRoom says whether work is due for a NextDue that only what others hold keeps
// from it: a permit that ends may be what it waits for.
func (s *State) AwaitsRoom(op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	for _, tr := range q.pool.tracks {
		if q.wants(tr.lane) && !tr.lane.yielding && q.awaitsRoom(tr) {
			return true
		}
	}
	return false
}

func (q *poll) awaitsRoom(tr *track) bool {
	for k := range classCount {
		if _, ok := q.first(tr, k); ok {
			return true
		}
	}
	if q.tenant == nil {
		return tr.held[TenantCap].entries+tr.held[LaneCap].entries > 0
	}
	f := q.tenant.flowOn(tr)
	if f.row == nil {
		return false
	}
	at := f.row.sources[fromEntries].state
	return at == heldFor(TenantCap) || at == heldFor(LaneCap)
}

// HasRoom says whether a NextDue could be served at that moment, had it work.
func (s *State) HasRoom(at Instant, op *NextDue) bool {
	q, _ := s.preparePoll(op)
	if q == nil {
		return false
	}
	if _, reserved := s.fair.reservation(q.pool, max(at, s.t)); reserved {
		return false
	}
	for _, tr := range q.pool.tracks {
		if l := tr.lane; q.wants(l) && !l.yielding && l.slotFor(entitled) && l.shortage(nil, tr.oneItem(), max(at, s.t)) == 0 {
			return true
		}
	}
	return false
}

// dormantLook bounds the queues in a lane among which those are looked for that
// matter to one poll.
const dormantLook = 64

// nextDue returns when the lane's next queue comes due that the poll may be served
// from, or something more of one whose entries wait for enough of them. It may be
// early.
func (q *poll) nextDue(l *lane) (due Wall, ok bool) {
	due, ok = firstDue(l.dormant, func(f *flow) bool { return q.mayServe(f.tenant) })
	if l.batch.Linger == 0 {
		return due, ok
	}
	more, ripens := firstDue(l.counting, func(f *flow) bool { return q.mayServe(f.tenant) && f.lingers() })
	if ripens && (!ok || more < due) {
		return more, true
	}
	return due, ok
}

// firstDue returns when the first queue of a demand that matters comes due. It may
// be early.
func firstDue(queues queuesDue, matters func(*flow) bool) (due Wall, ok bool) {
	looked := 0
	collection.Scan(queues, func(next queueDue) bool {
		looked++
		due, ok = next.at.first, looked == dormantLook || matters(next.queue.route.flow)
		return !ok
	})
	return due, ok
}

// nextTokens returns when tokens come for a demand that the poll may be served
// from.
func (q *poll) nextTokens() (at Instant, ok bool) {
	if q.tenant == nil {
		next, ok := q.pool.rates.Min()
		return next.at, ok
	}
	for _, f := range q.tenant.flows {
		if wake := f.row.sources[fromEntries].wakeAt; wake != 0 && (!ok || wake < at) {
			at, ok = wake, true
		}
	}
	return at, ok
}

// nextLinger returns when entries that the poll may be given have waited long
// enough for more.
func (q *poll) nextLinger() (ends Wall, ok bool) {
	if q.tenant == nil {
		next, ok := q.pool.lingering.Min()
		return next.at, ok
	}
	for _, f := range q.tenant.flows {
		if f.lingers() && (!ok || f.row.lingers < ends) {
			ends, ok = f.row.lingers, true
		}
	}
	return ends, ok
}

// servable returns the first demand of the class, and whether one could be served to the
// poll, if whoever reserves the pool's tokens does not come before.
func (s *State) servable(q *poll, tr *track, k classKind, holder *position) (position, bool) {
	first, ok := q.first(tr, k)
	if !ok || holder != nil && positionAfter(first, *holder) {
		return first, false
	}
	if q.tenant != nil {
		return first, !s.permits.nodeFull(q.op.Node, q.tenant)
	}
	n := tr.classes[k].Len(fromEntries)
	s.permits.fullOn(q.op.Node, q.pool, func(t *tenant) {
		if f := t.flowOn(tr); f.row != nil && f.row.sources[fromEntries].state == queuedAs(k) {
			n--
		}
	})
	return first, n > 0
}

// entryTokensAt returns when the first of a class's entries that the poll could be served
// will have the pool's tokens. It follows the dispatch, so that an entry behind one that lacks
// tokens wakes no poll in vain.
func (s *State) entryTokensAt(q *poll, l *lane, k classKind, gate *entryGate, holder *position, now Instant) Instant {
	var room [4]position
	firsts := room[:0]
	for _, tr := range l.tracks {
		if first, ok := s.servable(q, tr, k, holder); ok {
			firsts = append(firsts, first)
		}
	}
	slices.SortFunc(firsts, position.Compare)
	soonest := logtime.Never
	for _, first := range firsts {
		first = first.Flow.waiterOr(first, k)
		u := s.fair.headUsage(first.Flow, first.Source)
		if !gate.reserved(first, &u, now) {
			soonest = min(soonest, l.tokensAt(first.Flow, &u, now))
		}
		short := l.shortage(first.Flow, &u, now)
		soonest = min(soonest, l.firstTokensAt(first.Flow, &u, short&l.pool.buckets.Selective(), now)) // frees those behind it
		if !gate.passesOver(first, &u, short, now) {
			if short != 0 {
				gate.lacksCommon(&u)
				gate.closed = gate.closed || first.Source != fromEntries // a waiter reserves the pool
			}
			break
		}
	}
	return soonest
}

// NextDueIn returns the time until the pool's next entry comes due, or Absent.
func (s *State) NextDueIn(pool string, w Wall) time.Duration {
	p := s.pools.byName(pool)
	if p == nil {
		return Absent
	}
	if first, ok := p.comesDue(); ok {
		return ceilMillis(max(first.Sub(w), 0))
	}
	return Absent
}
