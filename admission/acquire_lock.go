package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file implements the two kinds of exclusive key: lock keys, which limit concurrent permits, and
// dedupe keys, which also reject work that is already done.

// A lock is a tenant's lock key, which at most pool.lockMax permits can hold. Only as many waiters as it
// has room for are in their flows' queues. The others wait on the lock and block nothing else.
type lock struct {
	name   lockName
	active int64
	// exclusive counts the holders that block the whole lock, whatever lockMax is; see cancelClaim.
	exclusive int64
	// waiters counts all waiters that need the lock, including detached ones.
	waiters int64
	// admitted has the waiters that are in their flows' queues, and blocked those that wait on the lock.
	// Both are in the order of lockLess.
	admitted, blocked collection.Tree[*waiter]
	permits           collection.Tree[expiry] // its holders, by expiry
}

type lockName struct {
	tenant *tenant
	key    string
}

// lockLess orders a lock's waiters by lane, and then by arrival.
func lockLess(a, b *waiter) bool {
	return cmp.Or(cmp.Compare(a.lockRank, b.lockRank), cmp.Compare(a.seq, b.seq)) < 0
}

// lockRank returns the rank of the flow's work among a lock's waiters. Without the locksByLane rule, all lanes are equal.
func (f *flow) lockRank() uint8 {
	if !f.lane.pool.featureLevel.has(locksByLane) {
		return 0
	}
	return uint8(f.lane.rank)
}

// lockFor returns the tenant's lock for a key, or nil if the key is empty. It creates the lock on first
// use; dropLock deletes it.
func (t *tenant) lockFor(key string) *lock {
	if key == "" {
		return nil
	}
	name := lockName{t, key}
	l := t.pool.locks.Get(name)
	if l == nil {
		l = &lock{name: name, admitted: collection.NewTree(lockLess), blocked: collection.NewTree(lockLess), permits: collection.NewTree(expiryLess)}
		t.pool.locks.Set(name, l)
	}
	return l
}

// taken returns how much of the lock's capacity is in use. An exclusive holder uses all of it.
func (l *lock) taken() int64 {
	if l.exclusive > 0 {
		return max(l.active, l.name.tenant.pool.lockMax)
	}
	return l.active
}

// balanceLock queues as many of the lock's waiters as it has room for, in order, and holds the rest.
func (wl *waitList) balanceLock(l *lock) {
	room := int(max(l.name.tenant.pool.lockMax-l.taken(), 0))
	for l.admitted.Len() > room {
		wl.blockLast(l)
	}
	for l.blocked.Len() > 0 && l.admitted.Len() < room {
		wl.admitNext(l)
	}
	for {
		last, ok := l.admitted.Max()
		first, waits := l.blocked.Min()
		if !ok || !waits || lockLess(last, first) {
			return
		}
		wl.blockLast(l)
		wl.admitNext(l)
	}
}

// reorderLocks sorts and balances every lock that has waiters, after the lanes' ranks or lock_max_active have changed.
func (wl *waitList) reorderLocks(p *pool) {
	var locks []*lock
	for _, at := range p.deadlines.Items() {
		w := at.waiter
		if w.lock == nil {
			continue
		}
		locks = append(locks, w.lock)
		line := w.lock.blocked
		if w.queued {
			line = w.lock.admitted
		}
		if _, listed := line.Delete(w); listed { // a parked or detached waiter gets its rank when it returns
			w.lockRank = w.flow.lockRank()
			line.Set(w)
		}
	}
	for _, l := range locks {
		wl.balanceLock(l)
	}
}

func (wl *waitList) admitNext(l *lock) {
	w, _ := l.blocked.PopMin()
	w.flow.locked--
	l.admitted.Set(w)
	wl.enqueue(w)
}

func (wl *waitList) blockLast(l *lock) {
	w, _ := l.admitted.PopMax()
	wl.dequeue(w)
	w.flow.locked++
	l.blocked.Set(w)
}

// takeLock adds a permit to the holders of its lock, if it has one.
func (wl *waitList) takeLock(p *permitRow) {
	if l := p.flow.tenant.lockFor(p.lock); l != nil {
		l.active++
		if p.exclusive {
			l.exclusive++
		}
		wl.balanceLock(l)
	}
}

