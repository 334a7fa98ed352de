package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file fills the shared calls of lanes with batch.shared; permit_call.go keeps them.
//
// Dispatch serves such a lane job by job, in fair order. A job that finds no call with room needs the call's slot and
// tokens besides its own, and opens a call. The jobs after it need only their own tokens. A poll without Batch gets a
// call for each job. Any job needs room for a seat among its tenant's slots; see permit_seat.go and due_call_fill.go.

// jobRole returns the role of a job that is queued in the lane.
func (l *lane) jobRole() limit.Role {
	switch {
	case !l.batch.Shared:
		return limit.Alone
	case l.pool.featureLevel.has(callsTakeTenantSlots):
		return limit.OpensSeated
	}
	return limit.Opens
}

// jobsPerPermit returns how many of the lane's jobs may share one permit.
func (l *lane) jobsPerPermit() int64 {
	if l.batch.Shared {
		return 1
	}
	return max(l.batch.Size, 1)
}

// callsFor returns how many full calls hold that many jobs.
func (l *lane) callsFor(jobs int64) int64 { return (jobs + l.batch.Size - 1) / l.batch.Size }

// lingersUntil returns when the track's kind of job opens a shared call even though its jobs do not fill one, or 0 if it
// need not wait. Jobs that their tenant's limits hold do not count.
func (tr *track) lingersUntil(now Wall) Wall {
	l, kind := tr.lane, tr.kind
	if !l.batch.Shared || l.batch.Linger == 0 {
		return 0
	}
	ends := kind.shortCallAt.Add(l.batch.Linger)
	afterShortCall := kind.shortCallAt != 0 && kind.shortCallAt <= now && now < ends
	if afterShortCall && !kind.fullCallsGo {
		return ends
	}
	due, since := int64(0), ageless
	for _, own := range l.busy {
		if own.kind != kind {
			continue
		}
		due += own.dueDepth
		ages := own.aging
		if l.pool.workerCategories == "" {
			ages = l.oldest
		}
		if oldest, ok := ages.Min(); ok {
			since = min(since, oldest.since)
		}
	}
	if since == ageless || due == 0 || due >= l.batch.Size {
		return 0
	}
	if afterShortCall {
		return max(ends, since.Add(l.batch.Linger))
	}
	return since.Add(l.batch.Linger)
}

// noteShortCalls makes a kind of job linger again after a call that had room for more jobs than were due. A retry, or a job
// that a lock has held back, looks old, so each would otherwise spend a whole call. A backlog that a tenant's bucket holds
// back also looks large at each token that it regains, so then even a full call waits.
func (q *poll) noteShortCalls(now Wall) {
	if q.tenant != nil || q.full() || q.cut || len(q.cycled) > 0 {
		return
	}
	for _, c := range q.filling {
		l := c.flow.lane
		kind := l.categoryTrack(c.Category).kind
		rateHolds := slices.ContainsFunc(l.busy, func(tr *track) bool {
			return tr.kind == kind && tr.held[TenantRate].jobs+tr.held[KeyRate].jobs > 0
		})
		// Jobs that were left for lack of the pool's tokens must not linger, or other lanes would take those.
		tookAll := !slices.ContainsFunc(l.busy, func(tr *track) bool { return tr.kind == kind && tr.dueDepth > 0 })
		if l.batch.Linger > 0 && (rateHolds || (tookAll && l.pool.featureLevel.has(lingerAfterShortCalls))) {
			kind.shortCallAt, kind.fullCallsGo = now, !rateHolds
		}
	}
}

// callLingersUntil returns when the first of the lane's kinds that the poll asks for stops lingering, or 0 if none lingers.
func (q *poll) callLingersUntil(l *lane, now Wall) (first Wall) {
	if !l.batch.Shared {
		return 0
	}
	for _, tr := range l.busy {
		if ends := tr.lingersUntil(now); ends > now && q.op.selects(tr) {
			first = min(cmp.Or(first, ends), ends)
		}
	}
	return first
}

// openCall is a call that a poll is filling. It takes only jobs for which it has paid the right buckets.
type openCall struct {
	*call
	buckets limit.Mask
}

// fillsIn reports whether the poll has a call with room in the lane.
func (q *poll) fillsIn(l *lane) bool {
	return slices.ContainsFunc(q.filling, func(c openCall) bool { return c.flow.lane == l })
}

// callFor returns the poll's call that has room for the flow's next job, or nil.
func (q *poll) callFor(f *flow) *call {
	if len(q.filling) == 0 || f.ring.empty() {
		return nil
	}
	buckets := q.pool.buckets.PerCall(f.firstJob().category)
	for _, c := range q.filling {
		if c.flow.lane == f.lane && c.buckets == buckets {
			return c.call
		}
	}
	return nil
}

// outOfCalls reports whether the flow's next job needs a new call, which the poll's lane limit does not allow.
func (q *poll) outOfCalls(f *flow) bool {
	return len(q.filling) > 0 && q.left[f.lane.rank] <= 0 && q.callFor(f) == nil
}

// pollFilling returns the first poll that accepts the flow's next job into a call that is open, or nil.
func (d *dispatch) pollFilling(f *flow) *poll {
	if !f.lane.batch.Shared {
		return nil
	}
	for _, q := range d.polls {
		if q.callFor(f) != nil && d.budget.affords(q) && d.accepts(q, f) {
			return q
		}
	}
	return nil
}

// seat returns the call for e, the flow's next job, and opens one if need be. It returns nil unless the lane is shared.
func (d *dispatch) seat(q *poll, f *flow, e *dueJob) *call {
	l := f.lane
	if !l.batch.Shared {
		return nil
	}
	c := q.callFor(f)
	if c == nil {
		c = d.s.grantCall(l, e.category)
		q.left[l.rank]--
		if q.op.Batch {
			q.filling = append(q.filling, openCall{c, l.pool.buckets.PerCall(e.category)})
		}
	}
	if int64(c.riders.Len())+1 == l.batch.Size {
		q.filling = slices.DeleteFunc(q.filling, func(open openCall) bool { return open.call == c })
	}
	d.lastCall = c
	return c
}

// numberOf returns the Claim.Batch of a call's jobs. It is 0 if c is nil, or the poll takes no batches.
func (q *poll) numberOf(c *call) int32 {
	if c == nil || !q.op.Batch {
		return 0
	}
	if q.numbers == nil {
		q.numbers = map[*call]int32{}
	}
	if q.numbers[c] == 0 {
		q.lastBatch++
		q.numbers[c] = q.lastBatch
		q.result.calls = append(q.result.calls, q.lastBatch)
	}
	return q.numbers[c]
}

// InSharedCall reports whether a Claim.Batch is the number of a shared call.
func (r *NextDueResult) InSharedCall(batch int32) bool {
	_, found := slices.BinarySearch(r.calls, batch)
	return found
}

// groupCalls makes the claims of each call adjacent, as those of any batch are. Each call stays where its first claim is.
func (q *poll) groupCalls() {
	if len(q.numbers) == 0 {
		return
	}
	claims := q.result.Claims
	first, place := map[int32]int{}, make(map[Token]int, len(claims))
	for i, c := range claims {
		if _, seen := first[c.Batch]; !seen || c.Batch == 0 {
			first[c.Batch] = i
		}
		place[c.Permit.Token] = first[c.Batch]
	}
	slices.SortStableFunc(claims, func(a, b Claim) int { return cmp.Compare(place[a.Permit.Token], place[b.Permit.Token]) })
}
