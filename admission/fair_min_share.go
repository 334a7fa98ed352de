package admission

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file gives a lane its min_share.
//
// A lane that has had less than its share is "owed", and moves to the front of pool.order. Dispatch and every read walk
// that order, so they treat it as the highest lane until a grant has settled the account. Caps, pauses, yields and a
// tenant's own limits follow lane.rank, and stay strict.
//
// The share is of whatever is scarce, so a lane has two kinds of credit. If queued work lacks a POOL rate, the tokens of
// that bucket count. Otherwise time on the slots in use does, which also covers workers and concurrent buckets. Counting
// grants instead would give a lane of long jobs nearly all slots. A bucket's credit or debt counts only for the tracks that
// take from it, so a lane can be in pool.order twice: in front for the tracks that are owed, and at its rank for the rest.
//
// For example, take a share of 10% and one worker. After an urgent job of 9 s the lane has 0.9 s of credit, and goes first.
// Its job runs for 5 s and costs it 4.5 s, so it is owed again after another 36 s of urgent jobs.
//
// Invariants:
//   - The order depends only on stored state, never on the time of a read. So a refusal needs no log write.
//   - The order changes only between the passes of a dispatch, so the set-asides of one pass agree on it.
//   - A lane keeps credit only while it has queued work that could use it.
//   - What no higher lane wanted is free, so a lane that ran alone owes at most its latest grant.

// minShare is the account of a lane with a min_share. Amounts are in percent: a token, or a slot for a microsecond, is 100.
type minShare struct {
	percent int64
	// owed is the result of lane.owing when the order was last set. Unless it is zero, place is the index in pool.order of
	// the tracks that it covers.
	owed  owing
	place int
	// queued is lane.wantsShare as of since.
	queued bool
	// slotCredit is the credit of slot time at since. From then on it changes by slotRate each microsecond.
	slotCredit, slotRate int64
	since                Instant
	// tokenCredit is the credit in each POOL bucket, by index, and depth how far below its reserve the lane may go there.
	tokenCredit, depth []int64
	// scarce are the POOL rates that any lane's queued work lacked after the last dispatch. wanted are those among them
	// that this lane's work needs, unless that work lacks a slot too.
	scarce, wanted limit.Mask
}

// configureShares applies the lanes' min_share. An account survives an edit unless its share or the POOL buckets change.
func (p *pool) configureShares(cfg *PoolPolicy, bucketsChanged bool) {
	p.sharing = nil
	for rank, l := range p.lanes {
		percent := cfg.Lanes[rank].MinShare
		if percent == 0 {
			l.minShare = nil
			continue
		}
		if l.minShare == nil || l.minShare.percent != percent || bucketsChanged {
			n := p.buckets.Len(ScopePool)
			l.minShare = &minShare{percent: percent, tokenCredit: make([]int64, n), depth: make([]int64, n)}
		}
		p.sharing = append(p.sharing, l)
	}
	p.orderLanes()
}

// owed reports whether some of the lane's work goes before the higher lanes now.
func (l *lane) owed() bool { return slices.ContainsFunc(l.busy, (*track).goesFirst) }

// goesFirst reports whether the track's work goes before the higher lanes now.
func (tr *track) goesFirst() bool { return tr.lane.minShare != nil && tr.lane.minShare.owed.covers(tr) }

// placeInOrder returns the index in pool.order at which the track is served.
func (tr *track) placeInOrder() int {
	if tr.goesFirst() {
		return tr.lane.minShare.place
	}
	return tr.lane.place
}

// slotPlace returns the index in pool.order that counts for the slots that are reserved for reported demand.
func (l *lane) slotPlace() int {
	if l.minShare != nil && l.minShare.owed.slots {
		return l.minShare.place
	}
	return l.place
}

// owing says what a lane is owed. The zero value is nothing.
type owing struct {
	// tokens are the scarce buckets that its work needs, and overdrawn those of which it has had more than its share.
	tokens, overdrawn limit.Mask
	slots             bool
	// reserves are the buckets in which it may go below its leave_tokens; see fair_share_reserve.go.
	reserves limit.Mask
}

// covers reports whether the lane is owed a grant in the track.
func (o *owing) covers(tr *track) bool {
	return !tr.takes.Overlaps(o.overdrawn) && (o.slots || tr.takes.Overlaps(o.tokens))
}

// owing returns what a lane with a min_share is owed, and whether that covers every track for new work.
func (l *lane) owing() (o owing, all bool) {
	m := l.minShare
	o.tokens, o.slots = m.wanted, l.isOwedSlot()
	for i := range m.scarce.Indexes() {
		if m.tokenCredit[i] < 0 {
			o.overdrawn = o.overdrawn.Or(limit.MaskOf(i))
		}
	}
	l.oweReserves(&o)
	some, all := o.covers(&l.track), o.covers(&l.track)
	for _, tr := range l.tracks {
		if tr.inUse {
			some, all = some || o.covers(tr), all && o.covers(tr)
		}
	}
	if !some {
		return owing{}, false
	}
	return o, all
}

