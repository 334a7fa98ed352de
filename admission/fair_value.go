package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A KEY bucket with all_tenants has one row for each value, such as a host, whatever the tenant. If the work for a busy
// value stayed in the fair queues, each token would wake every tenant, and all but one would be parked again. So work
// that such a bucket refuses is parked in the value's line, which has a fair order of its own: lanes by rank, a lane's
// tenants by weighted turn, and a tenant's work by arrival.
//
// When the bucket has tokens for the first work in that order, the line gives it a "ticket" (see fair_value_ticket.go). The work
// returns to its flow, and competes for everything else as usual. While any work waits in the line, only work with a ticket
// may take tokens. A source has at most one ticket in a line, so a token wakes one piece of work however many wait.
//
// The policy allows a request only one all_tenants key, so work is in at most one line.

// valueLines has a pool's lines. Only rows is replicated; the rest is rebuilt from it and from the rows of the work.
type valueLines struct {
	byValue map[keyID]*valueLine
	turns   map[turnID]*turn
	rows    collection.Tree[TurnRow]
	// waiting has the turns that have work that is next in its source, parked has that work, and holds the tickets that keep tokens.
	waiting       collection.Tree[*turn]
	parked, holds collection.Tree[lineWork]
	timers        collection.Tree[*valueLine]
	// changed and emptied are for settle. They are empty between log entries.
	changed []*valueLine
	emptied []*turn
	nums    uint64
}

func newValueLines() valueLines {
	return valueLines{
		rows: collection.NewTree(turnRowLess), waiting: collection.NewTree(turnLess), timers: collection.NewTree(valueTimerLess),
		parked: collection.NewTree(lineWorkLess), holds: collection.NewTree(lineWorkLess),
	}
}

// valueLine is the work of all tenants that waits for one value. It exists while it has parked work or tickets.
type valueLine struct {
	keyID
	// num groups the line's items in the trees. It differs between replicas, so it must not order anything else.
	num   uint64
	lanes []*laneLine
	// at is when to issue a ticket or end a hold. It may be too early, but never too late.
	at      Instant
	changed bool
}

// laneLine is one lane's part of a valueLine.
type laneLine struct {
	line *valueLine
	lane *lane
	num  uint64
	// floor is the tag of the latest ticket, and seq counts the turns given out.
	floor          int64
	seq            uint64
	turns, waiting int
	// kept has the tokens that the lane's tickets hold, by bucket name.
	kept map[string]int64
}

type turnID struct {
	in     *laneLine
	tenant *tenant
}

// turn is a tenant's place in a laneLine. The lowest tag goes next, and then the lowest seq.
type turn struct {
	turnID
	tag   int64
	seq   uint64
	seats []lineSeat
	// waiting means that a seat has parked work and no ticket.
	waiting bool
}

// lineSeat counts the work of one source in a turn. ticket is the seq of the work that has its ticket, or 0.
type lineSeat struct {
	flow   *flow
	source source
	parked int
	ticket uint64
}

func (s lineSeat) waits() bool { return s.parked > 0 && s.ticket == 0 }

// lineWork is a key in valueLines.parked, where until is 0, and in valueLines.holds, where flow and source are.
type lineWork struct {
	line, flow uint64
	source     source
	until      Instant
	keyedWork
}

func lineWorkLess(a, b lineWork) bool {
	return cmp.Or(
		cmp.Compare(a.line, b.line), cmp.Compare(a.flow, b.flow), cmp.Compare(a.source, b.source),
		cmp.Compare(a.until, b.until), cmp.Compare(a.seq, b.seq),
	) < 0
}

// turnLess compares tags by their difference, so a line that is never empty can let them wrap around.
func turnLess(a, b *turn) bool {
	switch {
	case a.in != b.in:
		return a.in.num < b.in.num
	case a.tenant == nil || b.tenant == nil: // see laneLine.front
		return a.tenant == nil && b.tenant != nil
	}
	return cmp.Or(cmp.Compare(a.tag-b.tag, 0), cmp.Compare(a.seq, b.seq), cmp.Compare(a.tenant.id, b.tenant.id)) < 0
}

func valueTimerLess(a, b *valueLine) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.name, b.name), cmp.Compare(a.value, b.value)) < 0
}

// onValue reports whether the work is parked in the line for a value of p.key.
func (p parking) onValue() bool { return p.Shared && p.Bucket == "" }

// valueParking returns the parking for work that an all_tenants bucket refuses, or zero.
func (f *flow) valueParking(n *need, b *limit.Bucket, now Instant) parking {
	if b.Gives(b.Charge(), 0) && !f.behindOnValue(n, b, b.Charge(), now) {
		return parking{}
	}
	if f.hasTicket(n, f.lane.pool.values.lineOf(b)) && f.lacksTokensUntil(&n.Usage, now, now.Add(fillTime(b))) {
		return parking{} // the line would save up tokens for it again and again, in vain
	}
	return parking{key: b.Key(), ParkingRow: ParkingRow{Shared: true, Reason: uint8(rateReasonOf(b))}}
}

