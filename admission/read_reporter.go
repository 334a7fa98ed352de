package admission

import "github.com/admitd/admit/admission/internal/collection"

// Reporter builds the shedding reports of one moment, such as those of all responses to a log entry. Each equals what
// State.Shedding returns.
//
// Most of a report is the same for all callers of a pool, so it is computed once. For example, when 100 tenants release a
// permit and 3 of them have held work, there is one walk of the pool's queues, and the other 97 get the same report.
// So callers must not modify a report. A Reporter must not be used after the state has changed.
type Reporter struct {
	s     *State
	at    Instant
	w     Wall
	pools collection.Map[string, *poolReports]
}

type poolReports struct {
	view *shedView
	// unheld is the report for every tenant without held work. It is built on first use.
	unheld   *Shedding
	byTenant collection.Map[*tenant, *Shedding]
}

// Reporter returns a Reporter for the current state.
func (s *State) Reporter(at Instant, w Wall) Reporter { return Reporter{s: s, at: at, w: w} }

// Shedding returns the report that q selects, or nil if q names no pool.
func (r *Reporter) Shedding(q SheddingQuery) *Shedding {
	if q.Pool == "" {
		return nil
	}
	reports := r.pools.Get(q.Pool)
	if reports == nil {
		p := r.s.pools.byName(q.Pool)
		if p == nil {
			return new(r.s.Shedding(r.at, r.w, q))
		}
		reports = &poolReports{view: r.s.shedView(p, r.at, r.w)}
		r.pools.Set(q.Pool, reports)
	}
	reports.view.setQuery(q)
	if q.Tenant == "" || q.Call != nil || q.Unclaimed {
		return new(reports.view.report(q))
	}
	return reports.ofTenant(q.Tenant)
}

func (r *poolReports) ofTenant(id string) *Shedding {
	if r.unheld == nil {
		r.unheld = new(r.view.summary())
	}
	t := r.view.pool.tenants.Get(id)
	if !t.wants() {
		return r.unheld
	}
	report := r.byTenant.Get(t)
	if report != nil {
		return report
	}
	report = r.unheld
	if rows := r.view.appendRows(nil, t); rows != nil {
		report = new(*r.unheld)
		report.Held = rows
	}
	r.byTenant.Set(t, report)
	return report
}