// freeLock undoes takeLock.
func (wl *waitList) freeLock(p *permitRow) {
	t, key := p.flow.tenant, p.lock
	if l := t.lockFor(key); l != nil {
		l.active--
		if p.exclusive {
			l.exclusive--
		}
		if next, ok := l.blocked.Min(); ok && t.pool.agesByKey() {
			wl.writeWaiter(next).freedAt = wl.t
		}
		wl.balanceLock(l)
		l.dropLock()
		t.signal(keyID{value: key})
	}
}

func (w *waiter) leaveLock() {
	if w.lock != nil {
		w.lock.waiters--
		w.lock.dropLock()
		w.flow.tenant.signal(keyID{value: w.lock.name.key})
	}
}

// dropLock deletes the lock if it has no holder and no waiter.
func (l *lock) dropLock() {
	if l.active == 0 && l.waiters == 0 {
		l.name.tenant.pool.locks.Delete(l.name)
	}
}

// lockBusy reports whether n's lock has no room left after its holders and the work ahead of n. A waiter is
// ahead if it is in a higher lane, or arrived earlier in the same lane, unless it is parked or detached.
func (f *flow) lockBusy(n *need, sums *ownSums, now Instant) bool {
	if n.lock == "" {
		return false
	}
	t, room := f.tenant, f.tenant.pool.lockMax
	if t.keyedJobs > 0 {
		room -= sums.lock(f, n, now)
	}
	if f.lockKeptByKeeper(n, now) {
		room--
	}
	l := t.pool.locks.Get(lockName{t, n.lock})
	if l == nil {
		return room <= 0
	}
	room -= l.taken()
	rank, arrival := f.lockRank(), n.keyOrder()
	for _, waiting := range []collection.Tree[*waiter]{l.admitted, l.blocked} {
		collection.Scan(waiting, func(w *waiter) bool {
			if w.lockRank > rank || (w.lockRank == rank && w.seq >= arrival) {
				return false
			}
			if n.single || w.flow.lane.rank <= f.lane.rank { // without locksByLane, only a job passes lower lanes
				room--
			}
			return room > 0
		})
	}
	return room <= 0
}

// lockKeptForJobs reports whether a waiter's lock has room, but that room is set aside for jobs or a keeper ahead of
// the waiter.
func (f *flow) lockKeptForJobs(n *need, sums *ownSums, now Instant) bool {
	t := f.tenant
	if n.lock == "" || (t.keyedJobs == 0 && t.keepers == 0) || t.lockHolders(n.lock) >= t.pool.lockMax {
		return false
	}
	return (sums.lock(f, n, now) > 0 || f.lockKeptByKeeper(n, now)) && f.lockBusy(n, sums, now)
}

// lockHolders returns how much of the capacity of the tenant's lock is used by live permits.
func (t *tenant) lockHolders(key string) int64 {
	if l := t.pool.locks.Get(lockName{t, key}); l != nil {
		return l.taken()
	}
	return 0
}

// dedupeKey is the state of a tenant's dedupe key. It has at most one live permit, and none is granted while
// the key is recorded as done.
type dedupeKey struct {
	live    bool
	permit  permitKey // while it is live
	done    *doneRow
	waiters []*waiter
}

// dedupeName identifies a dedupe key. It uses the tenant's ID because a done record outlives an evicted tenant.
type dedupeName struct {
	tenant string
	key    string
}

// doneRow records that the work with a dedupe key is done. It is kept for pool.doneRetention.
type doneRow struct {
	pool *pool
	name dedupeName
	at   Instant
	seq  uint64
}

func doneLess(a, b *doneRow) bool {
	if a.pool.num != b.pool.num {
		return a.pool.num < b.pool.num
	}
	if a.name.tenant != b.name.tenant {
		return a.name.tenant < b.name.tenant
	}
	return a.name.key < b.name.key
}

func doneAgeLess(a, b *doneRow) bool { return a.seq < b.seq }

// oldestDone returns the pool's oldest done record, or nil.
func (p *pool) oldestDone() *doneRow {
	r, _ := p.dones.Min()
	return r
}

