package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file keeps the totals of lanes and tracks up to date as flows change, so that reading them needs no
// scan of the flows. It also stores demand reports.

// heldCount counts the flows that are held for one reason: all of them, and those with due jobs.
type heldCount struct{ all, jobs int64 }

// openCount counts the flows that are queued and not held: those that need a slot, those that are rate-only,
// and those with due jobs.
type openCount struct{ slot, rateOnly, jobs int64 }

// flowTotals is a flow's contribution to the totals of its track, lane and tenant. It is derived from the
// flow's queue states.
type flowTotals struct {
	// wants means that the flow has demand, even if it is not queued yet.
	wants bool
	// held is the highest-precedence reason for which any of the flow's work is kept out of the fair queue.
	held Reason
	// queued means that at least one source is in a fair queue, or is a report that no limit holds. class is that
	// source's class.
	queued bool
	class  classKind
	// slot means that some queued work needs a slot. entries means that it has due jobs, queued or held.
	slot, jobs      bool
	depth, dueDepth int64
	kept            int64
	// due counts the due jobs, oldest is when the first came due, and waiting counts the attached waiters.
	// Jobs of paused groups count only if held is Paused: the whole flow is paused, or it has no other due
	// jobs to serve.
	due, waiting int64
	oldest       Wall
	// asked is when the first of those waiters arrived.
	asked Wall
	// paused is the first of flow.pausedQueues, or nil. A View reads its group.
	paused *queue
	// listed is its key in lane.oldest while it has a queued waiter or due job.
	listed flowAge
	// pressing is its key in lane.pressing, the backlog that can make lower lanes yield, or zero.
	pressing flowAge
	// aging is its key in track.aging, or zero.
	aging flowAge
}

// updateTotals recomputes the flow's totals and applies the difference to its track, lane and tenant.
func (s *scheduler) updateTotals(f *flow) {
	f.indexAside(s.t)
	f.noteUnserved(s.t)
	was, now := f.row.totals, s.totalsOf(f)
	if was == now {
		return
	}
	s.writeFlow(f).totals = now
	l := f.lane
	l.depth += now.depth - was.depth
	f.track.depth += now.depth - was.depth
	f.track.dueDepth += now.dueDepth - was.dueDepth
	l.kept += now.kept - was.kept
	f.track.count(&was, -1)
	f.track.count(&now, 1)
	relist(l.oldest, was.listed, now.listed)
	relist(f.track.aging, was.aging, now.aging)
	relist(l.pressing, was.pressing, now.pressing)
	relist(l.entitled, was.entitled(), now.entitled())
	s.noteWant(f, was.wants, now.wants)
}

// entitled returns the flow's key in lane.entitled, or the zero key if it does not belong there.
func (totals *flowTotals) entitled() flowAge {
	if totals.held == ReasonNone && totals.queued && totals.slot && totals.class == entitled {
		return totals.listed
	}
	return flowAge{}
}

// relist replaces a flow's key in an index. A zero key means that the flow is not listed.
func relist(list collection.Tree[flowAge], was, now flowAge) {
	if was == now {
		return
	}
	if was.flow != nil {
		list.Delete(was)
	}
	if now.flow != nil {
		list.Set(now)
	}
}

// count adds n flows with these totals to the track's counts.
func (tr *track) count(totals *flowTotals, n int64) {
	switch {
	case totals.held != ReasonNone:
		c := &tr.held[totals.held]
		c.all += n
		tr.addDemand(n)
		if totals.jobs {
			c.jobs += n
		}
	case totals.queued:
		c := &tr.open[totals.class]
		tr.addDemand(n)
		if totals.slot {
			c.slot += n
		} else {
			c.rateOnly += n
		}
		if totals.jobs {
			c.jobs += n
		}
	}
}

func (s *scheduler) totalsOf(f *flow) (now flowTotals) {
	now.wants = f.locked+f.parked > 0
	now.due, now.waiting = f.due+f.parkedDue, f.queued[0]+f.queued[1]+f.locked+f.parked
	if now.waiting > 0 {
		now.asked = f.firstWaiter().askedAt
	}
	oldest, found := f.oldestDue()
	if len(f.parkedQueues) > 0 && (!found || f.parkedQueues[0].head.first < oldest) {
		oldest, found = f.parkedQueues[0].head.first, true
	}
	if found {
		now.oldest = oldest
	}
	if f.locked+f.parked > 0 || len(f.parkedQueues) > 0 {
		now.held = firstReason(cmp.Or(onlyIf(f.locked > 0, LockBusy), f.parkedReason()), f.parkedJobsReason())
	}
	for src := range sourceCount {
		now.wants = now.wants || f.has(src)
		at := f.row.sources[src].state
		if at == notQueued {
			continue
		}
		now.jobs = now.jobs || src == fromJobs
		if !at.queued() {
			now.held = firstReason(now.held, at.reason())
			continue
		}
		now.queued, now.class = true, at.class()
		now.slot = now.slot || src != fromRateWaiters
		now.depth += f.size(src)
		if src == fromJobs {
			now.dueDepth = f.size(src)
		}
		if since, ok := s.oldest(f, src); ok && (now.listed.flow == nil || since < now.listed.since) {
			now.listed = flowAge{since, f.tenant.num, f}
		}
	}
	if f.lane.batch.Shared && f.lane.pool.workerCategories != "" {
		now.aging = now.listed
	}
	if now.queued && f.lane.pool.yields {
		now.pressing = f.pressingKey(now.listed)
	}
	if f.row.sources[fromReports].state == queuedEntitled {
		now.kept = min(f.tenant.config.preferred-f.tenant.active.UpTo(f.lane.rank), f.row.backlog)
	}
	if len(f.pausedQueues) > 0 {
		now.paused = f.pausedQueues[0]
	}
	if now.held == Paused {
		now.due += f.pausedDue
		if paused, ok := f.oldestPaused(); ok && (!found || paused < oldest) {
			now.oldest = paused
		}
	}
	return now
}

