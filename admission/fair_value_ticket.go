package admission

import (
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file issues tickets to the work in the line for a value; see fair_value.go.
//
// Work with a ticket may still lack a slot or a worker, so the ticket "holds" its tokens: the line leaves them in the bucket. The
// hold lasts as long as the bucket takes to fill, and costs the tenant its turn. So a ticket that is never used takes no
// more from the others than a grant would. After the hold, the work may still take any tokens that no higher lane needs.
//
// Work that visibly cannot go, for example because its tenant is at its cap, gets a ticket without a hold, and the line goes
// on at once. Its tenant pays for the turn only at the grant. If the tokens are gone by then, see fair_missed.go.

// ticketLimit bounds the tickets and ended holds of one dispatch; the rest carries over.
const ticketLimit = 2000

// firstWork returns the work that gets the line's next ticket, if any.
func (v *valueLines) firstWork(l *valueLine) (t *turn, first keyedWork, ok bool) {
	in := l.firstWaiting()
	if in == nil {
		return nil, first, false
	}
	t, _ = collection.AtOrAfter(v.waiting, in.front())
	for _, seat := range t.seats {
		if !seat.waits() {
			continue
		}
		own, _ := collection.AtOrAfter(v.parked, lineWork{line: l.num, flow: seat.flow.num, source: seat.source})
		if !ok || own.seq < first.seq {
			first, ok = own.keyedWork, true
		}
	}
	return t, first, ok
}

// firstHold returns the line's hold that ends first. Its time is Never if there is none.
func (v *valueLines) firstHold(l *valueLine) lineWork {
	if first, ok := collection.AtOrAfter(v.holds, lineWork{line: l.num}); ok && first.line == l.num {
		return first
	}
	return lineWork{until: logtime.Never}
}

// eachBucket visits the value's buckets that could give the work its tokens. A policy edit can leave none.
func (l *valueLine) eachBucket(w keyedWork, now Instant, visit func(*limit.Bucket)) {
	for b := range w.flow().buckets(now).Buckets(limit.KeyScope, new(w.usage())) {
		if b.AllTenants() && b.Key() == l.name && b.Charge() > 0 && !b.TooSmall(b.Charge(), 0) {
			visit(&b)
		}
	}
}

// tokensAt returns when the value's buckets have the work's tokens, beyond those that earlier tickets hold.
func (l *valueLine) tokensAt(w keyedWork, now Instant) Instant {
	at, rank := now, w.flow().lane.rank
	l.eachBucket(w, now, func(b *limit.Bucket) {
		switch kept, paced := l.kept(b, rank, false), l.pacedFor(w, b); {
		case b.Shortage(0, 0) == limit.Blocked: // the work must leave the line, to be reported as blocked
		case b.TooSmall(b.Charge(), kept):
			at = logtime.Never
		case !b.Gives(b.Charge(), kept+withheld(b, paced, now)):
			at = max(at, b.ReadyAt(b.Charge(), kept), pacedAt(b, paced, kept, now), now+1)
		}
	})
	return at
}

// updateTimers computes the timers of the lines that have changed.
func (v *valueLines) updateTimers(now Instant) {
	for _, l := range v.changed {
		at := v.firstHold(l).until
		if t, w, ok := v.firstWork(l); ok {
			ready := l.tokensAt(w, now)
			if ready > now && !v.behindClaim(t) { // the lane has used its tokens up, so the next ones start a new pace
				v.setPace(t.in, linePace{})
			}
			at = min(at, ready)
		}
		v.setTimer(l, at)
		l.changed = false
	}
	clear(v.changed)
	v.changed = v.changed[:0]
}

// issueNext runs after each change in a dispatch, so that a value's next work competes for the next slot. It skips the lines
// in which an earlier ticket still holds tokens: that ticket's tenant may have the next turn too. It reports whether it issued any.
func (d *dispatch) issueNext() (issued bool) {
	v := &d.pool.values
	if len(v.changed) == 0 {
		return false
	}
	lines := slices.SortedFunc(slices.Values(v.changed), compareValues)
	v.updateTimers(d.s.t)
	for _, l := range lines {
		if l.at <= d.s.t && d.tickets < ticketLimit && !l.holdsAhead() {
			d.tickets++
			issued = d.issueFrom(l) || issued
		}
	}
	return issued
}

// holdsAhead reports whether a ticket holds tokens in the first waiting lane or a higher one.
func (l *valueLine) holdsAhead() bool {
	first := l.firstWaiting()
	return slices.ContainsFunc(l.lanes, func(in *laneLine) bool { return in.holds > 0 && (first == nil || in.lane.rank <= first.lane.rank) })
}

// issueTickets lets each line whose timer is due issue tickets, until one has a hold. It reports whether any did.
func (d *dispatch) issueTickets() (issued bool) {
	v := &d.pool.values
	if len(v.byValue) == 0 || (len(d.polls) == 0 && d.pool.waiting == 0 && !d.acquires) { // nobody could use a ticket
		return false
	}
	v.updateTimers(d.s.t)
	var due []*valueLine
	collection.Scan(v.timers, func(l *valueLine) bool {
		if l.at > d.s.t || d.tickets >= ticketLimit {
			return false
		}
		d.tickets++
		due = append(due, l)
		return true
	})
	for _, l := range due {
		d.endHolds(l)
		issued = d.issueFrom(l) || issued
		v.markChanged(l)
	}
	return issued
}

// endHolds ends the line's holds whose time is over.
func (d *dispatch) endHolds(l *valueLine) {
	v := &d.pool.values
	for first := v.firstHold(l); first.until <= d.s.t && d.tickets < ticketLimit; first = v.firstHold(l) {
		d.tickets++
		ticket := first.ticket()
		if l.owes(first.keyedWork.flow().lane) && !ticket.Yields {
			first.keyedWork.flow().shareValue(new(first.usage()), valueUnused, d.s.t)
		}
		if first.outranksOwedLanes(d.polls, d.s.t) {
			ticket.Until, ticket.Yields = d.s.t.Add(reserve.RecheckAfter), true
		} else {
			ticket.Kept, ticket.Yields, ticket.Missed = "", false, first.waiter != nil
		}
		d.s.setTicket(first.keyedWork, ticket)
	}
}

// outranksOwedLanes reports whether work whose hold has ended goes on holding its tokens from lower lanes, because it waits
// only for a slot or a poll. A lane that is owed its min_share gets those first, and would otherwise take the tokens each time.
func (w keyedWork) outranksOwedLanes(polls []*poll, now Instant) bool {
	f := w.flow()
	p := f.lane.pool
	if len(p.sharing) == 0 || p.sharing[len(p.sharing)-1].rank <= f.lane.rank || !f.row.sources[w.source()].state.queued() {
		return false
	}
	var l limitList
	l.start(f, &need{Usage: w.usage()}, laneYield|poolTokens, now)
	return (w.waiter != nil || f.wantedBy(polls, now)) && l.firstReason() == ReasonNone
}

func (d *dispatch) issueFrom(l *valueLine) (issued bool) {
	for {
		t, w, ok := d.pool.values.firstWork(l)
		if !ok || l.tokensAt(w, d.s.t) > d.s.t {
			return issued
		}
		issued = true
		if d.issue(t, w) || d.tickets >= ticketLimit {
			return true
		}
		d.tickets++
	}
}

// issue returns a turn's first work to its flow, and reports whether its ticket has a hold.
func (d *dispatch) issue(t *turn, w keyedWork) (holds bool) {
	v, f, line := &d.pool.values, w.flow(), t.in.line
	defer d.requeue(f.tenant)
	if t.tag-t.in.floor > 0 {
		t.in.floor = t.tag
		v.store(t)
	}
	d.s.unpark(w)
	ticket := TicketRow{Key: line.name, Missed: w.ticket().Missed}
	d.s.setTicket(w, ticket)
	d.s.parkIfRefused(w)
	if w.ticket().Key == "" { // it waits for its lock or another key now
		return false
	}
	tokens, hold := line.holdFor(w, d.s.t)
	switch why, _ := d.pool.reservation().ownHold(f, w.source(), nil, d.s.t); {
	case why != ReasonNone || !f.accumulates(w.source(), new(w.usage()), d.s.t) || w.lacksTokensUntil(d.s.t, d.s.t.Add(hold)):
		hold = 0
	case w.queue == nil || f.expectsWorker(d.polls, d.s.t):
	case ticket.Missed: // a long poll that is never logged may be waiting for it
		hold = min(hold, reserve.RecheckAfter)
	default:
		hold = 0
	}
	ticket.Missed = hold == 0
	if hold > 0 {
		ticket.Kept, ticket.Issued, ticket.Until = NewAmounts(tokens), d.s.t, d.s.t.Add(hold)
		v.charge(t, w)
	}
	d.s.setTicket(w, ticket)
	if hold > 0 {
		v.startPace(t, w, d.s.t)
	}
	return hold > 0
}

// holdFor returns the tokens that a ticket holds, and for how long. The bucket that has room for the fewest sets the time,
// or a daily limit that is far from reached would keep the tokens of a faster bucket for a day.
func (l *valueLine) holdFor(w keyedWork, now Instant) (tokens map[string]int64, hold time.Duration) {
	tokens = map[string]int64{}
	fewest := int64(math.MaxInt64)
	l.eachBucket(w, now, func(b *limit.Bucket) {
		tokens[b.Name()] = b.Charge()
		if room := l.free(b) / b.Charge(); room < fewest || (room == fewest && fillTime(b) > hold) {
			fewest, hold = room, fillTime(b)
		}
	})
	return tokens, hold
}

// free returns the bucket's tokens that no ticket holds.
func (l *valueLine) free(b *limit.Bucket) int64 {
	return max(b.Available()-l.kept(b, 2*MaxLanes, false), 0)
}

// fillTime returns how long an empty bucket takes to fill. A concurrent bucket has no such time.
func fillTime(b *limit.Bucket) time.Duration {
	if b.Rate() == 0 {
		return reserve.RecheckAfter
	}
	return time.Duration(max(mulDiv(int64(b.Numbers().Period), b.Capacity(), b.Rate(), int64(MaxPeriod)), 1))
}

// expectsWorker reports whether a worker polls for the flow's jobs, or is expected to.
func (f *flow) expectsWorker(polls []*poll, now Instant) bool {
	return f.wantedBy(polls, now) || f.hasWorker(now)
}

// wantedBy reports whether one of the polls, or a poll that waits, asks for the flow's jobs.
func (f *flow) wantedBy(polls []*poll, now Instant) bool {
	return f.leased(now) || slices.ContainsFunc(polls, func(q *poll) bool { return q.requests(f.lane) && q.mayServe(f) })
}

// useTicket runs before a grant to the work. If its ticket never had a hold, its tenant pays for the turn now.
func (w keyedWork) useTicket() {
	ticket := w.ticket()
	if ticket.Key == "" {
		return
	}
	v := &w.flow().lane.pool.values
	t := v.turnFor(w, ticket.Key)
	t.in.line.served = ticket.Issued
	v.rows.Set(t.in.line.row())
	if ticket.Until == 0 {
		v.charge(t, w)
	}
}

// nextTurn returns the parking for a queue that has used its ticket, if other tenants are in its line, or zero. Otherwise
// the tokens that their tickets leave would go to whoever is first in the pool, and cost no turn. A lane that withholds
// tokens from lower ones needs the next ticket too.
func (w keyedWork) nextTurn(now Instant) (to parking) {
	key := w.ticket().Key
	if key == "" {
		return to
	}
	if in := w.flow().lane.pool.values.turnFor(w, key).in; in.turns > 1 || (in.pace.bucket != "" && in.aboveOthers()) {
		in.line.eachBucket(w, now, func(b *limit.Bucket) { to = parkingOnValue(b) })
	}
	return to
}

// returnTicket runs before work is parked. Once a hold has ended, the line issues another ticket for the same tokens. If the
// earlier ticket then takes them after all, the later one never had a chance, so its tenant gets the turn back.
func (w keyedWork) returnTicket(to parking) {
	ticket := w.ticket()
	if ticket.Until == 0 || !to.onValue() {
		return
	}
	v := &w.flow().lane.pool.values
	if t := v.turnFor(w, ticket.Key); t.in.line.served < ticket.Issued {
		v.moveTurn(t, t.tag-w.step(), t.seq)
	}
}

// unpark returns work from its line to its flow. A waiter may then have to wait for its lock.
func (s *State) unpark(w keyedWork) {
	if w.queue != nil {
		s.due.park(w.queue, parking{})
	} else {
		s.waiters.park(w.waiter, parking{})
	}
}

// parkIfRefused parks work that its lock or one of its tenant's keys refuses, which ends its ticket.
func (s *State) parkIfRefused(w keyedWork) {
	if w.queue != nil {
		s.due.parkOnKey(w.queue)
		return
	}
	if !w.waiter.queued { // it waits for its lock, and has no ticket
		return
	}
	if to := s.waiters.parkingOf(w.waiter, s.t); to.parked() {
		s.waiters.park(w.waiter, to)
	}
}

// setTicket replaces the ticket of work that is in its flow's queue. It ignores a waiter that waits for its lock.
func (s *State) setTicket(w keyedWork, to TicketRow) {
	if w.waiter != nil && !w.waiter.queued {
		return
	}
	w.indexTurn(-1)
	if w.queue != nil {
		s.due.writeQueue(w.queue).ticket = to
	} else {
		s.waiters.writeWaiter(w.waiter).ticket = to
	}
	w.indexTurn(1)
}

// ended returns what remains of a ticket when its work leaves its flow's queue.
func (c TicketRow) ended() TicketRow { return TicketRow{Missed: c.Missed} }