// isOwedSlot reports whether a lane with a min_share has had less than that of the slots.
func (l *lane) isOwedSlot() bool {
	m, p := l.minShare, l.pool
	for _, own := range p.caps.OnLanes() { // a slot that leave_slots denies the lane must not be set aside for it
		if own.Rank <= l.rank && own.Room(&p.active) <= 0 {
			return false
		}
	}
	// Whole slots are owed at once. Only a fraction of a slot needs credit.
	short := m.percent*(p.active.Total()+1) - 100*p.active.In(l.rank)
	return short >= 100 || (short > 0 && m.slotCredit > 0)
}

// orderLanes puts the owed lanes first, and reports whether that may have changed the order. Among them, the most slot credit
// goes first. By rank, a higher one would keep taking the slot that a lower one has just released, and that lane cannot catch
// up with more slots later. A lane that is owed in only some of its tracks also keeps its own place, for the others.
func (p *pool) orderLanes() (changed bool) {
	if p.sharing == nil {
		return false
	}
	p.order = p.order[:0]
	var wholly [2 * MaxLanes]bool
	for _, l := range p.sharing {
		m, was := l.minShare, l.minShare.owed
		m.owed, wholly[l.rank] = l.owing()
		changed = changed || m.owed != was
		if m.owed != (owing{}) {
			p.order = append(p.order, l)
		}
	}
	slices.SortStableFunc(p.order, func(a, b *lane) int { return cmp.Compare(b.minShare.slotCredit, a.minShare.slotCredit) })
	for place, l := range p.order {
		changed = changed || l.minShare.place != place
		l.minShare.place, l.place = place, place
	}
	for _, l := range p.lanes {
		if !wholly[l.rank] {
			l.place, p.order = len(p.order), append(p.order, l)
		}
	}
	return changed
}

// wantsShare reports whether the lane has queued work that only the pool's limits, or a lack of workers, hold back.
func (l *lane) wantsShare() bool {
	return (l.depth > 0 || l.aside != [classCount]int{}) && !l.yielding && !l.stopped()
}

// updateShares brings the accounts and the order up to date with the slots in use and the queued work. It must run
// after those have changed, before time advances. It must not run in a dispatch, which takes flows out of their queues
// for a while; see skipIfUnservable.
func (p *pool) updateShares(now Instant) {
	for _, l := range p.sharing {
		// Nobody else wanted the slots beyond the share, rounded up. Credit buys at most one slot, so no more than one earns any.
		m, due := l.minShare, l.minShare.percent*p.active.Total()
		rate, queued := min(due-100*min(p.active.In(l.rank), (due+99)/100), 100), l.wantsShare()
		if rate != m.slotRate || queued != m.queued {
			m.accrue(now)
			m.slotRate, m.queued = rate, queued
		}
		if !queued {
			m.slotCredit, m.wanted = min(m.slotCredit, 0), limit.Mask{}
			for i, credit := range m.tokenCredit {
				m.tokenCredit[i] = min(credit, 0)
			}
		}
	}
	p.orderLanes()
}

// accrue adds the slot time up to now. Without queued work a lane only pays off its debt.
func (m *minShare) accrue(now Instant) {
	m.slotCredit += m.slotRate * now.Sub(m.since).Microseconds()
	m.since = now
	if !m.queued {
		m.slotCredit = min(m.slotCredit, 0)
	}
}

// noteScarcity records which POOL rates the work that a dispatch has left behind lacks. It reports whether that changed
// the order.
func (s *State) noteScarcity(p *pool) bool {
	p.tookTokens = false
	var scarce limit.Mask
	var needed [2 * MaxLanes]limit.Mask
	s.walk(p, nil, &s.fair.passed, s.t, func(h head) bool {
		h.lacks = h.lacks.Or(h.needsReserves(s.t))
		scarce = scarce.Or(h.lacks.Or(h.stuck).AndNot(p.buckets.Concurrent())) // a paused rate is scarce when it resumes
		if rank := h.Flow.lane.rank; !h.lacksSlot {
			needed[rank] = needed[rank].Or(h.lacks).Or(h.keeps)
		}
		return true
	})
	s.fair.passed.clear()
	for _, l := range p.sharing {
		l.minShare.scarce, l.minShare.wanted = scarce, scarce.And(needed[l.rank])
	}
	return p.orderLanes()
}

// endShares ends a log entry. Takes and token leases come after the dispatch, and may be all that competes with an owed
// lane, so the tokens that they took need noteScarcity too.
func (s *State) endShares(p *pool) {
	p.updateShares(s.t)
	if p.tookTokens {
		s.noteScarcity(p)
		p.updateShares(s.t)
	}
}

// passes reports whether a grant in the track goes before work of another lane that is owed.
func (tr *track) passes(l *lane) bool {
	return l != tr.lane && l.minShare.owed != owing{} && l.minShare.place < tr.placeInOrder()
}

