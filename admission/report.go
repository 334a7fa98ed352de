package admission

import (
	"cmp"
	"time"
)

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
