package admission

import (
	"fmt"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file lets a poll ask for some categories only, for example those that a Python worker can run.
//
// Each of a pool's worker_categories has tracks of its own (see fair_track.go), and such a poll looks only at those. A
// lane's tracks already share one fair order, and a tenant's limits do not depend on tracks. What the poll adds is a poll
// lease (see due_lease.go) on its tracks instead of on their lane. So jobs whose workers wait have capacity set aside
// in their turn, while jobs whose workers are down have no lease, hold nobody up and save no turns.

// workerCategory returns the track's category if workers may ask for it, and otherwise "".
func (tr *track) workerCategory() string {
	if tr.category != "" && tr.lane.pool.workerCategories.Has(tr.category) {
		return tr.category
	}
	return ""
}

// selects reports whether the call asks for the track's category.
func (n *NextDue) selects(tr *track) bool {
	return len(n.Categories) == 0 || slices.Contains(n.Categories, tr.category)
}

// choose checks the poll's categories, and narrows its lanes to those that can have their jobs.
func (q *poll) choose() *Error {
	if len(q.op.Categories) == 0 {
		return nil
	}
	p, lanes := q.pool, make([]bool, len(q.lanes))
	for _, category := range q.op.Categories {
		if err := p.configs.policy.CheckPollCategory(category, q.op.Lanes); err != nil {
			return &Error{Reason: InvalidField, Field: "categories", Message: err.Error()}
		}
		for _, l := range p.lanes { // an earlier policy may have put its jobs in another lane
			for _, tr := range l.tracksOf(category) {
				lanes[l.rank] = q.lanes[l.rank]
				q.tracks = append(q.tracks, tr)
			}
		}
	}
	q.lanes = lanes
	return nil
}

// tracksOf returns the lane's tracks for a category. They are adjacent, because a space sorts before any other character
// of a name.
func (l *lane) tracksOf(category string) []*track {
	from, _ := searchTrack(l.tracks, category)
	to := from
	for to < len(l.tracks) && l.tracks[to].category == category {
		to++
	}
	return l.tracks[from:to]
}

// leases yields the poll leases that a poll for any tenant renews in a lane.
func (q *poll) leases(l *lane) iter.Seq[*reserve.Lease] {
	return func(yield func(*reserve.Lease) bool) {
		if q.tracks == nil {
			yield(&l.lease)
		}
		for _, tr := range q.tracks {
			if tr.lane == l && !yield(&tr.categoryLease) {
				return
			}
		}
	}
}

// anyTenantLease returns the live poll leases that cover the track's jobs of every tenant, merged.
func (tr *track) anyTenantLease(now Instant) (merged reserve.Lease) {
	if tr.lane.lease.Live(now) {
		merged = tr.lane.lease
	}
	if own := tr.categoryLease; own.Live(now) {
		if !merged.Live(now) {
			return own
		}
		merged = merged.Merge(own)
	}
	return merged
}

// awaited reports whether a poll lease covers the track's jobs of every tenant.
func (tr *track) awaited(now Instant) bool {
	return tr.lane.lease.Live(now) || tr.categoryLease.Live(now)
}

// waitsForPool reports whether such a lease shows that the jobs compete for the pool's tokens or slots.
func (tr *track) waitsForPool(now Instant) bool {
	return tr.lane.lease.WaitsForPool(now) || tr.categoryLease.WaitsForPool(now)
}

// polledIn is scheduler.polled for one track. It adds the polls that name the track's category.
func (s *scheduler) polledIn(tr *track) bool {
	return s.polled || tr.categoryLease.WaitsForPool(s.t) ||
		slices.ContainsFunc(s.polls, func(q *poll) bool { return q.tenant == nil && slices.Contains(q.tracks, tr) && q.requests(tr.lane) })
}

// deserted reports whether a source is jobs whose workers are down, in a pool with worker categories. No lane yields to them.
func (f *flow) deserted(src source, now Instant) bool {
	return src == fromJobs && f.lane.pool.workerCategories != "" && !f.hasWorker(now)
}

// passesOtherKinds reports whether the next job of a shared call may be out of turn. The jobs of other kinds that it
// passes cannot join the call, so they must keep their turns. c may be nil.
func (c *call) passesOtherKinds() bool {
	return c != nil && c.riders.Len() > 0 && c.flow.lane.pool.workerCategories != ""
}

// checkWorkerCategories refuses a policy under which the polls for a category would begin to fail. It does not look for
// such workers: an idle one logs no poll, and an autoscaler may have stopped them all.
func (s *State) checkWorkerCategories(next *Policy) *Error {
	for _, p := range s.pools.list {
		cfg := policy.FindPool(next, p.name)
		for category := range p.workerCategories.All() {
			if cfg != nil && !cfg.WorkerCategories.Has(category) {
				return &Error{Reason: InUse, Field: "policy", Meta: []string{"pool", p.name, "worker_category", category}, Message: fmt.Sprintf(
					"the policy removes %s from worker_categories of pool %s, so workers that ask for it would get errors instead of jobs; "+
						"keep it, or change those workers first and then apply the policy with --force", category, p.name)}
			}
		}
	}
	return nil
}
