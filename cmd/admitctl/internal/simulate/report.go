package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// Report is the result of running a workload. Durations are strings such as 1.5s.
type Report struct {
	// Doubts are the reasons why a replay's result may be wrong.
	Doubts []string `json:"doubts,omitempty" yaml:"doubts,omitempty"`
	Span   string   `json:"span" yaml:"span"`
	Jobs   int64    `json:"jobs" yaml:"jobs"`
	Done   int64    `json:"done" yaml:"done"`
	Dead   int64    `json:"dead" yaml:"dead"`
	Lost   int64    `json:"lost_permits" yaml:"lost_permits"`
	// Applies counts the log entries, and Ticks those among them that were written because time had passed.
	Applies  int64           `json:"applies" yaml:"applies"`
	Ticks    int64           `json:"ticks" yaml:"ticks"`
	Pools    []PoolReport    `json:"pools" yaml:"pools"`
	Checks   []Check         `json:"checks" yaml:"checks"`
	Backends []BackendReport `json:"backends,omitempty" yaml:"backends,omitempty"`
	Replay   *ReplayReport   `json:"replay,omitempty" yaml:"replay,omitempty"`

	outcomes map[poolTenant]outcome
}

// BackendReport has the fraction of a backend's capacity that was used, and the fraction of its calls that were refused
// or late.
type BackendReport struct {
	Backend   string  `json:"backend" yaml:"backend"`
	Use       float64 `json:"use" yaml:"use"`
	Overloads float64 `json:"overloads" yaml:"overloads"`
}

// PoolReport has the results for one pool. Jain is Jain's fairness index, which is absent in a replay, or if too
// few grants were contested.
type PoolReport struct {
	Pool            string   `json:"pool" yaml:"pool"`
	Grants          int64    `json:"grants" yaml:"grants"`
	IdleSlotTime    string   `json:"idle_slot_time,omitempty" yaml:"idle_slot_time,omitempty"`
	UnaskedSlotTime string   `json:"unasked_slot_time,omitempty" yaml:"unasked_slot_time,omitempty"`
	Jain            *float64 `json:"jain,omitempty" yaml:"jain,omitempty"`
	// SlotUse is the fraction of max_active that was held; absent without a max_active.
	SlotUse *float64       `json:"slot_use,omitempty" yaml:"slot_use,omitempty"`
	Lanes   []LaneReport   `json:"lanes" yaml:"lanes"`
	Buckets []BucketReport `json:"buckets" yaml:"buckets"`
	// Held has, for each reason, the peak number of tenants that were held back at once. A tenant counts once for
	// each of its tracks; see track.
	Held    []Count        `json:"held_at_most" yaml:"held_at_most"`
	Tenants []TenantReport `json:"tenants" yaml:"tenants"`
	// Others sums the tenants that are not listed.
	Others *TenantReport `json:"others,omitempty" yaml:"others,omitempty"`

	// The remaining fields are set only in a replay or with Workload.Charts.
	Total          *Impact       `json:"total,omitempty" yaml:"total,omitempty"`
	TenantCount    int           `json:"tenant_count,omitempty" yaml:"tenant_count,omitempty"`
	TenantsRefused int           `json:"tenants_refused,omitempty" yaml:"tenants_refused,omitempty"`
	Shared         []SharedLimit `json:"shared_limits,omitempty" yaml:"shared_limits,omitempty"`
	// Peaks and RefusedKeys are set only in a replay.
	Peaks       []PeakPercentiles `json:"peak_percentiles,omitempty" yaml:"peak_percentiles,omitempty"`
	RefusedKeys []RefusedKey      `json:"refused_keys,omitempty" yaml:"refused_keys,omitempty"`
	Charts      *Charts           `json:"-" yaml:"-"`
}

// LaneReport has the results for one lane.
type LaneReport struct {
	Lane          string `json:"lane" yaml:"lane"`
	Grants        int64  `json:"grants" yaml:"grants"`
	WaitP50       string `json:"wait_p50" yaml:"wait_p50"`
	WaitP99       string `json:"wait_p99" yaml:"wait_p99"`
	WaitMax       string `json:"wait_max" yaml:"wait_max"`
	YieldSwitches int64  `json:"yield_switches" yaml:"yield_switches"`
	// Finish is absent for a lane without jobs, and in a replay.
	Finish *FinishReport `json:"finish,omitempty" yaml:"finish,omitempty"`
}

// BucketReport has the tokens taken from a POOL bucket. Use is their fraction of the tokens that were available.
// For a concurrent bucket, it is the fraction of the capacity that was held, on average.
type BucketReport struct {
	Bucket string  `json:"bucket" yaml:"bucket"`
	Taken  int64   `json:"taken" yaml:"taken"`
	Use    float64 `json:"use" yaml:"use"`
	// Limit is set only for an adaptive bucket.
	Limit *LimitReport `json:"limit,omitempty" yaml:"limit,omitempty"`
}