// size returns the source's number of due jobs or waiters, or its reported backlog.
func (f *flow) size(src source) int64 {
	switch src {
	case fromJobs:
		return f.due
	case fromReports:
		return f.row.backlog
	}
	return f.queued[src-fromWaiters]
}

// oldest returns when the source's oldest work started to wait. Reports have no age.
func (s *scheduler) oldest(f *flow, src source) (since Wall, ok bool) {
	if src == fromJobs {
		return f.oldestDue()
	}
	if w := f.headWaiter(src); w != nil {
		return w.askedAt, true
	}
	return 0, false
}

// flowAge is a flow's key in lane.oldest, lane.entitled and lane.pressing.
type flowAge struct {
	since  Wall
	tenant uint64
	flow   *flow
}

// oldestAge returns the age of the first item, or 0 if there is none.
func oldestAge(list collection.Tree[flowAge], w Wall) time.Duration {
	if first, ok := list.Min(); ok {
		return max(w.Sub(first.since), 0)
	}
	return 0
}

func flowAgeLess(a, b flowAge) bool {
	if a.since != b.since {
		return a.since < b.since
	}
	if a.tenant != b.tenant || a.flow == b.flow {
		return a.tenant < b.tenant
	}
	return a.flow.track.name < b.flow.track.name
}

// noteWant updates pool.wanting when a flow gains or loses demand.
func (s *scheduler) noteWant(f *flow, wanted, wants bool) {
	if wants == wanted {
		return
	}
	t := f.tenant
	if wants {
		t.wanting++
		if t.wanting == 1 {
			t.pool.wanting.Set(t.wantKey())
		}
	} else {
		t.wanting--
		if t.wanting == 0 {
			t.pool.wanting.Delete(t.wantKey())
		}
	}
}

// defaultReportTTL is how long a demand report without a TTL is valid.
const defaultReportTTL = 5 * time.Second

// flowTimer is a flow's key in pool.reports and pool.leases.
type flowTimer struct {
	at   Instant
	flow *flow
}

func flowTimerLess(a, b flowTimer) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return flowLess(a.flow, b.flow)
}

// reportDemand records the backlog of an external queue.
func (s *State) reportDemand(op *ReportDemand) *ReportResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &ReportResult{Err: s.moves.notServed(op.Pool)}
	}
	t := p.tenant(op.Tenant)
	lane, err := t.laneFor(op.Category)
	if err != nil {
		return &ReportResult{Err: err}
	}
	s.report(t.flowOn(lane.categoryTrack(op.Category)), op.Backlog, op.TTL)
	return &ReportResult{}
}

// report sets the flow's reported backlog. It ignores the report if the tenant cannot be registered.
func (s *State) report(f *flow, backlog int64, ttl time.Duration) {
	if !f.tenant.mayRegister(f.lane, s.t) {
		return
	}
	if backlog == 0 && (f.row == nil || f.row.reportedUntil == 0) {
		return // nothing to clear
	}
	s.registerFlow(f)
	until := Instant(0)
	if backlog > 0 {
		until = s.t.Add(cmp.Or(ttl, defaultReportTTL))
	}
	s.setReport(f, backlog, until)
}

func (s *State) setReport(f *flow, backlog int64, until Instant) {
	row := s.fair.writeFlow(f)
	t := f.tenant
	if row.reportedUntil != 0 {
		t.pool.reports.Delete(flowTimer{row.reportedUntil, f})
		t.reports--
	}
	row.backlog, row.reportedUntil = backlog, until
	if until != 0 {
		t.pool.reports.Set(flowTimer{until, f})
		t.reports++
	}
	s.fair.markDirty(f)
	s.noteIdle(t)
}

// reportLimit bounds a pool's reports that expire in one log entry; the rest carries over.
const reportLimit = 2000

// endReports drops the expired reports.
func (s *State) endReports(p *pool) {
	for range reportLimit {
		next, ok := p.reports.Min()
		if !ok || next.at > s.t {
			return
		}
		s.setReport(next.flow, 0, 0)
	}
}
