package admission

import (
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// Dead entries wait for an operator: in the index, and in pool.graves in the
// order of their deaths. They leave by being revived (schedule.go), redriven or
// purged, and at last by age.

// deadKey is a dead entry's key in pool.graves.
type deadKey struct {
	seq   uint64 // the row's, given out at its death
	entry *dueEntry
}

func deadKeyLess(a, b deadKey) bool { return a.seq < b.seq }

// markDead makes an entry dead that is in no queue, or not in the index yet.
func (s *State) markDead(e *dueEntry) {
	s.seq++
	e.state, e.seq = entryDead, s.seq
	next := *e.extra
	next.diedAt, next.deadSince = s.w, s.t
	e.extra = &next
	t := e.flow().tenant
	s.emit(t.pool, EventEntryDead, t.id, e.key)
}

// deadLetter ends an entry that failed for good. A recurring one leaves a dead letter
// of this occurrence and goes on as after a miss at that time.
func (s *State) deadLetter(e *dueEntry, at Wall) {
	if e.recur == nil {
		s.markDead(e)
		e.flow().tenant.pool.deadLetters.Set(deadKey{e.seq, e})
		return
	}
	dead := *e
	dead.occurrence, dead.recur = e.seq, nil
	s.markDead(&dead)
	s.due.insertEntry(&dead)
	s.trimOccurrences(e)
	s.due.recur(e, false, at)
}

// keptOccurrences is how many occurrences that died are kept of one key, redriven
// ones included.
const keptOccurrences = 64

// trimOccurrences drops the occurrence under the entry's key that has been dead for
// longest where there are more than may be: of the key, or of entries at all. So what
// fails again and again takes no more room than is left.
func (s *State) trimOccurrences(e *dueEntry) {
	var oldest *dueEntry
	kept := 0
	for _, o := range s.due.occurrences(e.flow().tenant, e.key) {
		if o.occurrence == 0 {
			continue
		}
		kept++
		if o.state == entryDead && (oldest == nil || o.seq < oldest.seq) {
			oldest = o
		}
	}
	if kept > keptOccurrences || e.flow().crowded() {
		s.sweepOne(oldest)
	}
}

// crowded says whether there are more entries than the demand's lane may fill.
func (f *flow) crowded() bool {
	p, l := f.tenant.pool, f.lane
	return p.entries > l.allowance(p.limits.Entries) || f.tenant.entries > l.allowance(p.limits.EntriesPerTenant)
}

// sweepLimit bounds the dead entries that go by age in one log entry; the next
// goes on.
const sweepLimit = 1000

// sweep drops dead entries that are older than the pool keeps them, the oldest
// first. Age is on the cluster's clock: a step of the wall clock sweeps nothing.
func (s *State) sweep(p *pool, budget int) int {
	for ; budget > 0; budget-- {
		first, ok := p.deadLetters.Min()
		if !ok || s.t.Sub(first.entry.extra.deadSince) < p.deadRetention {
			break
		}
		s.sweepOne(first.entry)
	}
	return budget
}

func (s *State) sweepOne(e *dueEntry) {
	e.flow().tenant.pool.swept++
	s.removeEntry(e)
}

const (
	// MaxRedrive is the most entries that one Redrive or PurgeDead is for.
	MaxRedrive = 1000
	// deadScanLimit bounds the graves that one Redrive or PurgeDead looks at.
	deadScanLimit = 5000
)

// redrive puts dead entries back into line. Each keeps what it was scheduled
// with, has all its attempts again, and stands where one would that is scheduled
// now. An occurrence of a recurring entry, whose key the next one holds, runs
// beside it.
func (s *State) redrive(op *Redrive) *DeadResult {
	v := s.scanDead(op.Pool, op.Filter, op.Limit, op.From)
	start := max(s.w, op.From.Due)
	after := func(n int) Wall {
		if op.PerSecond <= 0 {
			return start
		}
		return start.Add(time.Duration(n) * time.Second / time.Duration(op.PerSecond))
	}
	for n, e := range v.found {
		s.due.revive(e, after(n))
	}
	if v.Next != (DeadCursor{}) && op.PerSecond > 0 {
		v.Next.Due = after(len(v.found))
	}
	return &v.DeadResult
}

// revive queues a dead entry, due at that time.
func (x *dueIndex) revive(e *dueEntry, due Wall) {
	e.flow().tenant.pool.deadLetters.Delete(deadKey{seq: e.seq})
	next := *e.extra
	next.redriven, next.firstDue = true, e.firstDue()
	next.diedAt, next.deadSince = 0, 0
	e = x.writeEntry(e)
	x.seq++
	e.seq, e.first, e.extra = x.seq, due, &next
	e.attempts, e.unstarted = 0, 0
	x.queueAgain(e, due)
}

// purge drops dead entries.
func (s *State) purge(op *PurgeDead) *DeadResult {
	v := s.scanDead(op.Pool, op.Filter, op.Limit, op.From)
	for _, e := range v.found {
		s.removeEntry(e)
	}
	return &v.DeadResult
}

// deadScan is a walk along the graves.
type deadScan struct {
	DeadResult
	found []*dueEntry
}

// scanDead returns up to limit entries that the filter selects, from a place on, and
// where to go on.
func (s *State) scanDead(pool string, f DeadFilter, limit int, from DeadCursor) deadScan {
	p := s.pools.byName(pool)
	if p == nil {
		return deadScan{DeadResult: DeadResult{Err: poolNotFound(pool)}}
	}
	if f.Lane != "" && p.lane(f.Lane) == nil {
		return deadScan{DeadResult: DeadResult{Err: unknownLane(pool, "filter.lane", f.Lane)}}
	}
	if from.Until == 0 {
		from.Until = s.seq // what dies later, and so what dies again, is not meant
	}
	v, looked := deadScan{}, 0
	limit = min(max(limit, 1), MaxRedrive)
	collection.Ascend(p.deadLetters, deadKey{seq: from.After + 1}, func(key deadKey) bool {
		if key.seq > from.Until {
			return false
		}
		if len(v.found) == limit || looked == deadScanLimit {
			v.Next = from
			return false
		}
		looked++
		from.After = key.seq
		if key.entry.matches(&f) {
			v.found = append(v.found, key.entry)
		}
		return true
	})
	v.Count = len(v.found)
	return v
}

// matches says whether the filter means a dead entry.
func (e *dueEntry) matches(f *DeadFilter) bool {
	fl := e.flow()
	return (f.Tenant == "" || f.Tenant == fl.tenant.id) && (f.Lane == "" || f.Lane == fl.lane.name) &&
		strings.HasPrefix(e.key, f.KeyPrefix) && (f.Outcome == 0 || f.Outcome == e.lastOutcome())
}

// lastOutcome returns how a dead entry's last attempt ended.
func (e *dueEntry) lastOutcome() Outcome {
	h := e.history()
	return h[len(h)-1].Outcome
}
