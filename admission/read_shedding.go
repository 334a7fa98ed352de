package admission

import (
	"cmp"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file builds the shedding report: which demand in a pool is held back, and why.

// SheddingQuery selects what a shedding report covers.
type SheddingQuery struct {
	Pool string
	// Tenant restricts the held rows to one tenant. If it is empty, up to HeldRows tenants are returned.
	Tenant   string
	HeldRows int
	// Call is the result of the NextDue that the report accompanies, or nil.
	Call *NextDueResult
	// Unclaimed also reports, as WorkerWait, the due jobs that nothing holds. Responses to workers leave them out,
	// because their readers take a held row as a reason to back off. Do not combine it with Call.
	Unclaimed bool
}

// Shedding is the status of a pool that accompanies a response.
type Shedding struct {
	At       Instant
	Index    uint64
	Revision int64
	Lanes    []LaneState
	Held     []HeldTenant
	Totals   []HeldTotal
	More     bool
}

// LaneState is the status of one lane. OldestAge is 0 if Depth is.
type LaneState struct {
	Lane      string
	Depth     int64
	OldestAge time.Duration
	// Yielding means that the lane admits nothing new, in favour of higher lanes.
	Yielding bool
}

// HeldTenant is the held demand of one flow. A tenant can have several in one lane, one for each track.
type HeldTenant struct {
	Tenant string
	Lane   string
	// Category is that of the flow's track.
	Category string
	Reason   Reason
	// Limit is the Limit.Name of the limit that has that reason, or empty. A View leaves it to State.NameLimits.
	Limit string
	// Due counts due jobs, and Waiting queued requests.
	Due       int64
	Waiting   int64
	OldestAge time.Duration
	// RetryAfter is whole milliseconds, rounded up, or Absent.
	RetryAfter time.Duration
	// PausedGroup is the paused group with the oldest due job, whatever Reason is, or empty.
	PausedGroup string
	// track names the flow's track for NameLimits, since tracks can have the same Category.
	track string
}

// HeldTotal counts the flows that are held for one reason, so a tenant can count more than once.
type HeldTotal struct {
	Reason  Reason
	Tenants int64
}

// Shedding reports which tenants are held back in a pool, and why. It is not part of any result and does
// not change the state. Its cost depends on the rows returned, not on the backlog.
func (s *State) Shedding(at Instant, w Wall, q SheddingQuery) Shedding {
	p := s.pools.byName(q.Pool)
	if p == nil {
		return Shedding{At: at, Index: s.index, Revision: s.revision}
	}
	v := s.shedView(p, at, w)
	v.setQuery(q)
	return v.report(q)
}

// Wants reports whether a tenant has demand in a pool that could be held back. Shedding returns the same report for all
// tenants that have none.
func (s *State) Wants(pool, tenant string) bool {
	p := s.pools.byName(pool)
	return p != nil && p.tenants.Get(tenant).wants()
}

// wants is Wants for a tenant that may be nil.
func (t *tenant) wants() bool {
	return t != nil && slices.ContainsFunc(t.flows, func(f *flow) bool { return f.row != nil && f.row.totals.wants })
}

// shedView is the working state for the shedding reports of one pool at one moment.
type shedView struct {
	s    *State
	pool *pool
	at   Instant
	w    Wall
	call *NextDueResult
	// unclaimed is SheddingQuery.Unclaimed.
	unclaimed bool
	// cycled is the set of flows that reached tenant_cycle_limit in the call. It is built on first use.
	cycled collection.Map[flowKey, bool]
	// asides caches what is set aside for queued work in the pool's limits (see fair_aside.go), and sums does so
	// for each tenant's own limits. Both are built on first use.
	asides *setAsides
	sums   ownSums
	// tracks has the blocking reasons of each track that has work, in the order of pool.tracks.
	tracks []trackReasons
	// lacked has the POOL buckets that the first work of some fair queue waits for, and lacksSlot means that some waits for
	// a slot. The work behind it is held by the same limits.
	lacked    limit.Mask
	lacksSlot bool
}

func (s *State) shedView(p *pool, at Instant, w Wall) *shedView {
	v := &shedView{s: s, pool: p, at: max(at, s.t), w: w}
	v.findHeld()
	return v
}

// setQuery prepares the view for q's report.
func (v *shedView) setQuery(q SheddingQuery) {
	v.call, v.unclaimed, v.cycled = q.Call, q.Unclaimed, collection.Map[flowKey, bool]{}
}

func (v *shedView) report(q SheddingQuery) Shedding {
	out := v.summary()
	if q.Tenant != "" {
		out.Held = v.appendRows(nil, v.pool.tenant(q.Tenant))
		return out
	}
	out.Held, out.More = v.tenants(q.HeldRows)
	return out
}

// summary returns a report without held rows.
func (v *shedView) summary() Shedding {
	return Shedding{At: v.at, Index: v.s.index, Revision: v.s.revision, Lanes: v.laneStates(), Totals: v.totals()}
}

func (v *shedView) laneStates() []LaneState {
	rows := make([]LaneState, len(v.pool.lanes))
	for i, l := range v.pool.lanes {
		rows[i] = l.state(v.w)
	}
	return rows
}

func (l *lane) state(w Wall) LaneState {
	row := LaneState{Lane: l.name, Depth: l.depth, Yielding: l.yielding}
	row.OldestAge = oldestAge(l.oldest, w)
	return row
}

// totals counts the pool's held flows by reason.
func (v *shedView) totals() []HeldTotal {
	var n [WorkerWait + 1]int64
	for _, l := range v.pool.lanes {
		for r, count := range v.laneTotals(l) {
			n[r] += count.all
		}
		for _, tr := range l.busy {
			if v.awaitsWorker(tr) {
				var own [reasonCount]heldCount
				v.addTotals(tr, &own)
				n[WorkerWait] += own[ReasonNone].jobs
			}
		}
	}
	var rows []HeldTotal
	for r, count := range n {
		if count > 0 && Reason(r) != ReasonNone {
			rows = append(rows, HeldTotal{Reason(r), count})
		}
	}
	return rows
}

// laneTotals counts the lane's held flows by reason. Flows with eligible jobs count under ReasonNone, because the call
// may have left them unclaimed.
func (v *shedView) laneTotals(l *lane) (n [reasonCount]heldCount) {
	var others []*track // of categories that the call did not ask for
	for _, tr := range l.busy {
		if v.call != nil && !v.call.op.selects(tr) {
			others = append(others, tr)
		} else {
			v.addTotals(tr, &n)
		}
	}
	v.callTotals(l, &n)
	for _, tr := range others {
		v.addTotals(tr, &n)
	}
	return n
}

func (v *shedView) addTotals(tr *track, n *[reasonCount]heldCount) {
	own := v.reasonsOf(tr)
	for r, count := range tr.held {
		why := firstReason(Reason(r), own.all)
		n[why].all += count.all
		n[why].jobs += count.jobs
	}
	for k := range classCount {
		open := tr.open[k]
		n[own.slot[k]].all += open.slot
		n[own.slot[k]].jobs += open.jobs
		n[own.tokens[k]].all += open.rateOnly
	}
}

// tenants returns the rows of up to limit tenants. The starting point changes every second, so that all
// tenants appear over time.
func (v *shedView) tenants(limit int) (rows []HeldTenant, more bool) {
	shown := 0
	visit := func(t *tenant) bool {
		with := v.appendRows(rows, t)
		if len(with) == len(rows) {
			return true
		}
		if shown == 0 { // one allocation for the usual report, in which each tenant has one row
			with = slices.Grow(with, min(limit, v.pool.wanting.Len()))
		}
		shown++
		if shown > limit {
			more = true
			return false
		}
		rows = with
		return true
	}
	h := fnv.New32a()
	h.Write(strconv.AppendInt(nil, int64(v.at)/int64(time.Second), 10))
	start := wantKey{hash: h.Sum32()}
	examined := 0
	bounded := func(key wantKey) bool {
		examined++
		if examined > limit+maxUnheld {
			more = true
			return false
		}
		return visit(key.tenant)
	}
	collection.Ascend(v.pool.wanting, start, bounded)
	if !more {
		collection.Ascend(v.pool.wanting, wantKey{}, func(key wantKey) bool { return wantKeyLess(key, start) && bounded(key) })
	}
	return rows, more
}

// maxUnheld bounds how many tenants one report examines beyond the number that it may return.
const maxUnheld = 1000

// appendRows appends the rows of one tenant, highest lane first.
func (v *shedView) appendRows(rows []HeldTenant, t *tenant) []HeldTenant {
	for _, l := range v.pool.lanes {
		for _, f := range t.flows {
			if f.lane != l || f.row == nil || !f.row.totals.wants {
				continue
			}
			if row, held := v.row(f); held {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// row returns the flow's row, and whether the flow is held.
func (v *shedView) row(f *flow) (HeldTenant, bool) {
	row := f.row.held(v.w)
	why := v.reason(f)
	row.Reason = v.callReason(f, why)
	if why != ReasonNone && row.Reason == why { // a per-call reason has no retry time
		row.RetryAfter, row.Limit = v.retryAfter(f, why)
	}
	if row.Limit == "" {
		row.Limit = v.limitName(f, row.Reason)
	}
	if v.awaitsWorker(f.track) {
		row.Reason = f.row.totals.orWorkerWait(row.Reason)
	}
	return row, row.Reason != ReasonNone
}

// awaitsWorker reports whether the track's due jobs that nothing holds are listed as WorkerWait. Those that wait for a
// shared call to fill are not.
func (v *shedView) awaitsWorker(tr *track) bool { return v.unclaimed && tr.lingersUntil(v.w) <= v.w }

// orWorkerWait returns why, or WorkerWait if there is no reason although the flow has due jobs.
func (totals *flowTotals) orWorkerWait(why Reason) Reason {
	return cmp.Or(why, onlyIf(totals.jobs, WorkerWait))
}

// held returns the flow's HeldTenant, without a reason or a retry time.
func (row *flowRow) held(w Wall) HeldTenant {
	at := &row.totals
	h := HeldTenant{Tenant: row.tenant.id, Lane: row.lane.name, Category: row.track.category, Due: at.due, Waiting: at.waiting, RetryAfter: Absent}
	h.track = row.track.name
	if at.paused != nil {
		h.PausedGroup = at.paused.group
	}
	if at.due > 0 {
		h.OldestAge = max(w.Sub(at.oldest), 0)
	}
	if at.waiting > 0 {
		h.OldestAge = max(h.OldestAge, w.Sub(at.asked))
	}
	return h
}

// reason returns why the flow is held back, ignoring the reasons that are specific to one NextDue; see callReason.
func (v *shedView) reason(f *flow) Reason {
	own := v.reasonsOf(f.track)
	return own.of(&f.row.totals)
}

// retryAfter returns the time until the flow could get its next grant, or Absent. If its check finds that a single limit
// holds the flow, for the reason why, it also returns that limit's name, which saves limitName's work for most rows.
func (v *shedView) retryAfter(f *flow, why Reason) (_ time.Duration, name string) {
	if f.row.totals.held == Paused || f.row.sources[fromJobs].state == heldFor(LockBusy) { // time ends neither
		return Absent, ""
	}
	n := need{Usage: f.headUsage(fromJobs), seq: f.row.jobArrival}
	if !f.has(fromJobs) {
		for src := fromWaiters; src <= fromRateWaiters; src++ {
			if w := f.headWaiter(src); w != nil {
				n = w.need()
			}
		}
	}
	if n.TakesTenantSlot() && f.capReason() != ReasonNone {
		return Absent, ""
	}
	var c limitCheck
	c.begin(v.s, f, n, v.at)
	v.checkHeld(&c)
	if c.reason == ReasonNone || (f.queued == [2]int64{} && !f.has(fromJobs)) {
		return Absent, ""
	}
	if c.reason == why && len(c.blocking) == 1 {
		name = c.blocking[0].Name
	}
	return untilMillis(c.now, c.readyAt), name
}
