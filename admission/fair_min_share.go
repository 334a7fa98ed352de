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
// grants instead would give a lane of long jobs nearly all slots.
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
	// owed is the result of lane.isOwed when the order was last set.
	owed bool
	// queued is lane.wantsShare as of since.
	queued bool
	// slotCredit is the credit of slot time at since. From then on it changes by slotRate each microsecond.
	slotCredit, slotRate int64
	since                Instant
	// tokenCredit is the credit in each POOL bucket, by index.
	tokenCredit []int64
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
			l.minShare = &minShare{percent: percent, tokenCredit: make([]int64, p.buckets.Len(ScopePool))}
		}
		p.sharing = append(p.sharing, l)
	}
	p.orderLanes()
}

// owed reports whether the lane goes before the higher ones now.
func (l *lane) owed() bool { return l.minShare != nil && l.minShare.owed }

// isOwed reports whether a lane with a min_share has had less than that.
func (l *lane) isOwed() bool {
	m, p := l.minShare, l.pool
	for i := range m.scarce.Indexes() {
		if m.tokenCredit[i] < 0 {
			return false
		}
	}
	if m.wanted.Any() {
		return true
	}
	for _, own := range p.caps.OnLanes() { // a slot that leave_slots denies the lane must not be set aside for it
		if own.Rank <= l.rank && own.Room(&p.active) <= 0 {
			return false
		}
	}
	// Whole slots are owed at once. Only a fraction of a slot needs credit.
	short := m.percent*(p.active.Total()+1) - 100*p.active.In(l.rank)
	return short >= 100 || (short > 0 && m.slotCredit > 0)
}

// orderLanes puts the owed lanes first, and reports whether that changed the order. Among them, the most slot credit goes
// first. By rank, a higher one would keep taking the slot that a lower one has just released, and that lane cannot catch
// up with more slots later.
func (p *pool) orderLanes() (changed bool) {
	if p.sharing == nil {
		return false
	}
	p.order = p.order[:0]
	for _, l := range p.sharing {
		l.minShare.owed = l.isOwed()
		if l.owed() {
			p.order = append(p.order, l)
		}
	}
	slices.SortStableFunc(p.order, func(a, b *lane) int { return cmp.Compare(b.minShare.slotCredit, a.minShare.slotCredit) })
	for _, l := range p.lanes {
		if !l.owed() {
			p.order = append(p.order, l)
		}
	}
	for place, l := range p.order {
		changed = changed || l.place != place
		l.place = place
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
	var scarce limit.Mask
	var needed [2 * MaxLanes]limit.Mask
	s.walk(p, nil, &s.fair.passed, s.t, func(h head) bool {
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

// shareSlot records that the lane takes a slot. An owed lane that it passes had no work that could start, and loses its
// credit.
func (l *lane) shareSlot(now Instant) {
	for _, other := range l.pool.sharing {
		m := other.minShare
		m.accrue(now)
		switch {
		case m.owed && other.place < l.place:
			m.slotCredit = min(m.slotCredit, 0)
		case other == l && (!m.owed || m.wanted.Any()): // no higher lane wanted the slot, or the grant is paid in tokens
			m.slotCredit = 0
		}
	}
}

// shareTokens records that the lane takes a bucket's charge. As in shareSlot, an owed lane that it passes loses its credit.
func (l *lane) shareTokens(b *limit.Bucket) {
	if l.pool.sharing == nil || !sharedByTokens(b) || b.Charge() == 0 {
		return
	}
	for _, other := range l.pool.sharing {
		switch m, i := other.minShare, b.Index(); {
		case m.owed && other.place < l.place:
			m.tokenCredit[i] = min(m.tokenCredit[i], 0)
		case other == l && !(m.owed && m.scarce.Has(b)): // no higher lane wanted the tokens
			m.tokenCredit[i] = 0
		}
	}
	l.countTokens(b, b.Charge())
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
}

func (p *pool) exportShares() (rows []MinShareRow) {
	for _, l := range p.sharing {
		m := l.minShare
		row := MinShareRow{Lane: l.name, Queued: m.queued, SlotCredit: m.slotCredit, SlotRate: m.slotRate, Since: m.since}
		for i, credit := range m.tokenCredit {
			b := limit.MaskOf(i)
			row.Buckets = append(row.Buckets, TokenCreditRow{credit, m.scarce.Overlaps(b), m.wanted.Overlaps(b)})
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
			m.tokenCredit[index] = b.Credit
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
