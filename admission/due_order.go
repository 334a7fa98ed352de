package admission

import (
	"cmp"
	"fmt"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
)

// A tenant's ordered entries with one lock key run one at a time, in the order of their seq. Only the first is in
// a queue that can be served, also while it waits for a retry. The others *follow*, in queues that are always
// parked, where they are counted, paused and dead-lettered like any other. With stop_at_dead_letter, a dead letter
// keeps its place, and so stops the order once it is first.

// orderedEntry is the key in pool.ordered of an ordered entry that is queued, claimed, or dead and keeps its place.
type orderedEntry struct {
	tenant uint64
	lock   string
	seq    uint64
	key    string
	dead   bool
}

func orderedEntryLess(a, b orderedEntry) bool {
	return cmp.Or(cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.lock, b.lock), cmp.Compare(a.seq, b.seq)) < 0
}

func (e *dueEntry) inOrder() orderedEntry {
	return orderedEntry{e.flow().tenant.num, e.terms().lock, cmp.Or(e.extra.orderSeq, e.seq), e.key, e.state == entryDead}
}

// stopsOrder reports whether the entry is a dead letter that keeps its place.
func (e *dueEntry) stopsOrder() bool { return e.extra != nil && e.extra.orderSeq != 0 }

func (e *dueEntry) hasPlaceInOrder() bool {
	return e.terms().ordered && (e.state != entryDead || e.stopsOrder())
}

// firstOrdered returns the tenant's first ordered entry with a lock key.
func (t *tenant) firstOrdered(lock string) (orderedEntry, bool) {
	return firstOrdered(t.pool.ordered, t.num, lock)
}

func firstOrdered(all collection.Tree[orderedEntry], tenant uint64, lock string) (orderedEntry, bool) {
	first, ok := collection.AtOrAfter(all, orderedEntry{tenant: tenant, lock: lock})
	return first, ok && first.tenant == tenant && first.lock == lock
}

// queueKeys returns the keys of the queue for an entry with these terms, that category and that seq.
func (t *tenant) queueKeys(of terms, category string, seq uint64) queueKeys {
	k := queueKeys{lock: of.lock, keys: t.pool.keysRead(category, of.keys)}
	if of.ordered {
		first, ok := t.firstOrdered(of.lock)
		k.follows = ok && first.seq < seq
	}
	return k
}

// refusedOrders has, by tenant and lock key, the result of the ordered entries that follow one that a Schedule has refused.
type refusedOrders map[[2]string]ScheduledEntry

// scheduleInOrder refuses the ordered entries that follow a refused one too, or its retry would come after them.
func (s *State) scheduleInOrder(p *pool, spec *EntrySpec, refused refusedOrders) ScheduledEntry {
	if !spec.Ordered {
		return s.scheduleOne(p, spec)
	}
	order := [2]string{spec.Tenant, spec.LockKey}
	if res, ok := refused[order]; ok && !s.hasPlace(p, spec) {
		return res
	}
	res := s.scheduleOne(p, spec)
	res.stopsOrder = res.Status == ScheduleError && p.stopAtDeadLetter
	if next, ok := res.ForSuccessors(); ok {
		refused[order] = next
	}
	return res
}

// ForSuccessors returns the result of the later entries in an ordered entry's order and call, if they must be refused too.
func (e ScheduledEntry) ForSuccessors() (_ ScheduledEntry, refused bool) {
	if e.stopsOrder {
		e.Err = &Error{Reason: InvalidField, Field: "ordered", Message: "an earlier job with this lock key was rejected; correct it, and send both again"}
	}
	return e, e.stopsOrder || e.Status == ScheduleShed && e.Reason != NeverGrantable
}

// hasPlace reports whether an ordered spec only repeats an entry, and so takes no new place in the order.
func (s *State) hasPlace(p *pool, spec *EntrySpec) bool {
	old := s.due.entry(p.tenant(spec.Tenant), spec.Key)
	if old == nil || !s.featureLevel.has(shedEverySuccessor) {
		return old != nil
	}
	return old.sameAs(spec) && old.state != entryDead && !spec.Rerun
}

