package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// A lock is a key of a tenant that only so many permits may hold. Of the waiters
// that need it the first so many as there is room for stand in their demands'
// queues; the others wait for the lock and hold up nothing else.
type lock struct {
	name   lockName
	active int64
	// waiters counts all that need it, listened for or not.
	waiters int64
	// open are those in their queues, held those that wait for the lock, by place
	// in line.
	open, held collection.Tree[*waiter]
	permits    collection.Tree[expiry] // that hold it, by expiry
}

type lockName struct {
	tenant *tenant
	key    string
}

func seqLess(a, b *waiter) bool { return a.seq < b.seq }

// lockFor returns the tenant's lock of that key, made on first use and dropped
// when nothing needs it, or nil where there is no key.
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

// balanceLock lets in as many waiters as there is room for, first come first served.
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

// takeLock counts a permit that holds the key.
func (wl *waitList) takeLock(t *tenant, key string) {
	if l := t.lockFor(key); l != nil {
		l.active++
		wl.balanceLock(l)
	}
}

// freeLock counts a permit that held the key out.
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

func (l *lock) dropLock() {
	if l.active == 0 && l.waiters == 0 {
		l.name.tenant.pool.locks.Delete(l.name)
	}
}

// lockBusy says whether somebody holds the tenant's key, or waits for it and came
// before the place in line.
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

// A job is what a dedupe key names: of each tenant's key at most one permit is
// live, and none is granted for as long as the key is remembered as done.
type job struct {
	live    bool
	permit  permitKey // while it is live
	done    *doneRow
	waiters []*waiter
}

// jobName goes by the tenant's name: what is done outlives a tenant that is
// forgotten.
type jobName struct {
	tenant string
	key    string
}

// doneRow is a job that is done.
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

// jobFor returns the job of that key, made on first use, or nil where there is no
// key.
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

// takeJob notes that the permit does its job; whoever waited to do the same
// is told.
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

// freeJob notes that the key's permit ended, and whether its job is done.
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

// forgetDone drops jobs that were done long enough ago.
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

// duplicate says whether the tenant's key is live or done at that moment.
func (t *tenant) duplicate(key string, now Instant) (live, done bool) {
	j := t.pool.jobs.Get(jobName{t.id, key})
	if key == "" || j == nil {
		return false, false
	}
	return j.live, j.done != nil && now.Sub(j.done.at) < t.pool.doneRetention
}

// jobsFull says whether the ask has a new key that the pool could not remember.
func (a *pendingAcquire) jobsFull() bool {
	p, l := a.flow.tenant.pool, a.flow.lane
	name := jobName{a.flow.tenant.id, a.op.DedupeKey}
	return name.key != "" && p.jobs.Get(name) == nil && int64(p.jobs.Len()) >= l.allowance(p.limits.DedupeKeys)
}
