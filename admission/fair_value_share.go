package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file gives a lane its min_share of a busy all_tenants value; see fair_value.go and fair_min_share.go.
//
// Each such lane has a credit in the value's line. Other lanes' use of the value raises it, and the lane's own use lowers it.
// A lane that is owed gets the next ticket. The credit lasts as long as the line, because a lane that asks for one large job
// at a time would otherwise lose its debt between them.
//
// The share is of the value's bucket that is closest to its limit. As in a pool, a rate is shared by tokens, and a concurrent
// bucket by the time for which they are held. Both are counted as time of the whole bucket, in percent of a nanosecond.

// valueShares is the account of a line's lanes that have a min_share. It changes only with a grant, a release or an unused
// hold, and since is the time of the last.
type valueShares struct {
	credits Amounts
	owed    Names
	since   Instant
}

// owes reports whether the lane has had less than its min_share of the value.
func (l *valueLine) owes(to *lane) bool { return to.minShare != nil && l.shares.owed.Has(to.name) }

// goesBefore reports whether the lane's tickets keep tokens from the lane with that rank.
func (l *laneLine) goesBefore(rank int) bool {
	return l.lane.rank < rank || (l.lane.rank > rank && l.line.owes(l.lane))
}

// owedTicket reports whether the lane's next ticket goes before those of higher lanes. It gets one at a time, because only
// the grant settles its account.
func (l *laneLine) owedTicket() bool { return l.waiting > 0 && l.holds == 0 && l.line.owes(l.lane) }

// valueEvent is what changes a valueShares.
type valueEvent uint8

const (
	// valueGranted comes before the grant takes its tokens, and valueReleased before a concurrent bucket gets them back. At
	// both, the permit is not among the bucket's holders.
	valueGranted valueEvent = iota
	valueReleased
	// valueUnused is the end of an owed lane's hold. It counts as a grant, or higher lanes would lose tokens to each ticket.
	valueUnused
)

// shareValue books an event of the flow's work in the line of its value, if there is one.
func (f *flow) shareValue(u *limit.Usage, event valueEvent, now Instant) {
	const most = 100 * int64(MaxPeriod)
	p := f.lane.pool
	line, b := f.tightestValue(u, now)
	if line == nil || (event == valueReleased && !b.Concurrent()) {
		return
	}
	full := int64(fillTime(&b))
	used := max(mulDiv(full, b.Charge(), b.Capacity(), full), 1)
	credits, owed := map[string]int64{}, []string{}
	for _, l := range p.sharing {
		credit, _ := line.shares.credits.Get(l.name)
		percent, own := l.minShare.percent, l == f.lane
		switch {
		case own && event == valueUnused:
			credit = min(credit, 0) - used*(100-percent)
		case b.Concurrent():
			credit += l.heldCredit(&b, f.lane, event, line.shares.sinceLast(now))
		case own: // a lane that was not owed got what no higher lane wanted, so it owes only this grant
			credit = min(max(credit, 0), 100*full) - used*(100-percent)
		default:
			credit = min(credit, 100*full) + used*percent
		}
		in := line.in(l)
		if !own && (in == nil || in.waiting+in.holds == 0) { // it saves up nothing without work that could go
			credit = min(credit, 0)
		}
		if credit != 0 {
			credits[l.name] = within(credit, most)
		}
		isOwed := credit > 0
		if b.Concurrent() && !(own && event == valueUnused) { // as in isOwedSlot, only a fraction of a token needs credit
			_, held := l.heldOf(&b, f.lane, event == valueGranted)
			short := percent*b.Capacity() - 100*held
			isOwed = short >= 100 || (short > 0 && credit > 0)
		}
		if isOwed {
			owed = append(owed, l.name)
		}
	}
	line.shares = valueShares{NewAmounts(credits), NewNames(owed), now}
	p.values.rows.Set(line.row())
	p.values.markChanged(line)
}

// sinceLast returns the time since the last event, or 0 at the first.
func (s *valueShares) sinceLast(now Instant) time.Duration {
	if s.since == 0 {
		return 0
	}
	return now.Sub(s.since)
}

// heldOf returns the tokens that are held of a concurrent value, in all and by the lane. If with is set, those include the
// bucket's charge, for a permit of the lane by.
func (l *lane) heldOf(b *limit.Bucket, by *lane, with bool) (all, own int64) {
	all, own = b.HeldBefore(turnAt(2*MaxLanes, entitled)), l.holds(b)
	if with {
		all += b.Charge()
	}
	if with && l == by {
		own += b.Charge()
	}
	return all, own
}

// heldCredit returns the credit that the lane has earned of a concurrent value in the time before an event. As in
// updateShares, what it held beyond its share, rounded up, was free, and no more than one token earns any.
func (l *lane) heldCredit(b *limit.Bucket, by *lane, event valueEvent, d time.Duration) int64 {
	all, own := l.heldOf(b, by, event == valueReleased)
	due := l.minShare.percent * all
	return min(due-100*min(own, (due+99)/100), 100) * (int64(min(d, MaxPeriod)) / b.Capacity())
}

// tightestValue returns the usage's all_tenants bucket that has room for the fewest such grants, and its line. The line is
// nil if there is none, or if no lane has a share of it.
func (f *flow) tightestValue(u *limit.Usage, now Instant) (line *valueLine, tightest limit.Bucket) {
	p := f.lane.pool
	if p.sharing == nil || len(p.values.byValue) == 0 || !p.featureLevel.has(shareValues) {
		return nil, tightest
	}
	var fewest int64
	for b := range f.buckets(now).Buckets(limit.KeyScope, u) {
		if !b.AllTenants() || b.Charge() == 0 || b.Capacity() == 0 {
			continue
		}
		if room := b.Available() / b.Charge(); line == nil || room < fewest || (room == fewest && fillTime(&b) > fillTime(&tightest)) {
			line, tightest, fewest = p.values.lineOf(&b), b, room
		}
	}
	return line, tightest
}

// chargeValueShares raises the charge of the waiters that are in a line when shareValues begins.
func (wl *waitList) chargeValueShares() {
	for _, row := range wl.rows.Items() {
		if w := row.waiter.work(); w.parking().onValue() || w.ticket().Key != "" {
			w.flow().tenant.chargeWaiters(valueShareBytes)
		}
	}
}
