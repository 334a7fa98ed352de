package admission

import (
	"math"

	"github.com/admitd/admit/admission/internal/collection"
)

// A group is a set of one tenant's jobs that can be paused together, such as a run or a campaign. Only the pause
// is replicated, and it can exist without jobs. The index of a group's queues is rebuilt from its jobs.
//
// A group can have a queue for each job, so a pause or a resume reaches its ready queues over several log entries,
// oldest first. Until then a queue "lags". No job is claimed from a queue that lags behind a pause.

// group indexes the queues of a group that has queued jobs.
type group struct {
	paused bool
	// queues includes those that are not ready, and queued is the number of jobs in all of them.
	queues, queued int64
	// active and stopped hold its ready queues, by whether queueRow.paused is set.
	active, stopped collection.Heap[*groupMember]
}

// groupMember is a queue as an item of its group's heaps.
type groupMember queue

func (m *groupMember) Before(o *groupMember) bool { return m.head.compare(o.head) < 0 }
func (m *groupMember) SetIndex(index int)         { m.sibling = index }

// ready returns the group's ready queues that are paused, or those that are not.
func (g *group) ready(paused bool) *collection.Heap[*groupMember] {
	if paused {
		return &g.stopped
	}
	return &g.active
}

// lagging returns the ready queues that the latest pause or resume has yet to reach.
func (g *group) lagging() collection.Heap[*groupMember] { return *g.ready(!g.paused) }

func (q *queue) inPausedGroup() bool { return q.owner != nil && q.owner.paused }

// paused reports whether the queue is ready, but out of service because of its group.
func (q *queue) paused() bool { return q.row != nil && q.row.paused }

// awaitsPause reports whether a ready queue lags behind the pause of its group.
func (q *queue) awaitsPause() bool { return q.inPausedGroup() && !q.row.paused }

// groupKey is a group's key in dueIndex.grouped.
type groupKey struct {
	tenant *tenant
	name   string
}

// pausedGroup is the row of a paused group.
type pausedGroup struct {
	tenant *tenant
	name   string
}

func pausedGroupLess(a, b pausedGroup) bool {
	if a.tenant.num != b.tenant.num {
		return a.tenant.num < b.tenant.num
	}
	return a.name < b.name
}

// groupTally counts a group's jobs in all states, and the dead letters among them. With group.queued, that gives the
// running ones. No decision reads it, and a restore rebuilds it. The memory account charges it with the queue that each
// job is in or keeps (queueBytes, lastQueueBytes).
type groupTally struct {
	tenant     uint64
	name       string
	jobs, dead int64
}

func groupTallyLess(a, b groupTally) bool {
	if a.tenant != b.tenant {
		return a.tenant < b.tenant
	}
	return a.name < b.name
}

// tally adds to the counts of the job's group, if it has one.
func (x *dueIndex) tally(e *dueJob, jobs, dead int64) {
	if e.queue.group == "" {
		return
	}
	g := groupTally{tenant: e.flow().tenant.num, name: e.queue.group}
	was, _ := x.groupTallies.Get(g)
	g.jobs, g.dead = was.jobs+jobs, was.dead+dead
	setOrDelete(x.groupTallies, g, g.jobs != 0 || g.dead != 0)
}

// groupPaused reports whether the tenant's group is paused.
func (x *dueIndex) groupPaused(t *tenant, name string) bool {
	if t.pausedGroups == 0 {
		return false
	}
	_, ok := x.pausedGroups.Get(pausedGroup{t, name})
	return ok
}

// joinGroup adds a new queue to its named group.
func (x *dueIndex) joinGroup(q *queue) {
	key := groupKey{q.route.flow.tenant, q.group}
	q.owner = x.grouped.Get(key)
	if q.owner == nil {
		q.owner = &group{paused: x.groupPaused(key.tenant, key.name)}
		x.grouped.Set(key, q.owner)
	}
	q.owner.queues++
}

// leaveGroup removes an empty queue from its group.
func (x *dueIndex) leaveGroup(q *queue) {
	q.owner.queues--
	if q.owner.queues == 0 {
		x.grouped.Delete(groupKey{q.route.flow.tenant, q.group})
	}
	q.owner = nil
}

// countInGroup adds n to the count of queued jobs in the queue's group, if it has one.
func (q *queue) countInGroup(n int64) {
	if q.owner != nil {
		q.owner.queued += n
	}
}

