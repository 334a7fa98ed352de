package admission

import (
	"math"
	"sort"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// setAsides adds up the tokens and slots that are reserved for the heads (the first job or waiter of each fair queue)
// that a walk in fair order has passed. Later work may take only what they leave. See fair_aside.go.
type setAsides struct {
	// ahead are the heads that keep something, in fair order. A head's Place in a ledger is its index here.
	ahead []head
	// below are the heads of the current lane and class that have head.keepsBelow. Those set-asides count only against
	// later lanes and classes; see reach.
	below []head
	// tokens has a ledger for each POOL bucket by index, and slots one for each lane by rank.
	tokens, slots []reserve.Ledger
	// buckets are the buckets with a set-aside. lacked is the subset in which a poll's lease also reserves tokens for the jobs
	// behind the head.
	buckets, lacked limit.Mask
	// pollKeeps are the concurrent buckets that the jobs of pollLane reserve. As with slots, a lane reserves them for one
	// poll, however many tracks it has.
	pollKeeps limit.Mask
	pollLane  *lane
	// ignored is a fair queue whose jobs' set-asides do not count, or nil.
	ignored *class
	// owedFloor means that an owed lane has set tokens aside above its reserve. Higher lanes do not leave that reserve, so the
	// ledgers' totals are too high for them.
	owedFloor bool
	// stale means that a dispatch now would remove one of these heads from its queue; see dispatchWouldRemove.
	stale bool
}

func (a *setAsides) end() reserve.Place { return reserve.Place{Arrival: uint64(len(a.ahead))} }

// add records what an examined head keeps from the work behind it.
func (a *setAsides) add(h *head, now Instant) {
	if !h.keepsAny() {
		return
	}
	l := h.Flow.lane
	if h.keepsBelow.Any() {
		a.below = append(a.below, *h)
	}
	for b := range l.buckets(now).Buckets(limit.PoolScope, &h.usage) {
		if h.keeps.Has(&b) {
			a.tokens = extended(a.tokens, b.Index())
			a.tokens[b.Index()].Append(reserve.SetAside{Place: a.end(), Amount: b.Charge(), Floor: l.leaveFor(h.Flow, &b, b.Charge())})
			a.owedFloor = a.owedFloor || (h.Flow.track.goesFirst() && l.leave(&b) > 0 && l.pool.featureLevel.has(shareReserves))
		}
	}
	if a.pollLane != l {
		a.pollLane, a.pollKeeps = l, limit.Mask{}
	}
	if h.jobs() {
		a.pollKeeps = a.pollKeeps.Or(h.keeps.Or(h.keepsBelow).And(l.pool.buckets.Concurrent()))
	}
	if h.slots > 0 {
		a.slots = extended(a.slots, l.rank)
		a.slots[l.rank].Append(reserve.SetAside{Place: a.end(), Amount: h.slots})
	}
	a.ahead, a.buckets, a.lacked = append(a.ahead, *h), a.buckets.Or(h.keeps), a.lacked.Or(h.keeps.And(h.lease.Lacked))
}

// reach must be called before checking any work of a turn, which is one class of one lane. It adds the keepsBelow set-asides
// of earlier turns, as if those heads were last in their turn.
func (a *setAsides) reach(turn int, now Instant) {
	if len(a.below) == 0 || a.below[0].turn >= turn {
		return
	}
	for _, h := range a.below {
		h.Tag, h.Seq = math.MaxInt64, math.MaxUint64
		h.keeps, h.keepsBelow, h.slots = h.keepsBelow, limit.Mask{}, 0
		a.add(&h, now)
	}
	a.below = a.below[:0]
}

func extended(ledgers []reserve.Ledger, index int) []reserve.Ledger {
	return append(ledgers, make([]reserve.Ledger, max(index+1-len(ledgers), 0))...)
}

// clear removes all set-asides, and keeps the memory.
func (a *setAsides) clear() {
	if len(a.ahead) == 0 {
		return
	}
	for i := range a.buckets.Indexes() {
		a.tokens[i].Clear()
	}
	for i := range a.slots {
		a.slots[i].Clear()
	}
	*a = setAsides{ahead: a.ahead[:0], below: a.below[:0], tokens: a.tokens, slots: a.slots}
}

// before returns a read-only view of the set-asides that are ahead of a rank.
func (a setAsides) before(at rank) setAsides {
	a.ahead = a.ahead[:sort.Search(len(a.ahead), func(i int) bool { return !a.ahead[i].before(at) })]
	return a
}

// holder returns the head that a set-aside belongs to, or nil if that head is a job in the fair queue a.ignored.
func (a *setAsides) holder(aside reserve.SetAside) *head {
	if h := &a.ahead[aside.Arrival]; !h.jobs() || h.Flow.class(h.class()) != a.ignored {
		return h
	}
	return nil
}

// headsKeep returns the tokens of a POOL bucket that are reserved for the heads themselves, not for the jobs behind them.
func (a *setAsides) headsKeep(b *limit.Bucket) int64 {
	if !a.buckets.Has(b) {
		return 0
	}
	return a.tokens[b.Index()].Before(a.end()).Total
}

// leave returns the tokens that work at a rank must leave in a POOL bucket when it takes n: the reserves for
// higher lanes and other tenants (see lane.leaveFor), or what is set aside ahead of it if that is more.
func (a *setAsides) leave(at rank, b *limit.Bucket, n int64, noWait bool) int64 {
	return a.leaveUpTo(maxAsked, at, b, n, noWait)
}

// leaveUpTo is like leave, but stops adding once the result exceeds mark.
func (a *setAsides) leaveUpTo(mark int64, at rank, b *limit.Bucket, n int64, noWait bool) int64 {
	f := at.Flow
	own := f.lane.leaveFor(f, b, n)
	if !a.buckets.Has(b) {
		return own
	}
	var first reserve.Kept
	var backlog int64
	for aside := range a.tokens[b.Index()].Ahead(a.end()) {
		h := a.holder(aside)
		if h == nil {
			continue
		}
		if noWait && h.turn == at.turn && f.lagsMore(h.Flow, b) {
			continue
		}
		if !noWait && h.guardsReserve(at, b) {
			own = max(own, f.lane.leave(b)+f.reserveWith(b, n, 0))
		}
		if a.owedFloor && h.Flow.lane.rank > f.lane.rank {
			aside.Floor = min(aside.Floor, f.lane.leave(b))
		}
		first = first.With(aside)
		if h.lease.Lacked.Has(b) {
			backlog += mulDiv(aside.Amount, min(h.takersBefore(at, b.PerPermit()), h.lease.Jobs(b))-1, 1, b.Capacity())
		}
		// A poll that lacked tokens will come back for more than one job, so its backlog counts too. It counts only
		// up to Bucket.Brim, or else a full bucket would refuse work and waste its refill.
		own = max(own, first.Total, min(first.Total+backlog, b.Brim(n)))
		if own > mark {
			break
		}
	}
	return own
}

// holdBack reports whether the set-asides stop work at a rank from taking n tokens of a POOL bucket. They do if they leave
// it fewer than n, and exceed what it must leave anyway under lane.leaveFor. The running totals usually decide this without
// a scan.
func (a *setAsides) holdBack(at rank, b *limit.Bucket, n int64, noWait bool) bool {
	if !a.buckets.Has(b) {
		return false
	}
	f := at.Flow
	spare := max(b.Available()-n, f.lane.leaveFor(f, b, n))
	forHeads := a.headsKeep(b)
	everyHeadCounts := !noWait && a.ignored == nil && !a.owedFloor
	if everyHeadCounts && forHeads > spare {
		return true
	}
	if a.leaveAtMost(f, b, n, forHeads) <= spare {
		return false
	}
	return a.leaveUpTo(spare, at, b, n, noWait) > spare
}

// leaveAtMost returns an upper bound on what the set-asides make f leave in b when it takes n. forHeads is headsKeep(b).
func (a *setAsides) leaveAtMost(f *flow, b *limit.Bucket, n, forHeads int64) int64 {
	most := forHeads
	if f.lane.pool.protected.Has(b) {
		most = max(most, f.lane.leave(b)+f.reserveWith(b, n, 0))
	}
	if a.lacked.Has(b) {
		most = max(most, b.Brim(n))
	}
	return most
}

// readyAt returns when the POOL buckets will have a head's tokens beyond these set-asides, or latest if that is sooner.
func (a *setAsides) readyAt(h *head, now, latest Instant) Instant {
	at := now
	for b := range h.Flow.lane.buckets(now).Buckets(limit.PoolScope, &h.usage) {
		switch n := b.Charge(); {
		case n == 0:
		case a.buckets.Has(&b) && !a.owedFloor && b.ReadyAt(n, a.headsKeep(&b)) >= latest:
			return latest
		case a.holdBack(h.rank, &b, n, false):
			at = max(at, b.ReadyAt(n, a.leave(h.rank, &b, n, false)))
		default:
			at = max(at, b.ReadyAt(n, h.Flow.lane.leaveFor(h.Flow, &b, n)))
		}
	}
	return min(at, latest)
}

// slotFor reports whether work at a rank can take a slot, beyond those that are set aside ahead of it.
func (a *setAsides) slotFor(at rank) bool {
	l := at.Flow.lane
	for _, shared := range l.pool.caps.For(l.rank) {
		if room := l.roomUnder(shared, at.class()); room <= 0 || room <= a.slotsFrom(shared.Rank, at) {
			return false
		}
	}
	return true
}

// slotsFrom counts the slots that are reserved ahead of at, in the given lane and all lower ones.
func (a *setAsides) slotsFrom(lane int, at rank) (n int64) {
	for ; lane < len(a.slots); lane++ {
		leases := a.slots[lane].Before(a.end())
		most := n + leases.Largest // one poll's slots, however many tracks the lane has
		if at.Flow.lane.pool.reservation().leasesByTrack() {
			most = n + leases.Total
		}
		if at.Flow.lane.rank < lane { // an owed lane keeps one slot from a higher one
			most = n + 1
		}
		for aside := range a.slots[lane].Ahead(a.end()) {
			if h := a.holder(aside); h != nil {
				n = min(n+min(aside.Amount, h.takersBefore(at, true)), most)
			}
			if n == most {
				break
			}
		}
	}
	return n
}
