package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file applies an operator's Pause. limit_throttle.go has the pauses that a provider causes.

// pause pauses or resumes a tenant, a lane, a POOL bucket or a group, or resumes a key.
func (s *State) pause(op Pause) *PauseResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &PauseResult{Err: s.moves.notServed(op.Pool)}
	}
	missing := "the pool has no such target"
	switch op.Kind {
	case TargetTenant:
		return &PauseResult{Err: s.pauseTenant(p.tenant(op.Name), !op.Resume)}
	case TargetGroup:
		return &PauseResult{Err: s.pauseGroup(p.tenant(op.Tenant), op.Name, !op.Resume)}
	case TargetLane:
		if l := p.lane(op.Name); l != nil {
			s.fair.pauseLane(l, !op.Resume)
			return &PauseResult{}
		}
	case TargetKey:
		if op.Tenant == "" && p.buckets.Has(ScopeKey, op.Name) && !p.buckets.HasAllTenants(op.Name) {
			return &PauseResult{Err: &Error{Reason: InvalidField, Field: "key.tenant", Message: "is required, since bucket " + op.Name + " does not have all_tenants"}}
		}
		if op.Resume {
			found, err := s.resumeKey(p.tenant(op.Tenant), op.Name, op.Value)
			if found {
				return &PauseResult{Err: err}
			}
		}
		missing = "the pool has no such KEY bucket to resume"
	case TargetBucket:
		if s.pauseBucket(p, op.Name, !op.Resume) {
			return &PauseResult{}
		}
		if s.featureLevel.has(unhashedMessages) {
			missing = "the pool has no such POOL bucket; a TENANT bucket resumes with its tenant, and a KEY bucket for one value at a time"
		}
	}
	return &PauseResult{Err: &Error{
		Reason: TargetNotFound, Message: missing, Meta: []string{"pool", op.Pool, "target", op.Name},
	}}
}

// ensureRegistered registers a tenant that an operator names, under the same limits as a request in the
// highest lane.
func (s *State) ensureRegistered(t *tenant) *Error {
	if err := t.pool.beingDeleted(t.id); err != nil {
		return err
	}
	if t.resident() {
		return nil
	}
	if err := t.refused(); err != nil {
		return err
	}
	if limits := t.fullLimits(t.pool.lanes[0], s.t); len(limits) > 0 {
		if limits[0].limit.Name == memoryLimitName {
			return namesError(limits[0].limit)
		}
		return limitReached(t.pool.name, limits[0].limit.Name, limits[0].limit.Capacity)
	}
	s.register(t)
	return nil
}

// pauseTenant pauses or resumes a tenant.
func (s *State) pauseTenant(t *tenant, on bool) *Error {
	if err := t.pool.beingDeleted(t.id); err != nil {
		return err
	}
	if !t.resident() && !on {
		return t.refused()
	}
	if err := s.ensureRegistered(t); err != nil {
		return err
	}
	s.writeTenant(t).paused = on
	for b := range s.writeBuckets(t).All(limit.TenantScope) {
		if !on && b.Paused() {
			b.Resume()
			s.notePause(t.pool, t.id, &b)
		}
	}
	s.fair.markTenantDirty(t)
	s.noteIdle(t)
	return nil
}

func (s *scheduler) pauseLane(l *lane, on bool) {
	if l.paused != on {
		l.paused = on
		s.requeuePool(l.pool)
	}
}

// requeueBatch bounds the tenants that one step of requeuePool marks.
const requeueBatch = 500

// requeuePool requeues the pool's work after an edit, or after lanes have stopped or resumed, over several log entries if it has many
// tenants with demand. Meanwhile a stopped lane still has work in its fair queues; see lane.stopping.
func (s *scheduler) requeuePool(p *pool) {
	if s.featureLevel.has(pauseLanesInSteps) {
		s.requeueStep(p, 0)
	} else {
		s.markPoolDirty(p)
	}
}

// requeueStep marks the next tenants with demand as dirty, starting at a hash.
func (s *scheduler) requeueStep(p *pool, from uint32) {
	marked, last := 0, from
	p.requeueFrom = 0
	collection.Ascend(p.wanting, wantKey{hash: from}, func(key wantKey) bool {
		if marked >= requeueBatch && key.hash != last {
			p.requeueFrom = key.hash
			return false
		}
		s.markTenantDirty(key.tenant)
		if s.featureLevel.has(editInSteps) {
			s.forgetTenantTokensDue(key.tenant)
		}
		marked, last = marked+1, key.hash
		return true
	})
}

// stopping reports whether the lane is stopped, but may still have work in its fair queues, which must not be served.
func (l *lane) stopping() bool { return l.pool.requeueFrom != 0 && l.stopped() }

// pauseBucket pauses or resumes a POOL bucket, and reports whether it exists.
func (s *State) pauseBucket(p *pool, name string, on bool) (found bool) {
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		if b.Name() != name {
			continue
		}
		if on {
			b.Pause()
		} else {
			b.Resume()
		}
		s.notePause(p, "", &b)
		return true
	}
	return false
}

// stopped reports whether an operator or a move has paused the lane.
func (l *lane) stopped() bool { return l.paused || l.pool.pausedByMove() }

// BucketPaused reports whether a POOL bucket is paused for a lane. By contrast, BucketHealth.Paused is true if the
// bucket is paused for any lane.
func (s *State) BucketPaused(at Instant, pool, bucket, lane string) bool {
	p := s.pools.byName(pool)
	if p == nil || p.lane(lane) == nil {
		return false
	}
	b, found := p.lane(lane).buckets(max(at, s.t)).Lookup(bucket, "")
	return found && b.Paused()
}