// listInGroup adds a ready queue to the heaps of its group, if it has one, or removes it.
func (x *dueIndex) listInGroup(q *queue, add bool) {
	g := q.owner
	if g == nil {
		return
	}
	if add {
		g.ready(q.row.paused).Push((*groupMember)(q))
	} else {
		g.ready(q.row.paused).Remove(q.sibling)
	}
	if q.row.paused != g.paused {
		setOrDelete(x.laggingGroups, pausedGroup{q.route.flow.tenant, q.group}, len(g.lagging()) > 0)
	}
}

// pauseGroup pauses or resumes a group.
func (s *State) pauseGroup(t *tenant, name string, on bool) *Error {
	if err := t.pool.beingDeleted(t.id); err != nil {
		return err
	}
	if s.due.groupPaused(t, name) == on {
		if t.resident() {
			return nil
		}
		return t.refused()
	}
	p := t.pool
	if on && t.pausedGroupsFull() {
		return limitReached(p.name, "limits.paused_groups", p.limits.PausedGroups)
	}
	if err := s.ensureRegistered(t); err != nil {
		return err
	}
	if on {
		s.due.insertPausedGroup(pausedGroup{t, name})
	} else {
		s.due.forgetPausedGroup(pausedGroup{t, name})
	}
	if g := s.due.grouped.Get(groupKey{t, name}); g != nil {
		s.due.switchGroup(pausedGroup{t, name}, g)
	}
	s.noteIdle(t)
	return nil
}

// groupStep bounds the queues that one step of a pause or a resume reaches.
const groupStep = 250

// switchGroup pauses a group that is not paused or resumes one that is, and takes the first step.
func (x *dueIndex) switchGroup(key pausedGroup, g *group) {
	lagged, most := len(g.lagging()) > 0, math.MaxInt
	if x.featureLevel.has(pauseGroupsInSteps) {
		most = groupStep
	}
	g.paused = !g.paused
	x.catchUp(g, most)
	lags := len(g.lagging()) > 0
	setOrDelete(x.laggingGroups, key, lags)
	if lagged || lags { // a flow is held while its first queue awaits a pause
		x.fair.markTenantDirty(key.tenant)
	}
}

// stepGroups continues one of the unfinished pauses and resumes. They take turns by log index.
func (x *dueIndex) stepGroups(index uint64) {
	if n := x.laggingGroups.Len(); n > 0 {
		key, _ := x.laggingGroups.GetAt(int(index % uint64(n)))
		x.catchUp(x.grouped.Get(groupKey(key)), groupStep)
	}
}

// catchUp pauses or resumes the group's oldest lagging queues, no more than most. Resumed routes join the round-robin
// in that order.
func (x *dueIndex) catchUp(g *group, most int) {
	for range min(most, len(g.lagging())) {
		x.setPaused((*queue)(g.lagging()[0]), g.paused)
	}
}

func (x *dueIndex) insertPausedGroup(g pausedGroup) {
	x.pausedGroups.Set(g)
	g.tenant.pausedGroups++
	g.tenant.pool.pausedGroups.Add(g.tenant.id, 1)
}

func (x *dueIndex) forgetPausedGroup(g pausedGroup) {
	x.pausedGroups.Delete(g)
	g.tenant.pausedGroups--
	g.tenant.pool.pausedGroups.Add(g.tenant.id, -1)
}

// forgetPausedGroups removes a tenant's paused groups when its pool is removed.
func (x *dueIndex) forgetPausedGroups(t *tenant) {
	var paused []pausedGroup
	collection.Ascend(x.pausedGroups, pausedGroup{tenant: t}, func(g pausedGroup) bool {
		if g.tenant == t {
			paused = append(paused, g)
		}
		return g.tenant == t
	})
	for _, g := range paused {
		x.forgetPausedGroup(g)
	}
}

// setPaused pauses or resumes a ready queue, and moves its due count to the matching total.
func (x *dueIndex) setPaused(q *queue, on bool) {
	if q.parked() {
		x.park(q, parking{})
	}
	n := q.counted
	x.countDue(q, -n)
	x.retract(q)
	q.signalKeys()
	x.listInGroup(q, false)
	x.writeQueue(q).paused = on
	x.listInGroup(q, true)
	x.offer(q)
	x.countDue(q, n)
	x.fair.markDirty(q.route.flow)
}