// dedupeKeyFor returns the state of a tenant's dedupe key, or nil if the key is empty. It creates the state
// on first use; dropDedupeKey deletes it.
func (t *tenant) dedupeKeyFor(key string) *dedupeKey {
	if key == "" {
		return nil
	}
	return t.pool.dedupeKeyNamed(dedupeName{t.id, key})
}

func (p *pool) dedupeKeyNamed(name dedupeName) *dedupeKey {
	k := p.dedupeKeys.Get(name)
	if k == nil {
		k = &dedupeKey{}
		p.dedupeKeys.Set(name, k)
		p.dedupeCounts.Charge(name.tenant, 1, name.bytes())
	}
	return k
}

// holdDedupeKey gives the permit its dedupe key, and sheds the waiters for the same key.
func (s *State) holdDedupeKey(p *permitRow) {
	k := p.flow.tenant.dedupeKeyFor(p.dedupeKey)
	if k == nil {
		return
	}
	k.live, k.permit = true, p.token.key()
	if len(k.waiters) > 0 && s.featureLevel.has(orderWithinTenant) { // so the sheds don't blame work now held by the tenant's cap
		s.fair.markTenantDirty(p.flow.tenant)
	}
	for _, w := range slices.Clone(k.waiters) {
		s.endWait(w, s.refusalOf(w))
	}
}

// freeDedupeKey frees a dedupe key whose permit has ended, and records the key as done if done is set.
func (s *State) freeDedupeKey(t *tenant, key string, done bool) {
	k := t.dedupeKeyFor(key)
	if k == nil {
		return
	}
	k.live = false
	if done {
		s.seq++
		s.insertDone(&doneRow{pool: t.pool, name: dedupeName{t.id, key}, at: s.t, seq: s.seq})
	}
	t.pool.dropDedupeKey(dedupeName{t.id, key})
}

func (s *State) insertDone(r *doneRow) {
	s.dones.Set(r)
	r.pool.dones.Load(r)
	r.pool.dedupeKeyNamed(r.name).done = r
}

func (w *waiter) leaveDedupeKey() {
	if w.dedupe == nil {
		return
	}
	i := slices.Index(w.dedupe.waiters, w)
	w.dedupe.waiters = slices.Delete(w.dedupe.waiters, i, i+1)
	w.flow.tenant.pool.dropDedupeKey(dedupeName{w.flow.tenant.id, w.dedupeKey})
}

func (p *pool) dropDedupeKey(name dedupeName) {
	if k := p.dedupeKeys.Get(name); k != nil && !k.live && k.done == nil && len(k.waiters) == 0 {
		p.dedupeKeys.Delete(name)
		p.dedupeCounts.Charge(name.tenant, -1, name.bytes())
	}
}

// forgetDone drops up to forgetBatch done records that are past their retention.
func (s *State) forgetDone(p *pool) {
	for n := 0; n < forgetBatch && p.forgetsDone(s.t); n++ {
		s.dropDone(p.oldestDone())
	}
}

// forgetsDone reports whether the pool's oldest done record is past its retention at the given time.
func (p *pool) forgetsDone(now Instant) bool {
	return p.dones.Len() > 0 && p.oldestDone().at <= now.Add(-p.doneRetention)
}

func (s *State) dropDone(r *doneRow) {
	s.dones.Delete(r)
	r.pool.dones.Delete(r)
	r.pool.dedupeKeys.Get(r.name).done = nil
	r.pool.dropDedupeKey(r.name)
}

// duplicate reports whether the tenant's dedupe key has a live permit, and whether it is recorded as done.
func (t *tenant) duplicate(key string, now Instant) (live, done bool) {
	k := t.pool.dedupeKeys.Get(dedupeName{t.id, key})
	if key == "" || k == nil {
		return false, false
	}
	return k.live, k.done != nil && now.Sub(k.done.at) < t.pool.doneRetention
}

// dedupeKeysFull reports whether the request has a new dedupe key for which limits.dedupe_keys has no room.
func (a *pendingAcquire) dedupeKeysFull() bool {
	p, l := a.flow.tenant.pool, a.flow.lane
	name := dedupeName{a.flow.tenant.id, a.op.DedupeKey}
	return name.key != "" && p.dedupeKeys.Get(name) == nil && !p.dedupeCounts.Accepts(name.tenant, 1, l.tableLimit(p.limits.DedupeKeys))
}