// countsTokensOnly reports whether all the lane's work takes from a scarce bucket that it needs, so that slot time does not count.
func (l *lane) countsTokensOnly() bool {
	wanted := l.minShare.wanted
	return wanted.Any() && !slices.ContainsFunc(l.busy, func(tr *track) bool { return !tr.takes.Overlaps(wanted) })
}

// shareSlot records that the track takes a slot. An owed lane that it passes had no work that could start, and loses its
// credit.
func (tr *track) shareSlot(now Instant) {
	for _, l := range tr.lane.pool.sharing {
		m := l.minShare
		m.accrue(now)
		switch {
		case tr.passes(l) && (m.owed.slots || l.countsTokensOnly()):
			m.slotCredit = min(m.slotCredit, 0)
		case l != tr.lane:
		case !tr.goesFirst(): // no higher lane wanted the slot
			m.slotCredit = 0
		case tr.takes.Overlaps(m.wanted) && l.countsTokensOnly(): // the track itself may have left lane.busy for the grant
			m.slotCredit = 0
		}
	}
}

// shareTokens records that the track takes a bucket's charge. As in shareSlot, an owed lane that it passes loses its credit.
func (tr *track) shareTokens(b *limit.Bucket) {
	if tr.lane.pool.sharing == nil || !sharedByTokens(b) || b.Charge() == 0 {
		return
	}
	tr.lane.pool.tookTokens = true
	owedThese := func(other *track) bool { return other.goesFirst() && other.takes.Has(b) }
	for _, l := range tr.lane.pool.sharing {
		switch m, i := l.minShare, b.Index(); {
		case tr.passes(l) && slices.ContainsFunc(l.busy, owedThese):
			m.tokenCredit[i] = min(m.tokenCredit[i], 0)
		case l == tr.lane && !(tr.goesFirst() && m.scarce.Has(b)): // no higher lane wanted the tokens
			m.tokenCredit[i] = 0
		}
		l.noteDepth(tr, b)
	}
	tr.lane.countTokens(b, b.Charge())
}

// countTokens books n tokens that the lane has used, or got back if n is negative, in every account.
func (l *lane) countTokens(b *limit.Bucket, n int64) {
	if l.pool.sharing == nil || !sharedByTokens(b) {
		return
	}
	n = within(n, MaxTokens)
	for _, other := range l.pool.sharing {
		m := other.minShare
		credit := m.tokenCredit[b.Index()] + n*m.percent
		if other == l {
			credit -= n * 100
		}
		// While something else holds the lane back, it saves at most its share of one bucket.
		most := m.percent * b.Capacity()
		if m.wanted.Has(b) {
			most = 100 * b.Capacity()
		}
		m.tokenCredit[b.Index()] = min(within(credit, 100*MaxTokens), most)
	}
}

// sharedByTokens reports whether a bucket is a POOL rate. Work cannot wait its turn in a quota.
func sharedByTokens(b *limit.Bucket) bool {
	return b.Scope() == ScopePool && b.Refills() && !b.Concurrent()
}

// MinShareRow is the account of a lane with a min_share; see minShare.
type MinShareRow struct {
	Lane                 string
	Queued               bool
	SlotCredit, SlotRate int64
	Since                Instant
	// Buckets has an item for each POOL bucket.
	Buckets []TokenCreditRow
}

// TokenCreditRow is the part of a MinShareRow for one POOL bucket.
type TokenCreditRow struct {
	Credit         int64
	Scarce, Wanted bool
	Depth          int64
}

func (p *pool) exportShares() (rows []MinShareRow) {
	for _, l := range p.sharing {
		m := l.minShare
		row := MinShareRow{Lane: l.name, Queued: m.queued, SlotCredit: m.slotCredit, SlotRate: m.slotRate, Since: m.since}
		for i, credit := range m.tokenCredit {
			b := limit.MaskOf(i)
			row.Buckets = append(row.Buckets, TokenCreditRow{credit, m.scarce.Overlaps(b), m.wanted.Overlaps(b), m.depth[i]})
		}
		rows = append(rows, row)
	}
	return rows
}

// restoreShares fills the accounts. The caller must call orderLanes once the permits are restored too.
func (p *pool) restoreShares(rows []MinShareRow) error {
	matches := func(l *lane, row MinShareRow) bool {
		return l.name == row.Lane && len(l.minShare.tokenCredit) == len(row.Buckets)
	}
	if !slices.EqualFunc(p.sharing, rows, matches) {
		return fmt.Errorf("the lanes with a min_share, or their buckets, are not those of the policy")
	}
	for i, row := range rows {
		m := p.sharing[i].minShare
		m.queued, m.slotCredit, m.slotRate, m.since = row.Queued, row.SlotCredit, row.SlotRate, row.Since
		for index, b := range row.Buckets {
			m.tokenCredit[index], m.depth[index] = b.Credit, b.Depth
			if b.Scarce {
				m.scarce = m.scarce.Or(limit.MaskOf(index))
			}
			if b.Wanted {
				m.wanted = m.wanted.Or(limit.MaskOf(index))
			}
		}
	}
	return nil
}