// Count is a number for one reason: of sheds, or of tenants that were held back.
type Count struct {
	Reason string `json:"reason" yaml:"reason"`
	N      int64  `json:"n" yaml:"n"`
}

// TenantReport has the results for one tenant, or the sum of several.
type TenantReport struct {
	Tenant string `json:"tenant" yaml:"tenant"`
	// Tenants is the number of tenants in a summary row, and otherwise 0.
	Tenants int   `json:"tenants,omitempty" yaml:"tenants,omitempty"`
	Weight  int64 `json:"weight" yaml:"weight"`
	Grants  int64 `json:"grants" yaml:"grants"`
	// Share is the tenant's fraction of the pool's grants. WeightShare is its fraction of the total weight of the
	// tenants that had jobs.
	Share       float64 `json:"share" yaml:"share"`
	WeightShare float64 `json:"weight_share" yaml:"weight_share"`
	// Cost is the actual cost of the tenant's grants, and SlotSeconds is how long it held slots. CostShare and
	// SlotTimeShare are their fractions of the pool's totals.
	Cost          float64 `json:"cost" yaml:"cost"`
	CostShare     float64 `json:"cost_share" yaml:"cost_share"`
	SlotSeconds   float64 `json:"slot_seconds" yaml:"slot_seconds"`
	SlotTimeShare float64 `json:"slot_time_share" yaml:"slot_time_share"`
	// Served is the ratio of the tenant's service to its fair share by weight, while it competed with others. It is
	// absent in a replay, or if the tenant never competed.
	Served  *float64 `json:"served,omitempty" yaml:"served,omitempty"`
	WaitP50 string   `json:"wait_p50" yaml:"wait_p50"`
	WaitP99 string   `json:"wait_p99" yaml:"wait_p99"`
	Left    int64    `json:"left" yaml:"left"`
	Sheds   []Count  `json:"sheds" yaml:"sheds"`
	*Impact `yaml:",inline"`
}

// Breaches returns the checks that do not hold.
func (r *Report) Breaches() []Check {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c Check) bool { return c.Holds })
}

// report builds the run's Report, listing up to top tenants of each pool.
func (r *run) report(top int) *Report {
	out := &Report{
		Span: shortSpan(time.Duration(r.now)), Jobs: r.counts.jobs, Lost: r.counts.lost,
		Applies: r.counts.applies, Ticks: r.counts.ticks,
	}
	for _, s := range r.sources {
		out.Done += s.done
		out.Dead += s.dead
	}
	for _, l := range r.ledgers {
		if r.playback == nil || len(l.list) > 0 {
			out.Pools = append(out.Pools, r.pool(l, top))
		}
	}
	if r.playback != nil {
		out.Replay, out.outcomes = r.playback.report(), r.outcomes()
	}
	for _, b := range r.w.Backends {
		load := r.backendLoad(selector{backend: b.Name, period: r.w.whole()})
		out.Backends = append(out.Backends, BackendReport{b.Name, part(load.busy, load.room), part(load.overloads, load.calls)})
	}
	for _, e := range r.w.expect {
		out.Checks = append(out.Checks, e.check(r))
	}
	if out.Replay != nil {
		out.showDoubts()
	}
	return out
}

// showDoubts copies a replay's notes, except the Caveat, to r.Doubts, and sets their number in each check.
func (r *Report) showDoubts() {
	r.Doubts = slices.Clone(r.Replay.Notes[:len(r.Replay.Notes)-1])
	for i := range r.Checks {
		r.Checks[i].Doubts = len(r.Doubts)
	}
}

