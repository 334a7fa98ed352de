package simulate

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// This file finds the eligible work: jobs that are due or waiting, and that lack nothing except slots or tokens of
// refilling, sliding or concurrent POOL buckets. Requests and responses do not show which of a tenant's jobs is
// first, so work that one of the tenant's own limits may be blocking does not count.

// queue is a tenant's work in one track: the part of a lane's work that takes from the same buckets.
type queue struct {
	want    *tenantLane
	track   *track
	sources []*source
	// due and waiting count the queue's eligible due jobs and queued Acquires. dueSince is when due last rose from
	// 0.
	due, waiting int64
	dueSince     admission.Instant
	// in is the queue's current contest, or nil without eligible work. place is its index in contest.queues.
	in    *contest
	place int
	// settled is true once one of its non-shadow permits has ended, so that the engine has a slot time for the tenant.
	settled bool
	owed    owed
}

// queue returns the tenantLane's work in a track.
func (w *tenantLane) queue(tr *track) *queue {
	if i := slices.IndexFunc(w.queues, func(q *queue) bool { return q.track == tr }); i >= 0 {
		return w.queues[i]
	}
	q := &queue{want: w, track: tr}
	w.queues = append(w.queues, q)
	w.lane.mostTracks = max(w.lane.mostTracks, len(w.queues))
	return q
}

// enqueue records that a job has become due, or that its Acquire was queued.
func (j *job) enqueue() {
	s := j.source
	j.queued, j.queuedAt = s.queued.PushBack(j), s.lane.ledger.run.now
	s.load.queued++
	s.want.tenant.settle()
}

// dequeue records that a job is no longer due or waiting, if it was. The caller must then call tenant.settle.
func (j *job) dequeue() {
	if j.queued != nil {
		j.source.queued.Remove(j.queued)
		j.source.load.queued--
		j.queued = nil
	}
}

// settle recounts the tenant's eligible work, and updates in which lanes and classes it competes with other
// tenants; see contest.
func (t *tenant) settle() {
	if !t.ledger.run.audited() {
		return
	}
	timed := false
	for _, w := range t.wants {
		if w == nil {
			continue
		}
		class, eligible := w.contest(), (*contest)(nil)
		for _, q := range w.queues {
			timed = q.count() || timed
			if q.due+q.waiting == 0 {
				q.contend(nil)
				continue
			}
			q.contend(class)
			eligible = class
		}
		w.contend(eligible)
	}
	if timed && !t.listed {
		t.listed = true
		t.ledger.held = append(t.ledger.held, t)
	}
}

// recheck calls settle for the tenants in l.held, whose eligible work may have changed with time or with others' grants.
func (l *ledger) recheck() {
	held := l.held
	l.held = nil
	for _, t := range held {
		t.listed = false
		t.settle()
	}
}

// count counts the queue's eligible work, and reports whether that may change without an event for its tenant.
func (q *queue) count() (timed bool) {
	var due, waiting int64
	blocked := false
	for _, s := range q.sources {
		if s.queued.Len() == 0 || s.load.stuck || q.room(s.stream.by == nil) == 0 {
			continue
		}
		timed = timed || s.load.needsSharedValue()
		switch n, holdsOthers := s.eligible(); {
		case n == 0:
			timed, blocked = true, blocked || holdsOthers
		case s.stream.by == nil:
			due += n
		default:
			waiting += n
		}
	}
	if blocked {
		due, waiting = 0, 0
	}
	if q.due == 0 {
		q.dueSince = q.track.lane.ledger.run.now
	}
	q.due, q.waiting = due, waiting
	return timed
}

// room returns how many more permits the tenant's caps certainly allow for the queue's due jobs or, if due is
// false, its Acquires. It subtracts a slot for each other source of the tenant, in this lane or above, that may
// have one set aside while it waits for a poll or for tokens.
func (q *queue) room(due bool) int64 {
	room := q.want.room()
	for _, other := range q.want.tenant.sources {
		isDue := other.stream.by == nil
		mayKeep := isDue || other.load.track.takesNarrow()
		if other.queued.Len() > 0 && other.lane.rank <= q.track.lane.rank && mayKeep && (other.queue != q || isDue != due) {
			room--
		}
	}
	return max(room, 0)
}

// maxJobsExamined limits how many of a source's queued jobs eligible examines for KEY buckets and locks.
const maxJobsExamined = 8

// eligible counts the source's queued jobs that are blocked neither by their tenant's buckets nor by waiting for a
// batch to fill. For jobs with keys or locks it returns at most 1. holdsOthers means that a blocked job may also
// block the tenant's jobs behind it.
func (s *source) eligible() (n int64, holdsOthers bool) {
	l, first := s.lane.ledger, s.queued.Front()
	n = int64(s.queued.Len())
	if b := s.lane.policy.Batch; s.stream.by == nil && ((b.Only && !b.Shared) || (n < b.Size && first.Value.(*job).mayLinger())) {
		return 0, false
	}
	locks := first.Value.(*job).lock != nil
	if !l.ownBuckets && !locks {
		return n, false
	}
	if len(s.stream.keys) == 0 && !locks {
		if short, holdsOthers := first.Value.(*job).shortage(); short {
			return 0, holdsOthers
		}
		return n, false
	}
	for e, looked := first, 0; e != nil && looked < maxJobsExamined; e, looked = e.Next(), looked+1 {
		if short, holdsOthers := e.Value.(*job).shortage(); holdsOthers {
			return 0, true
		} else if !short && !e.Value.(*job).mayWaitForLock() && !e.Value.(*job).mayLinger() {
			return 1, false
		}
	}
	return 0, false
}

