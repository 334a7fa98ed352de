package admission

import "github.com/admitd/admit/admission/internal/collection"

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
