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
// that such a bucket refuses is parked in the value's line, which has a fair order of its own: lanes by rank, unless
// one is owed its min_share, a lane's tenants by weighted turn, and a tenant's work by arrival.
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
	// waiting has the turns that can get a ticket, and claiming those whose jobs have a ticket that keeps tokens.
	waiting, claiming collection.Tree[*turn]
	// parked has the work in the lines, and holds the tickets that keep tokens.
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
		parked: collection.NewTree(lineWorkLess), holds: collection.NewTree(lineWorkLess), claiming: collection.NewTree(turnLess),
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
	// served is the TicketRow.Issued of the latest ticket that led to a grant.
	served Instant
	shares valueShares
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
	// kept has the tokens that the lane's tickets hold, and holds counts those tickets.
	holds int
	kept  map[keptIn]int64
	pace  linePace
}

// keptIn names a bucket, and whether tickets hold its tokens only from lower lanes; see TicketRow.Yields.
type keptIn struct {
	bucket string
	yields bool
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
	// claims counts the tickets of its jobs that hold tokens from its own lane.
	claims int
}

// lineSeat counts the work of one source in a turn. ticket is the seq of the work that has its ticket, or 0.
type lineSeat struct {
	flow   *flow
	source source
	parked int
	ticket uint64
}

func (s lineSeat) waits() bool { return s.parked > 0 && s.ticket == 0 }

// lineWork is a key in valueLines.parked, which leaves until at 0, and in valueLines.holds, which leaves flow and source at 0.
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

func compareValues(a, b *valueLine) int {
	return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.value, b.value))
}

func valueTimerLess(a, b *valueLine) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), compareValues(a, b)) < 0
}

// onValue reports whether the work is parked in the line for a value of p.key.
func (p parking) onValue() bool { return p.Shared && p.Bucket == "" }

// valueParking returns the parking for work that an all_tenants bucket refuses, or zero.
func (w keyedWork) valueParking(n *need, b *limit.Bucket, now Instant) parking {
	f := w.flow()
	if b.Gives(b.Charge(), 0) && !f.behindOnValue(n, b, b.Charge(), now) {
		return parking{}
	}
	if f.hasTicket(n, f.lane.pool.values.lineOf(b)) && w.lacksTokensUntil(now, now.Add(fillTime(b))) {
		return parking{} // the line would save up tokens for it again and again, in vain
	}
	return parkingOnValue(b)
}

func parkingOnValue(b *limit.Bucket) parking {
	return parking{key: b.Key(), ParkingRow: ParkingRow{Shared: true, Reason: uint8(rateReasonOf(b))}}
}

// firstNeedsLine reports whether the flow's first job must be parked in a value's line. When a value's tokens run out, that
// is true of every tenant's job for it at once, so a dispatch parks only as many as parkLimit allows.
func (f *flow) firstNeedsLine(now Instant) bool {
	return f.tenant.keyedJobs > 0 && !f.ring.empty() && f.firstQueue().keyParking(nil, now).onValue()
}

// needsSharedValue reports whether the usage takes from an all_tenants bucket.
func (f *flow) needsSharedValue(u *limit.Usage, now Instant) bool {
	for b := range f.buckets(now).Buckets(limit.KeyScope, u) {
		if b.AllTenants() && b.Charge() > 0 {
			return true
		}
	}
	return false
}

// hasTicket reports whether n has a ticket of the line, which may be nil.
func (f *flow) hasTicket(n *need, l *valueLine) bool {
	if l == nil {
		return false
	}
	seat := f.lane.pool.values.turns[turnID{l.in(f.lane), f.tenant}].seat(f, n.source())
	return seat != nil && seat.ticket != 0 && seat.ticket == n.keyOrder()
}

// lacksTokensUntil reports whether a POOL or TENANT bucket refuses the work until after a time. A concurrent bucket has no
// such time, so it counts if a long permit is in the way.
func (w keyedWork) lacksTokensUntil(now, until Instant) bool {
	return w.ratesReadyAt(now) > until || now >= w.bound(now).all
}

// ratesReadyAt returns when the POOL and TENANT buckets that are not concurrent have the work's tokens. A job that joins a
// shared call needs fewer buckets.
func (w keyedWork) ratesReadyAt(now Instant) (at Instant) {
	f, u := w.flow(), w.usage()
	if w.queue != nil && f.lane.batch.Shared {
		u.Role = limit.Rides
	}
	for b := range f.buckets(now).Buckets(limit.PoolScope|limit.TenantScope, &u) {
		if b.Charge() > 0 && !b.Concurrent() {
			at = max(at, b.ReadyAt(b.Charge(), 0))
		}
	}
	return at
}

