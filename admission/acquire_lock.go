package admission

import (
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
	// waiters counts all waiters that need it, including detached ones.
	waiters int64
	// open has the waiters that are in their flows' queues, and held those that wait on the lock. Both are
	// in arrival order.
	open, held collection.Tree[*waiter]
	permits    collection.Tree[expiry] // its holders, by expiry
}

type lockName struct {
	tenant *tenant
	key    string
}

func seqLess(a, b *waiter) bool { return a.seq < b.seq }

// lockFor returns the tenant's lock for a key, or nil if the key is empty. It creates the lock on first
// use; dropLock deletes it.
func (t *tenant) lockFor(key string) *lock {
	if key == "" {
		return nil
	}
	name := lockName{t, key}
	l := t.pool.locks.Get(name)
	if l == nil {
		l = &lock{name: name, open: collection.NewTree(seqLess), held: collection.NewTree(seqLess), permits: collection.NewTree(expiryLess)}
		t.pool.locks.Set(name, l)
	}
	return l
}

// balanceLock queues as many of the lock's waiters as it has room for, earliest first, and holds the rest.
func (wl *waitList) balanceLock(l *lock) {
	room := int(max(l.name.tenant.pool.lockMax-l.active, 0))
	for l.open.Len() > room {
		wl.holdLast(l)
	}
	for l.held.Len() > 0 && l.open.Len() < room {
		wl.admitNext(l)
	}
	for {
		last, ok := l.open.Max()
		first, waits := l.held.Min()
		if !ok || !waits || last.seq < first.seq {
			return
		}
		wl.holdLast(l)
		wl.admitNext(l)
	}
}

func (wl *waitList) admitNext(l *lock) {
	w, _ := l.held.PopMin()
	w.flow.locked--
	l.open.Set(w)
	wl.enqueue(w)
}

func (wl *waitList) holdLast(l *lock) {
	w, _ := l.open.PopMax()
	wl.dequeue(w)
	w.flow.locked++
	l.held.Set(w)
}

// takeLock adds a holder to the key's lock. An empty key is ignored.
func (wl *waitList) takeLock(t *tenant, key string) {
	if l := t.lockFor(key); l != nil {
		l.active++
		wl.balanceLock(l)
	}
}

// freeLock undoes takeLock.
func (wl *waitList) freeLock(t *tenant, key string) {
	if l := t.lockFor(key); l != nil {
		l.active--
		wl.balanceLock(l)
		l.dropLock()
	}
}

func (w *waiter) leaveLock() {
	if w.lock != nil {
		w.lock.waiters--
		w.lock.dropLock()
	}
}

// dropLock deletes the lock if it has no holder and no waiter.
func (l *lock) dropLock() {
	if l.active == 0 && l.waiters == 0 {
		l.name.tenant.pool.locks.Delete(l.name)
	}
}

// lockBusy reports whether the lock's holders and the waiters that arrived before seq leave no room.
func (t *tenant) lockBusy(key string, seq uint64) bool {
	if key == "" {
		return false
	}
	l := t.pool.locks.Get(lockName{t, key})
	if l == nil {
		return false
	}
	ahead := int64(0)
	for _, waiting := range []collection.Tree[*waiter]{l.open, l.held} {
		collection.Scan(waiting, func(w *waiter) bool {
			if w.seq >= seq {
				return false
			}
			ahead++
			return l.active+ahead < t.pool.lockMax
		})
	}
	return l.active+ahead >= t.pool.lockMax
}

// lockHolders counts the live permits that hold the tenant's key.
func (t *tenant) lockHolders(key string) int64 {
	if l := t.pool.locks.Get(lockName{t, key}); l != nil {
		return l.active
	}
	return 0
}

// A job is the state of a tenant's dedupe key. It has at most one live permit, and none is granted while
// the key is recorded as done.
type job struct {
	live    bool
	permit  permitKey // while it is live
	done    *doneRow
	waiters []*waiter
}

// jobName identifies a job. It uses the tenant's ID because a done record outlives an evicted tenant.
type jobName struct {
	tenant string
	key    string
}

// doneRow records that a job is done, for pool.doneRetention.
type doneRow struct {
	pool *pool
	name jobName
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

// jobFor returns the tenant's job for a dedupe key, or nil if the key is empty. It creates the job on first
// use; dropJob deletes it.
func (t *tenant) jobFor(key string) *job {
	if key == "" {
		return nil
	}
	name := jobName{t.id, key}
	j := t.pool.jobs.Get(name)
	if j == nil {
		j = &job{}
		t.pool.jobs.Set(name, j)
	}
	return j
}

// takeJob gives the permit its dedupe key, and sheds the waiters for the same key.
func (s *State) takeJob(p *permitRow) {
	j := p.flow.tenant.jobFor(p.job)
	if j == nil {
		return
	}
	j.live, j.permit = true, p.token.key()
	for _, w := range slices.Clone(j.waiters) {
		s.endWait(w, s.refusalOf(w))
	}
}

// freeJob frees a dedupe key whose permit has ended, and records the job as done if done is set.
func (s *State) freeJob(t *tenant, key string, done bool) {
	j := t.jobFor(key)
	if j == nil {
		return
	}
	j.live = false
	if done {
		s.seq++
		s.insertDone(&doneRow{pool: t.pool, name: jobName{t.id, key}, at: s.t, seq: s.seq})
	}
	t.pool.dropJob(jobName{t.id, key})
}

func (s *State) insertDone(r *doneRow) {
	s.dones.Set(r)
	r.pool.dones.Push(r)
	j := r.pool.jobs.Get(r.name)
	if j == nil {
		j = &job{}
		r.pool.jobs.Set(r.name, j)
	}
	j.done = r
}

func (w *waiter) leaveJob() {
	if w.job == nil {
		return
	}
	i := slices.Index(w.job.waiters, w)
	w.job.waiters = slices.Delete(w.job.waiters, i, i+1)
	w.flow.tenant.pool.dropJob(jobName{w.flow.tenant.id, w.jobKey})
}

func (p *pool) dropJob(name jobName) {
	if j := p.jobs.Get(name); j != nil && !j.live && j.done == nil && len(j.waiters) == 0 {
		p.jobs.Delete(name)
	}
}

// forgetDone drops up to forgetBatch done records that are past their retention.
func (s *State) forgetDone(p *pool) {
	past := s.t.Add(-p.doneRetention)
	for n := 0; n < forgetBatch && p.dones.Len() > 0 && p.dones.Front().at <= past; n++ {
		s.dropDone(p.dones.Pop())
	}
}

func (s *State) dropDone(r *doneRow) {
	s.dones.Delete(r)
	r.pool.jobs.Get(r.name).done = nil
	r.pool.dropJob(r.name)
}

// duplicate reports whether the tenant's dedupe key has a live permit, and whether it is recorded as done.
func (t *tenant) duplicate(key string, now Instant) (live, done bool) {
	j := t.pool.jobs.Get(jobName{t.id, key})
	if key == "" || j == nil {
		return false, false
	}
	return j.live, j.done != nil && now.Sub(j.done.at) < t.pool.doneRetention
}

// jobsFull reports whether the request has a new dedupe key for which limits.dedupe_keys has no room.
func (a *pendingAcquire) jobsFull() bool {
	p, l := a.flow.tenant.pool, a.flow.lane
	name := jobName{a.flow.tenant.id, a.op.DedupeKey}
	return name.key != "" && p.jobs.Get(name) == nil && int64(p.jobs.Len()) >= l.allowance(p.limits.DedupeKeys)
}