// firstNeedsLine reports whether the flow's first job must be parked in a value's line. When a value's tokens run out, that
// is true of every tenant's job for it at once, so a dispatch parks only as many as parkLimit allows.
func (f *flow) firstNeedsLine(now Instant) bool {
	return f.tenant.keyedJobs > 0 && !f.ring.empty() && f.firstQueue().keyParking(nil, now).onValue()
}

// hasTicket reports whether n has a ticket of the line, which may be nil.
func (f *flow) hasTicket(n *need, l *valueLine) bool {
	if l == nil {
		return false
	}
	seat := f.lane.pool.values.turns[turnID{l.in(f.lane), f.tenant}].seat(f, n.source())
	return seat != nil && seat.ticket != 0 && seat.ticket == n.keyOrder()
}

// lacksTokensUntil reports whether a POOL or TENANT bucket refuses the usage until after a time. Concurrent buckets have no
// such time, and work that joins a shared call needs fewer buckets.
func (f *flow) lacksTokensUntil(u *limit.Usage, now, until Instant) bool {
	if f.lane.batch.Shared {
		return false
	}
	for b := range f.buckets(now).Buckets(limit.PoolScope|limit.TenantScope, u) {
		if b.Charge() > 0 && !b.Concurrent() && b.ReadyAt(b.Charge(), 0) > until {
			return true
		}
	}
	return false
}

// lineOf returns the line for the value of an all_tenants bucket, or nil.
func (v *valueLines) lineOf(b *limit.Bucket) *valueLine { return v.byValue[keyID{b.Key(), b.Value()}] }

// behindOnValue reports whether n must leave the tokens that it asks of an all_tenants bucket to the work in its line.
// Work with a ticket leaves them only to higher lanes.
func (f *flow) behindOnValue(n *need, b *limit.Bucket, asked int64, now Instant) bool {
	v := &f.lane.pool.values
	line, rank := v.lineOf(b), f.lane.rank
	if line == nil || asked == 0 {
		return false
	}
	if seat := v.turns[turnID{line.in(f.lane), f.tenant}].seat(f, n.source()); seat != nil && seat.ticket != 0 && seat.ticket == n.keyOrder() {
		rank--
	} else if seat != nil && seat.parked > 0 {
		return !v.spares(line, b, asked, now)
	}
	if first := line.firstWaiting(); first != nil && first.lane.rank <= rank {
		return !v.spares(line, b, asked, now)
	}
	kept := line.kept(b, rank)
	return kept > 0 && b.Shortage(asked, kept) != limit.None
}

// spares reports whether the line waits for another bucket of the value, and b has the asked tokens beyond what it needs.
func (v *valueLines) spares(l *valueLine, b *limit.Bucket, asked int64, now Instant) bool {
	kept := l.kept(b, MaxLanes)
	if !b.Gives(asked, kept) {
		return false
	}
	_, first, ok := v.firstWork(l)
	if !ok {
		return false
	}
	needs, _ := b.ChargeFor(new(first.usage()))
	return b.Gives(asked, kept+needs) && l.tokensAt(first, now) > now
}

// in returns the lane's part of the line, or nil.
func (l *valueLine) in(of *lane) *laneLine {
	for _, in := range l.lanes {
		if in.lane == of {
			return in
		}
	}
	return nil
}

// front returns a search key that is before all of the lane's turns.
func (l *laneLine) front() *turn { return &turn{turnID: turnID{in: l}} }

// firstWaiting returns the highest lane that has a waiting turn, or nil.
func (l *valueLine) firstWaiting() (first *laneLine) {
	for _, in := range l.lanes {
		if in.waiting > 0 && (first == nil || in.lane.rank < first.lane.rank) {
			first = in
		}
	}
	return first
}

// kept returns the tokens that tickets hold in a bucket, in the lanes down to rank.
func (l *valueLine) kept(b *limit.Bucket, rank int) (tokens int64) {
	for _, in := range l.lanes {
		if in.lane.rank <= rank {
			tokens += in.kept[b.Name()]
		}
	}
	return tokens
}

// seat returns the source's seat, or nil. The turn may be nil.
func (t *turn) seat(f *flow, src source) *lineSeat {
	for i := 0; t != nil && i < len(t.seats); i++ {
		if seat := &t.seats[i]; seat.flow == f && seat.source == src {
			return seat
		}
	}
	return nil
}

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
	}
	for bucket, tokens := range ticket.Kept.All() {
		putIn(&t.in.kept, bucket, t.in.kept[bucket]+int64(n)*tokens)
	}
	if w.queue != nil {
		f.tenant.chargeJobs(int64(n) * valueLineBytes)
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
		in.floor, in.seq = stored.Tag, stored.Seq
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
	f, waited := w.flow(), t.waiting
	v.setWaiting(t, false)
	t.catchUp()
	t.in.seq++
	t.tag, t.seq = t.tag+f.amountOf(new(w.usage()), f.kind())/f.tenant.config.weight, t.in.seq
	v.store(t)
	v.setWaiting(t, waited)
}

// catchUp raises the tag to the floor, so that a tenant earns no credit while it has nothing waiting.
func (t *turn) catchUp() {
	if t.tag-t.in.floor < 0 {
		t.tag = t.in.floor
	}
}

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
