package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file keeps the index that State.Starved reads. No decision reads it, and it is not stored: a restore starts every
// wait again.

// unservedList links a fair queue's flows that have queued work and whose tenants hold no slot, longest wait first. A wait
// starts at the current time, so appending keeps the order.
type unservedList struct{ first, last *flow }

// unservedWait is a flow's place in an unservedList.
type unservedWait struct {
	prev, next *flow
	since      Instant
}

// grantsElsewhere returns the pool's grants outside the lane and class of the flow's fair queue, less that queue's turns.
// It may wrap, since only differences are used.
func (f *flow) grantsElsewhere() int32 {
	k := f.unservedAs.class()
	return int32(f.lane.pool.grants - f.lane.grants[k] - f.class(k).turns)
}

// passedOver reports whether other lanes and classes got more grants during the flow's wait than its queue had turns.
// That is no fault in a lane with a min_share, whose policy says how little it may get.
func (f *flow) passedOver() bool {
	return f.lane.minShare == nil && f.grantsElsewhere()-f.grantsAtWait > 0
}

// noteGranted counts a grant in class k, once its permit is counted. by is the poll that got it, or nil. It ends the
// waits of all the tenant's flows, so that a tenant that is served never hides those behind it.
func (f *flow) noteGranted(k classKind, by *NextDue, now Instant) {
	l := f.lane
	l.pool.grants++
	l.grants[k]++
	l.pool.grantedAt, f.class(k).grantedAt = now, now
	for _, tr := range l.busy {
		if c := &tr.classes[k]; c.unserved.first != nil && tr.takesTurnsWith(f.track, by, now) {
			c.turns, c.movedAt = c.turns+1, now
		}
	}
	for _, own := range f.tenant.flows {
		if own.unservedAs.queued() {
			as := own.unservedAs
			own.listUnserved(notQueued, now)
			if f.tenant.active.Total() == 0 {
				own.listUnserved(as, now)
			}
		}
	}
}

// takesTurnsWith reports whether a grant to a track of the same lane could have gone to tr, had it been tr's turn.
func (tr *track) takesTurnsWith(served *track, by *NextDue, now Instant) bool {
	if tr == served {
		return true
	}
	sameWorkers := tr.kind == served.kind || by != nil && by.selects(tr)
	return sameWorkers && (!tr.takes.AndNot(served.takes).Any() || !tr.lacksBucketOutside(served.takes, now))
}

// lacksBucketOutside reports whether the track's smallest work lacks tokens of a POOL bucket that is not in the mask.
func (tr *track) lacksBucketOutside(mask limit.Mask, now Instant) bool {
	for b := range tr.lane.buckets(now).Buckets(limit.PoolScope, tr.oneItem()) {
		if b.Charge() > 0 && !mask.Has(&b) && !b.Gives(b.Charge(), tr.lane.leave(&b)) {
			return true
		}
	}
	return false
}

// noteUnserved starts or ends the flow's wait, after its queue states may have changed. A source that is notQueued although
// it has work has left the fair queue only for a moment, to be skipped or moved, so that does not end the wait.
func (f *flow) noteUnserved(now Instant) {
	as, holdsSlot := notQueued, f.tenant.active.Total() > 0
	for src := range queuedSources {
		switch state := f.row.sources[src].state; {
		case holdsSlot:
		case state.queued():
			f.listUnserved(state, now)
			return
		case state == notQueued && f.hasHead(src):
			as = f.unservedAs
		}
	}
	f.listUnserved(as, now)
}

// listUnserved moves the flow to the end of the list for a queued state, unless it is in that list. With notQueued it only
// unlists the flow.
func (f *flow) listUnserved(as queueState, now Instant) {
	if as == f.unservedAs {
		return
	}
	if f.unservedAs.queued() {
		f.class(f.unservedAs.class()).unserved.remove(f)
	}
	f.unservedAs, f.unserved = as, unservedWait{since: now}
	if as.queued() {
		f.grantsAtWait = f.grantsElsewhere()
		f.class(as.class()).unserved.push(f)
	}
}

func (list *unservedList) push(f *flow) {
	if list.last == nil {
		list.first = f
	} else {
		list.last.unserved.next = f
	}
	f.unserved.prev, list.last = list.last, f
}

func (list *unservedList) remove(f *flow) {
	prev, next := f.unserved.prev, f.unserved.next
	if prev == nil {
		list.first = next
	} else {
		prev.unserved.next = next
	}
	if next == nil {
		list.last = prev
	} else {
		next.unserved.prev = prev
	}
}
