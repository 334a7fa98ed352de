package admission

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// A job that has a lock key or a KEY value to itself needs a queue of its own, which is over ten times the size of its
// record. This file checks the two operations that can give such queues to many stored jobs: a redrive, and a policy
// that reads more of their keys.

// noRoomToRevive returns why a dead letter cannot have a queue, or nil. A tenant whose dead letters fill its allowance must
// still be able to run them, so its queues may always take an eighth of that, or a small tenant's share.
func (s *State) noRoomToRevive(e *dueJob) *Error {
	m, f, t := &s.memory, e.flow(), e.terms()
	if m.Budget == 0 || !s.featureLevel.has(packJobs) || (t.lock == "" && f.lane.pool.keysRead(e.category, t.keys) == "") {
		return nil
	}
	c := m.check(f.tenant.id, f.lane)
	at := c.limit(backlogPart, queueBytes)
	always := max((at.Capacity-at.Reserve)/reserveDivisor, m.free(&c.all, backlogPart)/smallShareDivisor)
	if !at.full() || f.tenant.keyedQueueBytes <= always {
		return nil
	}
	return memoryError(at, fmt.Sprintf("tenant %q holds %s of jobs, and a dead letter with a lock key or keys grows when it is queued; "+
		"redrive the rest once its queued jobs have run, redrive other tenants by name", f.tenant.id, formatBytes(at.Used)))
}

// checkNewQueues refuses a policy whose KEY buckets would split the queued jobs into more queues than fit. Those may
// take what a new tenant could. It reads all jobs, but only if the policy reads more keys and there are many jobs.
func (s *State) checkNewQueues(next *Policy) *Error {
	if s.memory.Budget == 0 || !s.featureLevel.has(packJobs) {
		return nil
	}
	c := s.memory.check("", nil)
	room := max(c.allowance(backlogPart, false), s.memory.free(&c.all, backlogPart)/smallShareDivisor)
	for _, p := range s.pools.list {
		cfg := policy.FindPool(next, p.name)
		// The jobs need not be read if even a queue for each would fit. A queue is under queueBytes/recordBytes times its job's size.
		if cfg == nil || !p.lacksKeyOf(cfg) || p.holdings.jobs*queueBytes/recordBytes <= room {
			continue
		}
		bytes := s.due.newQueueBytes(p, cfg, room)
		if bytes > room {
			return memoryError(Limit{Capacity: room, Used: bytes}, fmt.Sprintf("the KEY buckets of pool %s would give its queued jobs a queue for each value, "+
				"which takes over %s; apply the policy once more of them have run", p.name, formatBytes(room)))
		}
		room -= max(bytes, 0)
	}
	return nil
}

// lacksKeyOf reports whether the next policy reads a key that the pool does not read yet, for some category.
func (p *pool) lacksKeyOf(next *PoolPolicy) bool {
	return slices.ContainsFunc(next.Buckets, func(b BucketPolicy) bool {
		unread := func(category string) bool { return !p.buckets.KeysOf(category).Has(b.Key) }
		return b.Scope == ScopeKey && unread("") && (b.Categories == "" || slices.ContainsFunc(slices.Collect(b.Categories.All()), unread))
	})
}

// newQueueBytes returns by how much the pool's queues would grow under the next policy. It stops once that exceeds most.
func (x *dueIndex) newQueueBytes(p *pool, next *PoolPolicy, most int64) (bytes int64) {
	read, left, made := map[string]Names{}, map[*queue]bool{}, map[queueName]bool{}
	var room dueJob
	for v := range x.jobs.from(jobName{}) {
		if v.tenant.pool != p || v.state != jobQueued {
			continue
		}
		names, known := read[v.category]
		if !known {
			names = keysOf(next, v.category)
			read[v.category] = names
		}
		to := v.queue.name()
		to.keys.keys = packed.Select(v.jobIn(&room).terms().keys, names)
		if to.keys == v.queue.keys || made[to] {
			continue
		}
		made[to], bytes = true, bytes+to.placeholder().packedBytes()
		if !left[v.queue] {
			left[v.queue], bytes = true, bytes-v.queue.packedBytes()
		}
		if bytes > most {
			break
		}
	}
	return bytes
}

// keysOf returns the keys that the policy's KEY buckets read for a category.
func keysOf(cfg *PoolPolicy, category string) Names {
	var keys []string
	for _, b := range cfg.Buckets {
		if b.Scope == ScopeKey && (b.Categories == "" || b.Categories.Has(category)) && !slices.Contains(keys, b.Key) {
			keys = append(keys, b.Key)
		}
	}
	return NewNames(keys)
}