// mayLinger reports whether a due job may still be waiting for its batch to fill. Jobs that are blocked by a key do
// not count toward the batch.
func (j *job) mayLinger() bool {
	s := j.source
	return s.stream.by == nil && s.lane.ledger.run.now < j.queuedAt.Add(s.lane.policy.Batch.Linger)
}

// shortage reports whether a TENANT or KEY bucket may be blocking the job, and whether the job may then block the
// tenant's jobs behind it. A job that waits for a key or a window blocks no others, because the engine lets those
// that fit pass it.
func (j *job) shortage() (short, holdsOthers bool) {
	s := j.source
	l := s.lane.ledger
	for _, b := range l.run.state.GrantLevels(l.run.now, j.acquire()) {
		i := l.bucketIndex[b.Bucket]
		n := s.load.charges[i]
		switch {
		case b.Scope == admission.ScopePool || n == 0:
		case b.Refill == 0 && !l.policy.Buckets[i].Concurrent && b.Left < n:
			return true, false
		case b.AllTenants:
			short = short || b.Left < l.queuedDemand(i) // any tenant's work may be ahead on the value
		case b.Scope == admission.ScopeKey:
			// With several keys, an earlier job that waits for another key has its cost set aside.
			short = short || b.Left < s.ownDemand(i)+n*int64(min(len(s.stream.keys)-1, 1))
		case b.Left < s.ownDemand(i):
			short, holdsOthers = true, true
		}
	}
	return short, holdsOthers
}

// queuedDemand returns the tokens of a bucket that all queued work needs together.
func (l *ledger) queuedDemand(bucket int) (n int64) {
	for _, d := range l.loads {
		n += d.queued * d.charges[bucket]
	}
	return n
}

// needsSharedValue reports whether the load takes from an all_tenants bucket, which other tenants can empty at any time.
func (d *load) needsSharedValue() bool {
	for i, n := range d.charges {
		if n > 0 && d.track.lane.ledger.policy.Buckets[i].AllTenants {
			return true
		}
	}
	return false
}

// ownDemand returns the tokens of a bucket that the tenant's first jobs need together: one job for each of its
// sources with queued work, in this lane or above.
func (s *source) ownDemand(bucket int) (n int64) {
	for _, other := range s.want.tenant.sources {
		if other.queued.Len() > 0 && other.lane.rank <= s.lane.rank {
			n += other.load.charges[bucket]
		}
	}
	return n
}

// contend moves the queue to a contest, or removes it from its contest if to is nil.
func (q *queue) contend(to *contest) {
	if q.in == to {
		return
	}
	if c := q.in; c != nil {
		q.endClaim()
		last := c.queues[len(c.queues)-1]
		c.queues[q.place], last.place = last, q.place
		c.queues = c.queues[:len(c.queues)-1]
	}
	q.in = to
	if to != nil {
		q.place, to.queues = len(to.queues), append(to.queues, q)
		q.enter()
	}
}

// present reports whether the queue's work could have been granted in place of g. Queued Acquires always could. Due
// jobs need a poll: the one that claimed g, or one that is waiting for the slot or tokens that g took.
func (q *queue) present(g *grant) bool {
	ln := q.track.lane
	switch {
	case q.waiting > 0:
		return true
	case q.want.cycledIn == ln.ledger.run.state.Index():
		return false
	case g.call != nil && g.worker.fleet.polls.takes(q.track):
		return true
	}
	// The leader logs a poll, to serve it or to set tokens aside for it, only just after a change. So changes at
	// this same instant do not count.
	now := ln.ledger.run.now
	return q.dueSince < now && q.track.awaitedBefore(now) && q.track.lacksAfter(g)
}

// awaitedBefore reports whether a long poll for the track has been waiting since before now, with no claim at this instant.
// For a poll that names categories only its own group's claims count, because it is in the log entry of the other kinds' claims.
func (tr *track) awaitedBefore(now admission.Instant) bool {
	l := tr.lane.ledger
	return slices.ContainsFunc(l.run.groups, func(g *pollGroup) bool {
		claimedAt := l.claimedAt
		if len(g.categories) > 0 {
			claimedAt = g.claimedAt
		}
		return g.takes(tr) && g.since < now && claimedAt < now
	})
}

// lacksAfter reports whether g took the last slot, or took from a bucket that now has too little for any of the
// track's queued jobs.
func (tr *track) lacksAfter(g *grant) bool {
	ln, l := tr.lane, tr.lane.ledger
	if !g.rateOnly && l.policy.MaxActive > 0 && l.active+1 >= l.policy.MaxActive {
		return true
	}
	for i := range l.buckets {
		fits := func(d *load) bool { return d.queued > 0 && d.charges[i] <= ln.available(i) }
		if tr.takes.has(i) && g.job.source.load.track.takes.has(i) && !slices.ContainsFunc(tr.loads, fits) {
			return true
		}
	}
	return false
}
