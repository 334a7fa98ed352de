package admission

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the part of check that verifies the keys and the order of due entries.

// Check is check for the tests of package admission_test.
func Check(t tester, s *State) { check(t, s) }

// RestoredCopy is restored, for external tests.
func RestoredCopy(t tester, s *State) *State { return restored(t, s) }

func (c *census) checkEntryKeys(p *pool) {
	keyed, ordered, firsts := map[*tenant]int64{}, 0, map[lockName]*dueJob{}
	var all []*dueJob
	for _, e := range c.due.jobs.list() {
		if t := e.flow().tenant; t.pool == p && e.terms().keyed() {
			all, keyed[t] = append(all, e), keyed[t]+1
		}
	}
	for _, e := range all {
		if name := (lockName{e.flow().tenant, e.terms().lock}); e.hasPlaceInOrder() {
			indexed, _ := p.ordered.Get(e.orderKey())
			c.equal("the place of entry "+e.key, indexed, e.orderKey())
			if ordered++; firsts[name] == nil || e.orderKey().seq < firsts[name].orderKey().seq {
				firsts[name] = e
			}
		}
	}
	for _, e := range all {
		follows := e.terms().ordered && firsts[lockName{e.flow().tenant, e.terms().lock}] != e || c.waitsForRun(e)
		keys := p.keysRead(e.category, e.terms().keys)
		if p.sweep.Running || e.state == jobClaimed { // it is queued anew
			keys = e.queue.keys.keys
		}
		if e.state != jobDead {
			c.equal("the queue of entry "+e.key, e.queue.keys, queueKeys{e.terms().lock, keys, follows})
		}
	}
	c.equal("ordered entries", p.ordered.Len(), ordered)
	c.equal("keyed entries", p.keyedJobs, int64(len(all)))
	c.equal("undelivered signals", len(p.signals), 0)
	for _, t := range p.tenants.Unordered() {
		c.equal("keyed entries of "+t.id, t.keyedJobs, keyed[t])
	}
	c.checkRuns(p)
	c.checkKeyIndexes(p)
	c.checkLines(p)
	c.checkValueLines(p)
}

// runs calls visit for every live claim.
func (c *census) runs(visit func(t *tenant, key string, cancelled bool)) {
	for _, p := range c.State.permits.live.Items() {
		if p.row.job != "" {
			visit(p.row.flow.tenant, p.row.job, p.row.cancelled)
		}
	}
	for _, part := range c.State.permits.parts.Items() {
		visit(c.State.permits.get(part.row.permit).flow.tenant, part.row.job, part.row.cancelled)
	}
}

// waitsForRun reports whether a queued entry must be parked behind a run of its key.
func (c *census) waitsForRun(e *dueJob) (waits bool) {
	if e.state == jobQueued && c.featureLevel.has(oneRunPerKey) {
		c.runs(func(t *tenant, key string, _ bool) { waits = waits || t == e.flow().tenant && key == e.key })
	}
	return waits
}

// checkRuns checks that an entry is parked exactly while its key runs, and the counts that this relies on.
func (c *census) checkRuns(p *pool) {
	others, cancelled := map[*tenant]int64{}, map[runKey]int64{}
	c.runs(func(t *tenant, key string, isCancelled bool) {
		if isCancelled {
			others[t]++
			cancelled[runKey{t, key}]++
		}
	})
	for at, n := range cancelled {
		c.equal("cancelled runs of "+at.key, c.due.cancelledRuns.Get(at), n)
	}
	c.equal("keys with cancelled runs", c.due.cancelledRuns.Len(), len(cancelled))
	for _, e := range c.due.jobs.list() {
		if e.flow().tenant.pool == p && e.state == jobQueued && !e.terms().keyed() {
			c.equal("entry "+e.key+" is parked behind a run", e.queue.keys.follows, c.waitsForRun(e))
		}
		if e.occurrence != 0 {
			others[e.flow().tenant]++
		}
	}
	for _, t := range p.tenants.Unordered() {
		c.equal("other runs of "+t.id, t.otherRuns, others[t])
	}
}

// checkKeyIndexes compares the indexes with those that the ready queues would build.
func (c *census) checkKeyIndexes(p *pool) {
	lines, contenders, timers := p.keyLines, p.keyContenders, p.keyTimers
	defer func() { p.keyLines, p.keyContenders, p.keyTimers = lines, contenders, timers }()
	p.keyLines, p.keyContenders, p.keyTimers = collection.NewTree(keyedQueueLess), collection.NewTree(keyedQueueLess), collection.NewTree(queueTimerLess)
	for q := range c.everyQueue {
		if q.row != nil && q.route.flow.lane.pool == p {
			q.indexKeys(true)
		}
	}
	c.equal("lines", slices.Equal(p.keyLines.Items(), lines.Items()), true)
	c.equal("contenders", slices.Equal(p.keyContenders.Items(), contenders.Items()), true)
	c.equal("timers of queues", slices.Equal(p.keyTimers.Items(), timers.Items()), true)
}

// checkLines checks that no line is forgotten. Its first queue has a timer, or waits for a release or a policy, or
// another queue of its flow that needs the key is in service, and signals it when it is served.
func (c *census) checkLines(p *pool) {
	var last keyedQueue
	for _, at := range p.keyLines.Items() {
		first := last.queue == nil || last.compareLine(at) != 0
		if last = at; !first || at.queue.row.parking.until != logtime.Never {
			continue
		}
		to, covered := at.queue.keyParking(nil, c.t), false
		for q := range c.everyQueue {
			value, has := q.keys.keys.Get(at.name)
			shares := at.name == "" && q.keys.lock == at.value || has && (value == at.value || at.value == "")
			covered = covered || shares && q.route.flow == at.queue.route.flow && q.row != nil && !q.paused() && !q.parked()
		}
		stillWaits := to.until == logtime.Never && at.queue.keyLineItem(to) == at
		// Of several buckets on one key, keyParking names the last that refuses, though an earlier one needs a release.
		for b := range at.queue.route.flow.buckets(c.t).Buckets(limit.KeyScope, new(at.queue.first.usage())) {
			stillWaits = stillWaits || b.Key() == at.name && b.Concurrent() && b.Charge() > 0 && b.ReadyAt(b.Charge(), 0) == logtime.Never
		}
		c.equal(fmt.Sprintf("the line for %v moves on", at.keyID), covered || stillWaits, true)
	}
}

// keyIsKept reports whether the flow's first entry waits for a key only because other work keeps it, or because
// other tenants have filled the table of keys or taken an all_tenants bucket's tokens. None of those requeues the flow.
func (c *census) keyIsKept(f *flow) bool {
	if f.keyReason(nil, c.t) == ReasonNone {
		return false
	}
	n := f.firstQueue().need()
	for b := range f.buckets(c.t).Buckets(limit.KeyScope, &n.Usage) {
		if b.Charge() > 0 && !b.AllTenants() && !b.Gives(b.Charge(), 0) {
			return false
		}
	}
	return f.tenant.lockHolders(n.lock) < f.lane.pool.lockMax
}
