package admission

import (
	"cmp"
	"container/heap"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A View is an immutable, point-in-time view of a pool's shedding. Any goroutine may read it while the
// state changes. Creating one does not scan the held tenants; its reader does.
type View struct {
	// Shedding is the pool-wide part of the report. Its Held is empty; use All or Top.
	Shedding
	pool   *pool
	w      Wall
	flows  collection.Tree[flowItem]
	tracks map[*track]trackView
	// tenantBuckets counts the pool's TENANT buckets.
	tenantBuckets int
	// lingering are the tracks whose jobs wait for a shared call to fill, and not for a worker.
	lingering []*track
}

// trackView is a View's copy of one track's status.
type trackView struct {
	trackReasons
	// rank is that of the track's lane.
	rank int
	// readyAt is when the pool has tokens for one job, by class. It is Never if time alone is not enough, or if the
	// time depends on the job.
	readyAt [classCount]Instant
	// contested means that other work has tokens or slots set aside, so readyAt holds only for the rows that lead it.
	contested [classCount]bool
	leading   [classCount][]*flowRow
}

// HeldFilter selects held rows. Empty fields select all.
type HeldFilter struct {
	Tenant string
	Lane   string
	Reason Reason
}

// View returns a point-in-time view of a pool's held demand, as with SheddingQuery.Unclaimed. It shares rows with
// the state, which copies them on its next write.
func (s *State) View(at Instant, w Wall, pool string) (*View, *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return nil, s.moves.notServed(pool)
	}
	v := s.shedView(p, at, w)
	v.unclaimed = true
	view := &View{
		Shedding: Shedding{At: v.at, Index: s.index, Revision: s.revision, Lanes: v.laneStates(), Totals: v.totals()},
		pool:     p, w: w, flows: collection.Clone(s.fair.flows), tracks: map[*track]trackView{}, tenantBuckets: p.buckets.Len(ScopeTenant),
	}
	view.lingering = slices.DeleteFunc(slices.Clone(p.tracks), v.awaitsWorker)
	s.version++
	for _, tr := range p.tracks {
		view.tracks[tr] = v.trackView(tr)
	}
	return view, nil
}

func (v *shedView) trackView(tr *track) trackView {
	l, view := tr.lane, trackView{trackReasons: v.reasonsOf(tr), rank: tr.lane.rank}
	alike := !l.pool.weighsJobs() && !l.pool.protected.Any() // otherwise the time depends on the job
	for k := range classCount {
		view.readyAt[k] = logtime.Never
		if alike && !l.yielding && !l.stopped() && l.slotFor(k) {
			view.readyAt[k] = tr.oneItemAt(v.at)
			view.leading[k], view.contested[k] = v.rowsBeforeSetAside(tr, k)
		}
	}
	return view
}

// rowsBeforeSetAside reports whether tokens or slots are set aside for work that may be ahead of the jobs in a track's
// class, and returns the rows that are known to go before it. As in checkHeld, the jobs of that fair queue do not count as
// such work. It has only a few heads, so the loop ends early.
func (v *shedView) rowsBeforeSetAside(tr *track, k classKind) (leading []*flowRow, found bool) {
	ahead := v.allAsides().ahead
	for i := 0; i < len(ahead) && ahead[i].turn <= tr.turn(k); i++ {
		h := &ahead[i]
		if !h.jobs() || h.Flow.track != tr || h.class() != k {
			return leading, true
		}
		leading = append(leading, h.Flow.row)
	}
	return nil, false
}

// readyFor returns when the pool has tokens for a row's job in a class, or Never if other work may get them.
func (t *trackView) readyFor(r *flowRow, k classKind) Instant {
	if t.contested[k] && !slices.Contains(t.leading[k], r) {
		return logtime.Never
	}
	return t.readyAt[k]
}

// oneItemAt returns when the POOL buckets will have the tokens for the smallest work of the track.
func (tr *track) oneItemAt(now Instant) Instant {
	at := now
	for b := range tr.lane.buckets(now).Buckets(limit.PoolScope, tr.oneItem()) {
		if b.Charge() > 0 {
			at = max(at, b.ReadyAt(b.Charge(), tr.lane.leave(&b)))
		}
	}
	return at
}

// All returns the held rows that match the filter, ordered by when their tenant was registered and then by
// lane name. RetryAfter is the same as in State.Shedding, or Absent: for example for a row with waiters, or one that may be
// behind a set-aside. After the wall clock steps back, the time for a TENANT window is early, until it has passed.
func (v *View) All(f HeldFilter) iter.Seq[HeldTenant] {
	return func(yield func(HeldTenant) bool) {
		for rows := range v.byTenant(f.Tenant) {
			first := v.firstOwnAside(rows)
			for _, r := range rows {
				if f.Lane != "" && f.Lane != r.lane.name {
					continue
				}
				row := v.held(r, first)
				if row.Reason != ReasonNone && (f.Reason == ReasonNone || f.Reason == row.Reason) && !yield(row) {
					return
				}
			}
		}
	}
}

