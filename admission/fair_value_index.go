package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
)

// This file keeps the lines for all_tenants values (see fair_value.go) in step with their work: turns, timers and rows.

// indexInLine adds work that is parked on a value, or has a ticket for it, to the value's line if n is 1, and removes it
// if n is -1. It ignores other work.
func (w keyedWork) indexInLine(n int) {
	at, ticket := w.parking(), w.ticket()
	if !at.onValue() && ticket.Key == "" {
		return
	}
	f, src := w.flow(), w.source()
	v := &f.lane.pool.values
	t := v.turnFor(w, cmp.Or(ticket.Key, at.key))
	if t.seat(f, src) == nil {
		t.seats = append(t.seats, lineSeat{flow: f, source: src})
	}
	seat, line := t.seat(f, src), t.in.line
	switch {
	case ticket.Key == "":
		seat.parked += n
		setOrDelete(v.parked, lineWork{line.num, f.num, src, 0, w}, n > 0)
	case n > 0:
		seat.ticket = w.seq
	default:
		seat.ticket = 0
	}
	if ticket.Kept != "" {
		setOrDelete(v.holds, lineWork{line: line.num, until: ticket.Until, keyedWork: w}, n > 0)
		t.in.holds += n
	}
	if ticket.Kept != "" && !ticket.Yields && w.queue != nil {
		t.claims += n
		setOrDelete(v.claiming, t, t.claims > 0)
	}
	for bucket, tokens := range ticket.Kept.All() {
		of := keptIn{bucket, ticket.Yields}
		putIn(&t.in.kept, of, t.in.kept[of]+int64(n)*tokens)
	}
	switch {
	case w.queue != nil:
		f.tenant.chargeJobs(int64(n)*(valueLineBytes+valueShareBytes), int64(n)*valueLineBytes)
	case f.lane.pool.featureLevel.has(shareValues):
		f.tenant.chargeWaiters(int64(n) * (valueLineBytes + valueShareBytes))
	default:
		f.tenant.chargeWaiters(int64(n) * valueLineBytes)
	}
	t.seats = slices.DeleteFunc(t.seats, func(s lineSeat) bool { return s.parked == 0 && s.ticket == 0 })
	if len(t.seats) == 0 { // the work often returns in the same log entry, and then keeps its tenant's tag
		v.emptied = append(v.emptied, t)
	}
	v.setWaiting(t, slices.ContainsFunc(t.seats, lineSeat.waits))
	v.markChanged(line)
}

// turnFor returns the turn of the work's tenant in the line for the work's value of a key, and creates what is missing.
// A new turn goes behind those that wait, unless the work has had a turn that it could not use.
func (v *valueLines) turnFor(w keyedWork, key string) *turn {
	f, id := w.flow(), keyID{name: key}
	id.value, _ = w.keys().Get(key)
	line := v.byValue[id]
	if line == nil {
		v.nums++
		line = &valueLine{keyID: id, num: v.nums, at: logtime.Never}
		putIn(&v.byValue, id, line)
		if stored, ok := v.rows.Get(line.row()); ok {
			line.served, line.shares = Instant(stored.Tag), valueShares{stored.Credits, stored.Owed, Instant(stored.Seq)}
			v.setTimer(line, stored.At)
		}
		v.rows.Set(line.row())
	}
	in := line.in(f.lane)
	if in == nil {
		v.nums++
		in = &laneLine{line: line, lane: f.lane, num: v.nums}
		line.lanes = append(line.lanes, in)
		stored, _ := v.rows.Get(in.row())
		in.floor, in.seq, in.pace = stored.Tag, stored.Seq, linePace{stored.Bucket, stored.At}
	}
	t := v.turns[turnID{in, f.tenant}]
	if t != nil {
		return t
	}
	t = &turn{turnID: turnID{in, f.tenant}, tag: in.floor}
	putIn(&v.turns, t.turnID, t)
	in.turns++
	if stored, ok := v.rows.Get(t.row()); ok { // only in a restore
		t.tag, t.seq = stored.Tag, stored.Seq
	} else if w.ticket().Missed {
		v.store(t)
	} else {
		v.charge(t, w)
	}
	return t
}