func (e *dueEntry) joinOrder() {
	if e.hasPlaceInOrder() {
		e.flow().tenant.pool.ordered.Set(e.inOrder())
	}
}

// dieInOrder runs before an entry becomes a dead letter. The row must be writable.
func (x *dueIndex) dieInOrder(e *dueEntry) {
	if !e.terms().ordered || !e.flow().tenant.pool.stopAtDeadLetter {
		x.leaveOrder(e)
		return
	}
	next := *e.extra
	next.orderSeq = e.seq
	e.extra = &next
}

// replace removes an entry for a spec with its key. Where jobs depend on those before them, the new entry takes over the
// place in their order: it returns that seq, or 0.
func (s *State) replace(old *dueEntry, spec *EntrySpec) (seq uint64) {
	dependedOn := old.stopsOrder() || old.hasPlaceInOrder() && old.flow().tenant.pool.stopAtDeadLetter
	if !dependedOn || !spec.Ordered || spec.LockKey != old.terms().lock {
		s.withdraw(old)
		return 0
	}
	s.stopEntry(old)
	s.dropEntry(old)
	return old.inOrder().seq
}

// leaveOrder removes an entry that has finished or died from its order, and lets the next one go.
func (x *dueIndex) leaveOrder(e *dueEntry) {
	if !e.hasPlaceInOrder() {
		return
	}
	t := e.flow().tenant
	t.pool.ordered.Delete(e.inOrder())
	first, ok := t.firstOrdered(e.terms().lock)
	if !ok || first.dead || first.seq < e.inOrder().seq {
		return
	}
	next := x.entry(t, first.key)
	to := next.queue.name()
	to.keys.follows = false
	x.move(next, to)
}

// predecessors returns the key of the first ordered entry that a following entry waits for, and their number.
func (e *dueEntry) predecessors() (first string, n int64) {
	t := e.flow().tenant
	front, _ := t.firstOrdered(e.terms().lock)
	return front.key, collection.Rank(t.pool.ordered, e.inOrder(), orderedEntryLess) - collection.Rank(t.pool.ordered, front, orderedEntryLess)
}

// describeStop fills in how a dead letter affects the entry's order. all is its pool's ordered entries.
func (e *dueEntry) describeStop(row *ListedEntry, all collection.Tree[orderedEntry]) {
	if !e.hasPlaceInOrder() {
		return
	}
	own := e.inOrder()
	if first, _ := firstOrdered(all, own.tenant, own.lock); first.dead && first.seq < own.seq {
		row.StoppedBy = first.key
	}
	if row.StopsOrder = e.stopsOrder(); row.StopsOrder {
		row.Successors = e.successors(all)
	}
}

// successors counts the entries behind one that has a place in an order.
func (e *dueEntry) successors(all collection.Tree[orderedEntry]) int64 {
	own := e.inOrder()
	end := orderedEntry{tenant: own.tenant, lock: own.lock, seq: math.MaxUint64}
	return collection.Rank(all, end, orderedEntryLess) - collection.Rank(all, own, orderedEntryLess) - 1
}

// checkUnschedule refuses to cancel a dead letter that stops other jobs. A caller that cancels an order from first to last
// would otherwise start the jobs that it is about to cancel.
func (x *dueIndex) checkUnschedule(t *tenant, key string) *Error {
	e := x.entry(t, key)
	if e == nil || !e.stopsOrder() || e.successors(t.pool.ordered) == 0 {
		return nil
	}
	return &Error{
		Reason: InUse, Field: "key", Meta: []string{"pool", t.pool.name, "tenant", t.id, "key", key},
		Message: fmt.Sprintf("job %q is a dead letter that stops the ordered jobs behind it; cancel those first, or purge it to let them run", key),
	}
}