// noteReturnToLine records when a head with a ticket may have to wait in its value's line again, because its other
// tokens are near; see valueParking. That ends its set-asides.
func (h *head) noteReturnToLine(now Instant) {
	f := h.Flow
	if h.usage.Keys == "" || len(f.lane.pool.values.byValue) == 0 {
		return
	}
	var w keyedWork
	switch waiter := f.headWaiter(h.Source); {
	case waiter != nil:
		w = waiter.work()
	case h.jobs() && !f.ring.empty():
		w = f.firstQueue().work()
	default:
		return
	}
	if w.ticket().Key == "" {
		return
	}
	ready := w.ratesReadyAt(now)
	for b := range f.buckets(now).Buckets(limit.KeyScope, &h.usage) {
		if at := ready.Add(-fillTime(&b)); b.AllTenants() && ready != logtime.Never && at > now {
			h.keepsLessAt = min(h.keepsLessAt, at)
		}
	}
}

// lineOf returns the line for the value of an all_tenants bucket, or nil.
func (v *valueLines) lineOf(b *limit.Bucket) *valueLine { return v.byValue[keyID{b.Key(), b.Value()}] }

// behindOnValue reports whether n must leave the tokens that it asks of an all_tenants bucket to the work in its line.
// Work with a ticket leaves them only to higher lanes and to the holds of owed lanes, and to nobody if its own lane is owed.
// A bucket that has tokens to spare is not blamed for another; see spares.
func (f *flow) behindOnValue(n *need, b *limit.Bucket, asked int64, now Instant) bool {
	v := &f.lane.pool.values
	line, rank := v.lineOf(b), f.lane.rank
	if line == nil || asked == 0 {
		return false
	}
	if seat := v.turns[turnID{line.in(f.lane), f.tenant}].seat(f, n.source()); seat != nil && seat.ticket != 0 && seat.ticket == n.keyOrder() {
		if line.owes(f.lane) {
			return false
		}
		rank--
	} else if seat != nil && seat.parked > 0 {
		return !v.spares(line, b, asked, now)
	}
	ticketed := rank < f.lane.rank
	ahead := func(in *laneLine) bool {
		return (in.waiting > 0 && in.lane.rank <= rank) || (!ticketed && in.owedTicket())
	}
	if slices.ContainsFunc(line.lanes, ahead) {
		return !v.spares(line, b, asked, now)
	}
	kept := line.kept(b, f.lane.rank, ticketed)
	kept += withheld(b, line.pacedUntil(b, f.lane.rank), now)
	return kept > 0 && b.Shortage(asked, kept) != limit.None
}

// spares reports whether the line waits for another bucket of the value, and b has the asked tokens beyond what it needs.
func (v *valueLines) spares(l *valueLine, b *limit.Bucket, asked int64, now Instant) bool {
	kept := l.kept(b, 2*MaxLanes, false)
	if !b.Gives(asked, kept) {
		return false
	}
	_, first, ok := v.firstWork(l)
	if !ok {
		return false
	}
	needs, _ := b.ChargeFor(new(first.usage()))
	kept += withheld(b, l.pacedFor(first, b), now)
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

// firstWaiting returns the lane that gets the next ticket, or nil: the highest that is owed one, or else the highest that
// has a waiting turn.
func (l *valueLine) firstWaiting() (first *laneLine) {
	place := func(in *laneLine) int {
		if in.owedTicket() {
			return in.lane.rank - 2*MaxLanes
		}
		return in.lane.rank
	}
	for _, in := range l.lanes {
		if in.waiting > 0 && (first == nil || place(in) < place(first)) {
			first = in
		}
	}
	return first
}

// kept returns the tokens that tickets hold in a bucket from work in the lane with that rank. Work that has a ticket itself
// leaves none to its own lane. The tickets of an owed lane hold theirs from higher lanes too.
func (l *valueLine) kept(b *limit.Bucket, rank int, ticketed bool) (tokens int64) {
	for _, in := range l.lanes {
		if in.lane.rank < rank {
			tokens += in.kept[keptIn{b.Name(), true}]
		}
		if in.goesBefore(rank) || (in.lane.rank == rank && !ticketed) {
			tokens += in.kept[keptIn{b.Name(), false}]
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
