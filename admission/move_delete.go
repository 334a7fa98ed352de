package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file deletes the data of a pool that has moved, or was removed; see pool.removed.

// deleteBatch bounds the rows of moved pools that one log entry deletes.
const deleteBatch = 250

func (s *State) deletesMoved() bool {
	return slices.ContainsFunc(s.pools.list, func(p *pool) bool { return p.move == MoveDeleting })
}

// deleteMoved deletes the next batch of a moved pool's rows from the trees that all pools share. When none are left, it
// finishes the move and drops the pool, along with the data that the pool itself holds.
func (s *State) deleteMoved() {
	for _, p := range s.pools.list {
		if p.move != MoveDeleting {
			continue
		}
		if !s.deleteTenants(p) && !s.deleteRecords(p) && !p.removed() { // finishDrains drops a removed pool
			m := s.moves.of(p.name)
			m.Phase = MoveFinished
			s.setMove(m)
			s.configure(nil)
		}
		return
	}
}

// deleteTenants deletes the next batch of the pool's jobs and tenants, and reports whether the pool still had
// tenants. A tenant is deleted in a later log entry than its last job, because only then has it left the fair
// queues.
func (s *State) deleteTenants(p *pool) bool {
	var next []*tenant
	collection.Scan(p.named, func(t *tenant) bool {
		next = append(next, t)
		return len(next) < deleteBatch
	})
	budget := deleteBatch
	for _, t := range next {
		budget--
		if budget < 0 {
			break
		}
		if t.jobs == 0 && t.reports == 0 {
			budget = max(s.evict(t, budget+1)-1, 0)
			continue
		}
		for _, f := range t.flows {
			if f.row.reportedUntil != 0 {
				s.setReport(f, 0, 0)
			}
		}
		for ; t.jobs > 0 && budget > 0; budget-- {
			s.withdraw(s.due.firstOf(t))
		}
	}
	return len(next) > 0
}

// deleteRecords deletes the next batch of the pool's runtime overrides, ended permits and done dedupe keys. It reports
// whether any may be left.
func (s *State) deleteRecords(p *pool) bool {
	for range deleteBatch {
		switch {
		case len(p.runtimeOverrides) > 0:
			s.removeOverride(firstFrom(s.overrides, &overrideRow{pool: p}))
		case p.ended.Len() > 0:
			s.forgetEnded(p.ended.Pop())
		case p.dones.Len() > 0:
			s.dropDone(p.oldestDone())
		default:
			return false
		}
	}
	return true
}

func firstFrom[T any](tree collection.Tree[T], from T) (first T) {
	collection.Ascend(tree, from, func(item T) bool {
		first = item
		return false
	})
	return first
}
