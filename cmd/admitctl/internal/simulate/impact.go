package simulate

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// impactMeter records a pool's demand, refusals and waits over time. A nil one records nothing.
type impactMeter struct {
	ledger            *ledger
	line              *timeline
	requests, refused *series
	demands           []*demand
	// waits are by the rank of the lane.
	waits []laneWaits
}

type laneWaits struct{ grants, total, longest *series }

func newImpactMeter(l *ledger) *impactMeter {
	line := newTimeline(l.run.w.Duration)
	m := &impactMeter{ledger: l, line: line, requests: line.sums(), refused: line.sums()}
	for i := range l.policy.Buckets {
		m.demands = append(m.demands, newDemand(l, &l.policy.Buckets[i], line))
	}
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant} {
		d := newDemand(l, &admission.BucketPolicy{Name: "max_active", Scope: scope, Concurrent: true, PerPermit: true}, line)
		d.slots = true
		m.demands = append(m.demands, d)
	}
	for range l.lanes {
		m.waits = append(m.waits, laneWaits{line.sums(), line.sums(), line.maxima()})
	}
	return m
}

func (m *impactMeter) arrived(j *job) {
	if m == nil {
		return
	}
	m.requests.add(m.ledger.run.now, 1)
	for _, d := range m.demands {
		d.arrived(j)
	}
}

func (m *impactMeter) granted(j *job) {
	if m == nil {
		return
	}
	now, w := m.ledger.run.now, m.waits[j.source.lane.rank]
	wait := now.Sub(j.since).Seconds()
	w.grants.add(now, 1)
	w.total.add(now, wait)
	w.longest.add(now, wait)
}

// shed counts only a job's first refusal, so that a caller who retries does not look worse off than one who gives up.
func (m *impactMeter) shed(j *job, why admission.Reason, blocking []admission.Limit) {
	if m == nil || j.refused {
		return
	}
	j.refused = true
	m.refused.add(m.ledger.run.now, 1)
	var names []string
	for _, l := range blocking {
		if !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	for _, d := range m.demands {
		if j.take == nil && d.bucket.Scope == admission.ScopeKey && slices.Contains(names, d.bucket.Name) {
			h, _ := d.asks(j)
			d.holders.add(h, 0, 1)
		}
	}
	t := j.source.want.tenant
	t.refusals = addRefusals(t.refusals, Refusals{strings.Join(names, "+"), why.String(), 1})
}

// partRefused counts a refusal for the tenant or key value that a gateway's rule chose.
func (m *impactMeter) partRefused(part *admission.TakePart, blocking []admission.Limit) {
	for _, d := range m.demands {
		if !d.slots && slices.ContainsFunc(blocking, func(l admission.Limit) bool { return l.Name == d.bucket.Name }) {
			d.holders.add(partHolder(part, d.bucket), 0, 1)
		}
	}
}

func addRefusals(list []Refusals, more Refusals) []Refusals {
	for i, r := range list {
		if r.Limit == more.Limit && r.Reason == more.Reason {
			list[i].N += more.N
			return list
		}
	}
	return append(list, more)
}

func (m *impactMeter) ended(j *job) {
	if m == nil {
		return
	}
	// In a replay, a refused request counts as demand for as long as it would have run.
	if r := m.ledger.run; j.refused && j.recorded != nil && r.now < j.since.Add(j.recorded.Duration) {
		r.events.Add(j.since.Add(j.recorded.Duration), func() { m.ended(j) })
		return
	}
	for _, d := range m.demands {
		d.ended(j)
	}
}

var scopeNames = map[admission.Scope]string{admission.ScopePool: "POOL", admission.ScopeTenant: "TENANT", admission.ScopeKey: "KEY"}

// addTo completes the pool's report. It lists up to top key values for each limit.
func (m *impactMeter) addTo(p *PoolReport, top int) {
	l, r := m.ledger, m.ledger.run
	steps := m.line.reach(r.now) + 1
	c := &Charts{Start: time.Unix(0, int64(r.w.Start)).UTC(), Step: m.line.step, Requests: m.requests.values[:steps], Refused: m.refused.values[:steps]}
	for _, d := range m.demands {
		if d.peak.Asked == 0 {
			continue
		}
		d.draw()
		c.Demand = append(c.Demand, DemandChart{
			Scope: scopeNames[d.bucket.Scope], Peak: d.peak, Busiest: d.busiest.String(), Varies: d.varies,
			Ratios: d.chart.values[:steps], Holders: d.chart.holderNames(steps),
		})
		if len(d.holders) > 0 {
			p.Peaks = append(p.Peaks, d.holders.percentiles(d.peak, scopeNames[d.bucket.Scope]))
			p.RefusedKeys = append(p.RefusedKeys, d.holders.mostRefused(d.bucket.Name, top)...)
		}
		if d.bucket.Scope == admission.ScopePool {
			p.Shared = append(p.Shared, SharedLimit{m.use(d), d.peak})
		}
	}
	for rank, w := range m.waits {
		chart := WaitChart{Lane: l.lanes[rank].name, Max: w.longest.values[:steps]}
		for i := range steps {
			chart.Mean = append(chart.Mean, w.total.values[i]/max(w.grants.values[i], 1))
		}
		c.Waits = append(c.Waits, chart)
	}
	p.Charts, p.Total = c, impactOf(l.list)
	for _, t := range l.list {
		if t.requests() > 0 {
			p.TenantCount++
		}
		if len(t.refusals) > 0 {
			p.TenantsRefused++
		}
	}
}

// use returns the fraction of a POOL limit that was used.
func (m *impactMeter) use(d *demand) float64 {
	l, b := m.ledger, d.bucket
	measure := bucketUse
	if d.slots {
		measure = slotUse
	} else if b.OneShot {
		return part(l.taken[l.bucketIndex[b.Name]], b.Capacity)
	}
	return *cmp.Or(rounded(measure(l.run, selector{pool: l.name, bucket: b.Name})), new(0.0))
}

func impactOf(tenants []*tenant) *Impact {
	sum := &Impact{RefusedBy: []Refusals{}}
	var peak Peak
	var longest time.Duration
	for _, t := range tenants {
		peak.raise(t.peak)
		sum.Requests += t.requests()
		for _, r := range t.refusals {
			sum.Refused += r.N
			sum.RefusedBy = addRefusals(sum.RefusedBy, r)
		}
		for _, s := range t.sources {
			longest = max(longest, s.waits.quantile(1))
		}
	}
	slices.SortStableFunc(sum.RefusedBy, func(a, b Refusals) int { return cmp.Compare(b.N, a.N) })
	sum.WaitMax = shortSpan(longest)
	if peak.Asked > 0 {
		sum.Peak = &peak
	}
	return sum
}

func (t *tenant) requests() (n int64) {
	for _, s := range t.sources {
		n += s.jobs
	}
	return n
}