// byTenant yields each tenant's flows that have demand, or only those of one tenant if id is set. It reuses the slice.
func (v *View) byTenant(id string) iter.Seq[[]*flowRow] {
	return func(yield func([]*flowRow) bool) {
		var rows []*flowRow
		more := true
		collection.Scan(v.flows, func(i flowItem) bool {
			r := i.row
			if r.tenant.pool != v.pool || !r.totals.wants || (id != "" && id != r.tenant.id) {
				return true
			}
			if len(rows) > 0 && rows[0].tenant != r.tenant {
				more = yield(rows)
				rows = rows[:0]
			}
			rows = append(rows, r)
			return more
		})
		if more && len(rows) > 0 {
			yield(rows)
		}
	}
}

// firstOwnAside returns the place of a tenant's first work that may reserve its TENANT tokens (see fair_aside_own.go) or one
// of its slots (see fair_aside_cap.go). A row does not record when its waiters arrived, so they count as first in their lane.
func (v *View) firstOwnAside(rows []*flowRow) reserve.Place {
	first := reserve.Place{Rank: math.MaxInt}
	for _, r := range rows {
		passedOver := r.sources[fromJobs].tokensDue != 0 || r.sources[fromWaiters].tokensDue != 0
		if v.tenantBuckets == 0 && !passedOver {
			continue
		}
		at := v.jobPlace(r)
		if r.totals.waiting > 0 {
			at.Arrival = 0
		}
		if (r.totals.jobs || r.totals.waiting > 0) && at.Compare(first) < 0 {
			first = at
		}
	}
	return first
}

// jobPlace returns the place of a flow's first job among its tenant's work.
func (v *View) jobPlace(r *flowRow) reserve.Place {
	return reserve.Place{Rank: v.tracks[r.track].rank, Arrival: r.jobArrival}
}

// held returns a flow's row, whose Reason is ReasonNone if it is not held. first is the result of firstOwnAside.
func (v *View) held(r *flowRow, first reserve.Place) HeldTenant {
	row, view := r.held(v.w), v.tracks[r.track]
	row.Reason = view.of(&r.totals)
	if !slices.Contains(v.lingering, r.track) {
		row.Reason = r.totals.orWorkerWait(row.Reason)
	}
	if row.Reason != WorkerWait && v.jobPlace(r).Compare(first) <= 0 {
		row.RetryAfter = v.retryAfter(r, &view)
	}
	return row
}

// retryAfter returns the time until the flow's next job could be served, or Absent if the row alone does not determine
// it. The job must not be behind its tenant's other work.
func (v *View) retryAfter(r *flowRow, view *trackView) time.Duration {
	at, readyAt := r.sources[fromJobs], logtime.Never
	switch {
	case r.totals.waiting > 0:
	case at.state.queued():
		readyAt = view.readyFor(r, at.state.class())
	case at.state == heldFor(TenantRate) && at.wakeAt != 0 && v.tenantBuckets == 1: // another one might still block it then
		readyAt = max(at.wakeAt, view.readyFor(r, entitled), view.readyFor(r, borrowing)) // its class at that time is unknown
	}
	if readyAt <= v.At {
		return Absent
	}
	return untilMillis(v.At, readyAt)
}

// TopTenant is one tenant's held demand across lanes.
type TopTenant struct {
	Tenant string
	// Held has one row per held flow. Due and Waiting are their sums.
	Held         []HeldTenant
	Due, Waiting int64
}

func (t *TopTenant) more(o *TopTenant) bool {
	return cmp.Or(cmp.Compare(t.Due+t.Waiting, o.Due+o.Waiting), cmp.Compare(o.Tenant, t.Tenant)) > 0
}

// Top returns the n tenants with the most held demand that matches the filter, largest first. Demand is due jobs plus
// waiters.
func (v *View) Top(n int, f HeldFilter) []TopTenant {
	var top leastHeld
	own := TopTenant{}
	add := func() {
		if len(own.Held) == 0 || (len(top) == n && !own.more(&top[0])) {
			return
		}
		heap.Push(&top, own)
		if len(top) > n {
			heap.Pop(&top)
		}
	}
	for row := range v.All(f) {
		if row.Tenant != own.Tenant { // a tenant's rows are adjacent
			add()
			own = TopTenant{Tenant: row.Tenant}
		}
		own.Held = append(own.Held, row)
		own.Due, own.Waiting = own.Due+row.Due, own.Waiting+row.Waiting
	}
	add()
	slices.SortFunc(top, func(a, b TopTenant) int {
		if a.more(&b) {
			return -1
		}
		return 1
	})
	return top
}

// leastHeld is a heap whose first tenant has the least held demand.
type leastHeld []TopTenant

func (h leastHeld) Len() int           { return len(h) }
func (h leastHeld) Less(i, j int) bool { return h[j].more(&h[i]) }
func (h leastHeld) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *leastHeld) Push(x any)        { *h = append(*h, x.(TopTenant)) }
func (h *leastHeld) Pop() any {
	old := *h
	t := old[len(old)-1]
	*h = old[:len(old)-1]
	return t
}
