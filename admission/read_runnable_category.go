package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file counts runnable jobs for each worker category, whose workers start, stop and scale separately.

// CategoryJobs is LaneJobs for some of a lane's jobs.
type CategoryJobs struct {
	LaneJobs
	// Category is one of worker_categories. If it is empty, these are the jobs of all categories but those in Except.
	Category string
	Except   []string
	// LaneAge is how long the lane has existed. After a restore, it covers at least the time since then.
	LaneAge time.Duration
}

// Covers reports whether these are the lane's jobs of that category.
func (j *CategoryJobs) Covers(category string) bool {
	return category == j.Category || j.Category == "" && !slices.Contains(j.Except, category)
}

// RunnableByCategory is Runnable for each worker category of a lane, and for its other jobs. Each is counted as if no
// other had due jobs, because their workers may be down.
//
// Busy workers take every slot or token as it comes back, so a category without workers would never find one free,
// although a poll would get its turn. Such a category counts one job.
func (s *State) RunnableByCategory(at Instant, pool string) (all []CategoryJobs) {
	p := s.pools.byName(pool)
	if p == nil {
		return nil
	}
	simulations := map[string]*simulatedGrants{}
	for _, l := range p.lanes {
		var flows []*flow
		var refilled map[*flow][]*queue
		if now := max(at, s.t); l.mayStartJobs() && (l.slotFree() || p.workerCategories != "" || l.minShare != nil) {
			flows, refilled = l.flowsWithDueWork(now)
		}
		byCategory := map[string][]*flow{}
		for _, f := range flows {
			category := f.track.workerCategory()
			byCategory[category] = append(byCategory[category], f)
		}
		for _, jobs := range s.runningByCategory(l) {
			if own := byCategory[jobs.Category]; len(own) > 0 {
				if simulations[jobs.Category] == nil {
					simulations[jobs.Category] = s.simulateGrants(p, at)
				}
				steps := runnableSteps * len(own) / len(flows)
				simulations[jobs.Category].startFlows(&jobs.LaneJobs, own, refilled, steps)
				if (jobs.Running+jobs.Startable == 0 || l.needsShareWorker(&jobs.LaneJobs)) && own[0].poolHasRival(anyTrack) {
					s.simulateNextTurn(p, at).startFlows(&jobs.LaneJobs, own, refilled, steps)
				}
			}
			jobs.LaneAge = max(at, s.t).Sub(l.added)
			all = append(all, jobs)
		}
	}
	return all
}

// runningByCategory returns a lane's rows with only Running counted, first the one without a category. A shared call
// counts for its first job.
func (s *State) runningByCategory(l *lane) []CategoryJobs {
	var named []string
	running := map[string]int64{}
	for _, tr := range l.tracks {
		category := tr.workerCategory()
		running[category] += tr.slotClaims
		if category != "" && tr.free == "" {
			named = append(named, category)
		}
	}
	if len(named) > 0 {
		for _, c := range l.pool.calls.Items() {
			if first, ok := c.running.Min(); ok && c.flow.lane == l {
				running[s.permits.get(first.permit).flow.track.workerCategory()]++
			}
		}
	}
	rows := []CategoryJobs{{LaneJobs: LaneJobs{Lane: l.name, Running: l.claims, ByTenant: map[string]int64{}}, Except: named}}
	for _, category := range named {
		rows[0].Running -= running[category]
		rows = append(rows, CategoryJobs{LaneJobs: LaneJobs{Lane: l.name, Running: running[category], ByTenant: map[string]int64{}}, Category: category})
	}
	return rows
}

func anyTrack(*track) bool { return true }

// tenantHasRival reports whether the tenant has work of another worker category in a track that matches.
func (f *flow) tenantHasRival(matches func(*track) bool) bool {
	return slices.ContainsFunc(f.tenant.flows, func(o *flow) bool {
		return o.active+o.due > 0 && o.track.workerCategory() != f.track.workerCategory() && matches(o.track)
	})
}

// poolHasRival reports whether any tenant has work in a matching track that competes with the flow's: work of another
// worker category or, if the flow's lane has a min_share, of a higher lane.
func (f *flow) poolHasRival(matches func(*track) bool) bool {
	return slices.ContainsFunc(f.lane.pool.tracks, func(tr *track) bool {
		rival := tr.workerCategory() != f.track.workerCategory() || (f.lane.minShare != nil && tr.lane.rank < f.lane.rank)
		return tr.running+tr.demand > 0 && rival && matches(tr)
	})
}

// contested reports whether a bucket's tokens keep coming back, and another worker category takes them too.
func (r *simulatedGrants) contested(f *flow, b *limit.Bucket) bool {
	if b.Paused() || b.Numbers().Blocked || b.Charge() > b.Capacity() || b.Numbers().Refill == 0 && !b.Concurrent() {
		return false
	}
	takes := func(tr *track) bool {
		u := tr.oneItem()
		u.Keys = r.keys
		for other := range f.tenant.buckets(r.now).Buckets(limit.AllScopes, u) {
			if other.Name() == b.Name() {
				return true
			}
		}
		return false
	}
	if b.Scope() == ScopePool {
		return f.poolHasRival(takes)
	}
	return f.tenantHasRival(takes)
}
