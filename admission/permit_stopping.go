package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// StoppingPermit is a live permit whose work should have stopped: its job is cancelled, or it has outlasted its
// max_hold plus StopGrace. If its handler is hung but it is still renewed, it holds its lock until an operator
// revokes it.
type StoppingPermit struct {
	Fence int64
	// Job is the key of the permit's job. It is empty for a batch, and for an acquired permit.
	Tenant, Job, LockKey, Worker string
	Reason                       StopReason
	HeldFor                      time.Duration
}

// A read lists at most stoppingShown permits, and examines at most stoppingScanned.
const (
	stoppingShown   = 5
	stoppingScanned = 1000
)

// whyStopping returns why a permit's work should have stopped, or 0 if the permit is neither cancelled nor overdue. A
// batch is cancelled once all its live parts are.
func (pt *permitTable) whyStopping(p *permitRow) StopReason {
	cancelled := p.cancelled
	if p.batch {
		cancelled = pt.allPartsCancelled(p.token.key())
	}
	switch {
	case cancelled:
		return StopCancelled
	case p.overdue:
		return StopMaxHold
	}
	return 0
}

func (pt *permitTable) allPartsCancelled(batch permitKey) (all bool) {
	collection.Ascend(pt.parts, partItem{permitKey: batch}, func(i partItem) bool {
		if i.row.permit != batch {
			return false
		}
		all = i.row.cancelled
		return all
	})
	return all
}

// indexStopping adds a permit to pool.stopping if it belongs there.
func (pt *permitTable) indexStopping(p *permitRow) {
	if pt.whyStopping(p) != 0 {
		p.flow.tenant.pool.stopping.Set(expiry{permit: p.token.key()})
	}
}

// stoppingAmong lists the first stopping permits of an index. A tenant other than "" limits them to its own.
func (s *State) stoppingAmong(index collection.Tree[expiry], tenant string, at Instant) (found []StoppingPermit) {
	left := stoppingScanned
	collection.Scan(index, func(e expiry) bool {
		p := s.permits.get(e.permit)
		if why := s.permits.whyStopping(p); why != 0 && (tenant == "" || tenant == p.flow.tenant.id) {
			found = append(found, StoppingPermit{
				Fence: p.fence, Tenant: p.flow.tenant.id, Job: p.job, LockKey: p.lock, Worker: p.worker,
				Reason: why, HeldFor: at.Sub(p.granted),
			})
		}
		left--
		return left > 0 && len(found) < stoppingShown
	})
	return found
}

func (s *State) stoppingFor(e *Explanation, q *ExplainQuery) []StoppingPermit {
	p, key := s.pools.byName(e.Pool), q.Request.LockKey
	if e.Job != nil {
		key = e.Job.LockKey
	}
	if p == nil {
		return nil
	}
	if key == "" {
		return s.stoppingAmong(p.stopping, e.Tenant, e.At)
	}
	if l := p.locks.Get(lockName{p.tenant(e.Tenant), key}); l != nil {
		return s.stoppingAmong(l.permits, "", e.At)
	}
	return nil
}

// Stopping returns how many of a pool's permits are stopping, and the oldest few.
func (s *State) Stopping(at Instant, pool string) (total int64, oldest []StoppingPermit) {
	p := s.pools.byName(pool)
	if p == nil {
		return 0, nil
	}
	return int64(p.stopping.Len()), s.stoppingAmong(p.stopping, "", max(at, s.t))
}