// charge moves a turn back by what a grant to the work costs in the pool's fairness unit, over its tenant's weight.
func (v *valueLines) charge(t *turn, w keyedWork) {
	t.in.seq++
	v.moveTurn(t, t.caughtUp()+w.step(), t.in.seq)
}

func (w keyedWork) step() int64 {
	f := w.flow()
	return f.amountOf(new(w.usage()), f.kind()) / f.tenant.config.weight
}

func (v *valueLines) moveTurn(t *turn, tag int64, seq uint64) {
	waited := t.waiting
	v.setWaiting(t, false)
	v.claiming.Delete(t)
	t.tag, t.seq = tag, seq
	v.store(t)
	setOrDelete(v.claiming, t, t.claims > 0)
	v.setWaiting(t, waited)
}

// caughtUp returns the tag, raised to the floor, so that a tenant earns no credit while it has nothing waiting.
func (t *turn) caughtUp() int64 { return t.in.floor + max(t.tag-t.in.floor, 0) }

func (v *valueLines) setWaiting(t *turn, waits bool) {
	switch {
	case waits == t.waiting:
		return
	case waits:
		t.in.waiting++
	default:
		t.in.waiting--
	}
	t.waiting = waits
	setOrDelete(v.waiting, t, waits)
}

func (v *valueLines) store(t *turn) {
	v.rows.Set(t.row())
	v.rows.Set(t.in.row())
}

func (v *valueLines) setTimer(l *valueLine, at Instant) {
	if at == l.at {
		return
	}
	v.timers.Delete(l)
	l.at = at
	setOrDelete(v.timers, l, at != logtime.Never)
	v.rows.Set(l.row())
}

// nextTimer returns the earliest timer of any line, or Never.
func (v *valueLines) nextTimer() Instant {
	if len(v.byValue) > 0 {
		if l, ok := v.timers.Min(); ok {
			return l.at
		}
	}
	return logtime.Never
}

// markChanged has the line's timer computed again.
func (v *valueLines) markChanged(l *valueLine) {
	if l != nil && !l.changed {
		l.changed = true
		v.changed = append(v.changed, l)
	}
}

// signal is markChanged for the lines of these keys, whose tokens may have come back early.
func (v *valueLines) signal(keys Keys) {
	if len(v.byValue) == 0 {
		return
	}
	for name, value := range keys.All() {
		v.markChanged(v.byValue[keyID{name, value}])
	}
}

// signalAll is signal for every line.
func (v *valueLines) signalAll() {
	//unordered: each line's timer is computed by itself
	for _, l := range v.byValue {
		v.markChanged(l)
	}
}

// settle ends a log entry. It drops the turns and lines that have no work left, and updates the other lines' timers.
func (v *valueLines) settle(now Instant) {
	if len(v.changed)+len(v.emptied) == 0 {
		return
	}
	v.updateTimers(now)
	for _, t := range v.emptied {
		if len(t.seats) == 0 && v.turns[t.turnID] == t {
			v.drop(t)
		}
	}
	clear(v.emptied)
	v.emptied = v.emptied[:0]
}

func (v *valueLines) drop(t *turn) {
	in, line := t.in, t.in.line
	delete(v.turns, t.turnID)
	v.rows.Delete(t.row())
	in.turns--
	if in.turns > 0 {
		return
	}
	v.rows.Delete(in.row())
	line.lanes = slices.DeleteFunc(line.lanes, func(other *laneLine) bool { return other == in })
	if len(line.lanes) == 0 {
		v.rows.Delete(line.row())
		delete(v.byValue, line.keyID)
	}
}