// ShortSpan returns Span with less precision for long runs, such as 6d23h58m for 167h58m28.317s.
func (r *Report) ShortSpan() string {
	const day = 24 * time.Hour
	d, _ := time.ParseDuration(r.Span) // cannot fail: shortSpan formatted it
	switch {
	case d >= day:
		return fmt.Sprintf("%dd%dh%dm", d/day, d%day/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Hour:
		return d.Round(time.Second).String()
	}
	return r.Span
}

func (r *run) pool(l *ledger, top int) PoolReport {
	of := selector{pool: l.name}
	p := PoolReport{
		Pool: l.name, Grants: int64(checks["grants"].measure(r, of)),
		Jain: rounded(jain(r, of)), Held: counted(l.peaks), SlotUse: rounded(slotUse(r, of)),
	}
	if r.audited() {
		p.IdleSlotTime = unitDuration.write(checks["idle_slot_time"].measure(r, of))
		p.UnaskedSlotTime = unitDuration.write(checks["unasked_slot_time"].measure(r, of))
	}
	if l.impact != nil {
		l.impact.addTo(&p, top)
	}
	for _, ln := range l.lanes {
		p.Lanes = append(p.Lanes, r.lane(ln))
	}
	for i, b := range l.policy.Buckets {
		if b.Scope == admission.ScopePool {
			use := rounded(bucketUse(r, selector{pool: l.name, bucket: b.Name}))
			if use == nil {
				continue
			}
			p.Buckets = append(p.Buckets, BucketReport{Bucket: b.Name, Taken: l.taken[i], Use: *use, Limit: r.limitReport(l.name, b.Name)})
		}
	}
	p.Tenants, p.Others = r.tenantRows(l, p.Grants, top)
	return p
}

func (r *run) lane(ln *lane) LaneReport {
	waits := r.waits(selector{pool: ln.ledger.name, lane: ln.name})
	return LaneReport{
		Lane: ln.name, Grants: int64(len(waits)), YieldSwitches: ln.switches, Finish: r.finishReport(ln),
		WaitP50: shortSpan(waits.quantile(0.5)), WaitP99: shortSpan(waits.quantile(0.99)), WaitMax: shortSpan(waits.quantile(1)),
	}
}

// tenantRows returns a row for each of the tenants with the most grants, or in a replay
// those hit hardest, and one for all others.
func (r *run) tenantRows(l *ledger, grants int64, top int) ([]TenantReport, *TenantReport) {
	byTenant := map[*tenant][]*source{}
	var tenants []*tenant
	all := poolTotals{grants: grants}
	for _, s := range r.sources {
		t := s.want.tenant
		if t.ledger != l || s.jobs == 0 {
			continue
		}
		if byTenant[t] == nil {
			tenants = append(tenants, t)
			all.weight += t.weight
		}
		all.cost += s.cost()
		all.slotSeconds += s.slotTime()
		byTenant[t] = append(byTenant[t], s)
	}
	if r.playback != nil {
		l.sortHardestHit(tenants)
	} else {
		slices.SortStableFunc(tenants, func(a, b *tenant) int { return cmp.Compare(granted(byTenant[b]), granted(byTenant[a])) })
	}
	rows := []TenantReport{}
	var rest []*tenant
	for i, t := range tenants {
		if i >= top {
			rest = append(rest, t)
			continue
		}
		rows = append(rows, tenantRow([]*tenant{t}, byTenant, all))
	}
	if len(rest) == 0 {
		return rows, nil
	}
	others := tenantRow(rest, byTenant, all)
	others.Tenant, others.Tenants = fmt.Sprintf("%d others", len(rest)), len(rest)
	return rows, &others
}

// poolTotals has a pool's totals, the denominators of its tenants' fractions.
type poolTotals struct {
	grants, weight    int64
	cost, slotSeconds float64
}

func granted(sources []*source) int64 {
	n := int64(0)
	for _, s := range sources {
		n += s.grants
	}
	return n
}

func tenantRow(tenants []*tenant, sources map[*tenant][]*source, all poolTotals) TenantReport {
	row := TenantReport{Tenant: tenants[0].id}
	var waits durations
	got, due := 0.0, 0.0
	sheds := map[admission.Reason]int64{}
	for _, t := range tenants {
		row.Weight += t.weight
		for _, w := range t.wants {
			if w != nil {
				d, _ := w.duePart()
				got, due = got+w.service.got, due+d
			}
		}
		for _, s := range sources[t] {
			row.Grants += s.grants
			row.Cost += s.cost()
			row.SlotSeconds += s.slotTime()
			row.Left += s.jobs - s.done - s.dead
			waits = append(waits, s.waits...)
			for why, n := range s.sheds {
				sheds[why] += n
			}
		}
	}
	row.Share, row.WeightShare = part(row.Grants, all.grants), part(row.Weight, all.weight)
	row.CostShare, row.SlotTimeShare = part(row.Cost, all.cost), part(row.SlotSeconds, all.slotSeconds)
	row.SlotSeconds = *rounded(row.SlotSeconds)
	row.Served = rounded(got / due)
	row.WaitP50, row.WaitP99 = shortSpan(waits.quantile(0.5)), shortSpan(waits.quantile(0.99))
	row.Sheds = counted(sheds)
	if tenants[0].ledger.impact != nil {
		row.Impact = impactOf(tenants)
	}
	return row
}

// counted returns counts in the order of the reasons.
func counted(n map[admission.Reason]int64) []Count {
	rows := []Count{}
	for why := admission.ReasonNone; why.String() != "UNKNOWN"; why++ {
		if n[why] > 0 {
			rows = append(rows, Count{why.String(), n[why]})
		}
	}
	return rows
}

// shortSpan formats a duration with at most three decimals of seconds, milliseconds or microseconds, in ASCII.
func shortSpan(d time.Duration) string {
	unit := time.Duration(1)
	for _, u := range []time.Duration{time.Microsecond, time.Millisecond, time.Second} {
		if d >= u {
			unit = u
		}
	}
	return strings.Replace(d.Round(max(unit/1000, 1)).String(), "µ", "u", 1)
}
