package admission

import (
	"cmp"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// Work that needs a busy key and something else that is busy may never find both free. Suppose a job needs a lock, and a
// key with one token. When the token comes, the lock is held; when the lock is free, the token is gone.
//
// So work that could not use the key's tokens at its turn is marked as having "missed" them (TicketRow.Missed). When it waits
// for the key again, it is a "keeper": it keeps room in its lock from its tenant's later work. In the line for an all_tenants
// value, it also keeps its cost in its tenant's buckets, and the tenant's last slot. Only the tenant pays for that, and only
// until its next turn. Work also keeps that slot while its ticket holds tokens. Each of those limits is kept for one keeper at a time.

// forKey reports whether the work is parked until a refilling, sliding or concurrent KEY bucket has its tokens.
func (p parking) forKey() bool {
	why := p.reason()
	return p.parked() && p.Bucket == "" && p.Need == 0 && (why == KeyRate || why == KeyCap)
}

// misses reports whether work that moves from one parking to another has missed its key's tokens. ticketed means that it
// has a ticket, and locked that it is a waiter that waits for its lock next.
func (p *pool) misses(was, to parking, ticketed, locked bool) bool {
	if ticketed {
		return !to.onValue()
	}
	return was.forKey() && (locked || (to.parked() && to.reason() == LockBusy)) && p.featureLevel.has(missedKeepsLock)
}

// ticketLost returns why a waiter that has missed its turn must wait for its value again, or ReasonNone. It must be parked,
// and so become a keeper, before its tenant's later work takes the slot that has just come free. w may be nil.
func (s *scheduler) ticketLost(w *waiter) Reason {
	if w == nil || w.row.ticket.Key == "" || !w.row.ticket.Missed {
		return ReasonNone
	}
	n := w.need()
	for b := range w.flow.buckets(s.t).Buckets(limit.KeyScope, &n.Usage) {
		if b.AllTenants() && b.Charge() > 0 {
			if to := w.work().valueParking(&n, &b, s.t); to.parked() {
				return to.reason()
			}
		}
	}
	return ReasonNone
}

// keeper is a key in pool.keepers. The zero keyID stands for the tenant's slots and TENANT buckets.
type keeper struct {
	tenantKey
	lane string
	keyedWork
}

func keeperLess(a, b keeper) bool {
	return cmp.Or(a.compare(b.tenantKey), cmp.Compare(a.lane, b.lane), cmp.Compare(a.seq, b.seq)) < 0
}

// indexTurn adds the work to its value's line and to the keepers, as far as it belongs there, if n is 1. It removes it if
// n is -1.
func (w keyedWork) indexTurn(n int) {
	w.indexInLine(n)
	w.indexKeeper(n)
}

// indexKeeper adds the work to pool.keepers if n is 1, and removes it if n is -1. It ignores work that is no keeper.
func (w keyedWork) indexKeeper(n int) {
	f := w.flow()
	t := f.tenant
	if w.ticket().Kept != "" { // or the tenant's later work could take the slot at each of its turns
		setOrDelete(t.pool.keepers, keeper{tenantKey{tenant: t}, f.lane.name, w}, n > 0)
		t.keepers += n
		return
	}
	if !w.ticket().Missed || !w.parking().forKey() {
		return
	}
	kept := t.keysAndLock("", w.lockKey())
	if w.parking().onValue() {
		kept = append(t.appendKeys(kept, w.keys()), tenantKey{tenant: t})
	}
	for _, key := range kept {
		setOrDelete(t.pool.keepers, keeper{key, f.lane.name, w}, n > 0)
	}
	t.keepers += n
}

// keeperAhead returns the tenant's first keeper of a key, if that is ahead of n and gains from keeping it. order is n's
// arrival, in the order of that key.
func (f *flow) keeperAhead(n *need, key keyID, order uint64, now Instant) (first keyedWork, ok bool) {
	t := f.tenant
	if t.keepers == 0 {
		return first, false
	}
	for _, l := range t.pool.lanes[:f.lane.rank+1] {
		at, _ := collection.AtOrAfter(t.pool.keepers, keeper{tenantKey: tenantKey{t, key}, lane: l.name})
		if at.tenantKey != (tenantKey{t, key}) || at.lane != l.name {
			continue
		}
		if l == f.lane && (at.seq >= order || at.seq == n.keyOrder()) {
			break
		}
		if at.gains(now) {
			return at.keyedWork, true
		}
	}
	return first, false
}

// gains reports whether a keeper can expect to run at its next turn. It cannot without a worker, while it is paused, while
// a higher lane takes all of its value's tokens, or while a long permit is in its way.
func (w keyedWork) gains(now Instant) bool {
	f, u := w.flow(), w.usage()
	if w.queue != nil && !f.expectsWorker(nil, now) {
		return false
	}
	if at := w.parking(); at.onValue() {
		value, _ := w.keys().Get(at.key)
		if first := f.lane.pool.values.byValue[keyID{at.key, value}].firstWaiting(); first != nil && first.lane.rank < f.lane.rank {
			return false
		}
	}
	if (w.parking().onValue() || w.ticket().Kept != "") && now >= w.bound(now).spare {
		return false
	}
	return f.accumulates(w.source(), &u, now)
}

// bound returns until when the work may keep anything while it lacks a concurrent POOL or TENANT bucket; see fair_aside_bound.go.
func (w keyedWork) bound(now Instant) keepBound {
	return boundFor(w.waitsSince(), w.flow().oldestInTheWay(new(w.usage()), limit.PoolScope|limit.TenantScope, nil, now))
}

// lockKeptByKeeper reports whether a keeper has room in n's lock ahead of n.
func (f *flow) lockKeptByKeeper(n *need, now Instant) bool {
	_, ok := f.keeperAhead(n, keyID{value: n.lock}, n.keyOrder(), now)
	return ok
}

// slotKeeperAhead returns the keeper that has one of the tenant's slots ahead of n, under a cap on the lanes from rank down.
func (f *flow) slotKeeperAhead(n *need, rank int, now Instant) (keyedWork, bool) {
	w, ok := f.keeperAhead(n, keyID{}, n.seq, now)
	if ok && w.flow() == f && w.source() == n.source() && !w.parking().parked() { // n is the keeper, or is in its queue
		return w, false
	}
	return w, ok && w.flow().lane.rank >= rank && w.source() != fromRateWaiters
}

// tokensKeptByKeeper returns the keeper that has tokens ahead of n in a TENANT or KEY bucket. The amount is 0 if none has.
func (f *flow) tokensKeptByKeeper(n *need, b *limit.Bucket, now Instant) (h ownHead) {
	if w, ok := f.keeperAhead(n, keyIn(&n.Usage, b), f.placeIn(n, b).Arrival, now); ok && w.parking().forKey() {
		u := w.usage()
		if tokens, applies := b.ChargeFor(&u); applies {
			return ownHead{w.flow(), u, tokens}
		}
	}
	return h
}
