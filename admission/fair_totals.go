package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// heldCount counts demands that are held for one reason: all of them, and those with
// entries.
type heldCount struct{ all, entries int64 }

// openCount counts demands that nothing of their tenant's own holds: those that
// need a slot, those that take tokens only, and those with entries.
type openCount struct{ slot, rateOnly, entries int64 }

// flowTotals is what of a demand is counted elsewhere: in its lane's totals and
// depth, among the slots kept for reports, and in its tenant. It follows from the
// demand's seats.
type flowTotals struct {
	// wants says whether it wants anything at all, seated or about to be.
	wants bool
	// held is the first of the reasons that hold a part of it.
	held Reason
	// open says that a part of it stands in the order of class.
	open  bool
	class classKind
	// slot says whether some of what stands there needs a slot, entries whether some
	// of all of it is entries.
	slot, entries bool
	depth         int64
	kept          int64
	// due are the entries that are due, since oldest; waiting the Acquires in line.
	// Those of paused groups count only where the demand is held as paused: with
	// the rest, or for want of anything else.
	due, waiting int64
	oldest       Wall
	// listed is its key in lane.oldest while a part of it could be served.
	listed flowAge
	// pressing is its key in lane.pressing, if it is there.
	pressing flowAge
}

// updateTotals counts the demand as it stands now.
func (s *scheduler) updateTotals(f *flow) {
	was, now := f.row.totals, s.totalsOf(f)
	if was == now {
		return
	}
	s.writeFlow(f).totals = now
	l := f.lane
	l.depth += now.depth - was.depth
	l.kept += now.kept - was.kept
	f.track.count(&was, -1)
	f.track.count(&now, 1)
	relist(l.oldest, was.listed, now.listed)
	relist(l.pressing, was.pressing, now.pressing)
	relist(l.entitled, was.entitled(), now.entitled())
	s.noteWant(f, was.wants, now.wants)
}

// entitled is its key in lane.entitled, if it is there.
func (totals *flowTotals) entitled() flowAge {
	if totals.held == ReasonNone && totals.open && totals.slot && totals.class == entitled {
		return totals.listed
	}
	return flowAge{}
}

// relist puts a demand that is listed, or not, where it is now.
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

// count adds n demands that stand so to the totals of the track.
func (tr *track) count(totals *flowTotals, n int64) {
	switch {
	case totals.held != ReasonNone:
		c := &tr.held[totals.held]
		c.all += n
		if totals.entries {
			c.entries += n
		}
	case totals.open:
		c := &tr.open[totals.class]
		if totals.slot {
			c.slot += n
		} else {
			c.rateOnly += n
		}
		if totals.entries {
			c.entries += n
		}
	}
}

func (s *scheduler) totalsOf(f *flow) (now flowTotals) {
	now.wants = f.locked+f.parked > 0
	now.due, now.waiting = f.due, f.queued[0]+f.queued[1]+f.locked+f.parked
	oldest, found := f.oldestDue()
	if found {
		now.oldest = oldest
	}
	if f.locked > 0 {
		now.held = LockBusy
	} else if f.parked > 0 {
		now.held = KeyRate
	}
	for src := range sourceCount {
		now.wants = now.wants || f.has(src)
		at := f.row.sources[src].state
		if at == notQueued {
			continue
		}
		now.entries = now.entries || src == fromEntries
		if !at.queued() {
			now.held = firstReason(now.held, at.reason())
			continue
		}
		now.open, now.class = true, at.class()
		now.slot = now.slot || src != fromRateWaiters
		now.depth += f.size(src)
		if since, ok := s.oldest(f, src); ok && (now.listed.flow == nil || since < now.listed.since) {
			now.listed = flowAge{since, f.tenant.num, f}
		}
	}
	if now.open && f.lane.pool.yields {
		now.pressing = f.pressingKey(now.listed)
	}
	if f.row.sources[fromReports].state == queuedEntitled {
		now.kept = min(f.tenant.config.preferred-f.tenant.activeUpTo(f.lane.rank), f.row.backlog)
	}
	if now.held == Paused {
		now.due += f.pausedDue
		if parked, ok := f.oldestPaused(); ok && (!found || parked < oldest) {
			now.oldest = parked
		}
	}
	return now
}

// size returns how much the source wants.
func (f *flow) size(src source) int64 {
	switch src {
	case fromEntries:
		return f.due
	case fromReports:
		return f.row.backlog
	}
	return f.queued[src-fromWaiters]
}

// oldest returns since when the source wants what it wants first.
func (s *scheduler) oldest(f *flow, src source) (since Wall, ok bool) {
	if src == fromEntries {
		return f.oldestDue()
	}
	if w := f.headWaiter(src); w != nil {
		return w.askedAt, true
	}
	return 0, false
}

// flowAge is a demand's place in lane.oldest.
type flowAge struct {
	since  Wall
	tenant uint64
	flow   *flow
}

func flowAgeLess(a, b flowAge) bool {
	if a.since != b.since {
		return a.since < b.since
	}
	if a.tenant != b.tenant || a.flow == b.flow {
		return a.tenant < b.tenant
	}
	return a.flow.track.category < b.flow.track.category
}

// noteWant keeps pool.wanting true.
func (s *scheduler) noteWant(f *flow, wanted, wants bool) {
	if wants == wanted {
		return
	}
	t := f.tenant
	if wants {
		if t.wanting++; t.wanting == 1 {
			t.pool.wanting.Set(t.wantKey())
		}
	} else if t.wanting--; t.wanting == 0 {
		t.pool.wanting.Delete(t.wantKey())
	}
}

// defaultReportTTL is how long a report of demand holds.
const defaultReportTTL = 5 * time.Second

// reportEnd is a demand's key in pool.reports.
type reportEnd struct {
	at   Instant
	flow *flow
}

func reportLess(a, b reportEnd) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return flowLess(a.flow, b.flow)
}

// reportDemand notes what waits in a queue elsewhere.
func (s *State) reportDemand(op *ReportDemand) *ReportResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &ReportResult{Err: poolNotFound(op.Pool)}
	}
	t := p.tenant(op.Tenant)
	lane, err := t.laneFor(op.Category)
	if err != nil {
		return &ReportResult{Err: err}
	}
	s.report(t.flowOn(lane.trackOf(op.Category)), op.Backlog, op.TTL)
	return &ReportResult{}
}

// report sets what is reported of the demand. One of a tenant that can't be
// registered counts for nothing.
func (s *State) report(f *flow, backlog int64, ttl time.Duration) {
	if !f.tenant.mayRegister(f.lane, s.t) {
		return
	}
	if backlog == 0 && (f.row == nil || f.row.reported == 0) {
		return // as it was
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
	if row.reported != 0 {
		t.pool.reports.Delete(reportEnd{row.reported, f})
		t.reports--
	}
	row.backlog, row.reported = backlog, until
	if until != 0 {
		t.pool.reports.Set(reportEnd{until, f})
		t.reports++
	}
	s.fair.markDirty(f)
	s.noteIdle(t)
}

// reportLimit bounds the reports that end in one entry; the next goes on.
const reportLimit = 2000

// endReports drops the reports whose time is over.
func (s *State) endReports(p *pool) {
	for range reportLimit {
		next, ok := p.reports.Min()
		if !ok || next.at > s.t {
			return
		}
		s.setReport(next.flow, 0, 0)
	}
}
