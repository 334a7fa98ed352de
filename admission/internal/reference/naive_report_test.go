package reference

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// naiveReport is what waits in a queue elsewhere, until a time.
type naiveReport struct {
	backlog int64
	until   admission.Instant
}

// at is what a report says at a time.
func (r naiveReport) at(at admission.Instant) int64 {
	if at >= r.until {
		return 0
	}
	return r.backlog
}

// reported says whether anybody is reported to have demand.
func (p *naivePool) reported() bool {
	return slices.ContainsFunc(p.tenants, func(t *naiveTenant) bool {
		return slices.ContainsFunc(t.demands, func(d *naiveDemand) bool { return d.report.backlog > 0 })
	})
}

func (n *naive) reportDemand(op *admission.ReportDemand) *admission.ReportResult {
	p := n.pool(op.Pool)
	if p == nil {
		return &admission.ReportResult{Err: noPool(op.Pool)}
	}
	lane, err := p.laneOf(op.Tenant, op.Category)
	if err != nil {
		return &admission.ReportResult{Err: err}
	}
	n.note(p, p.demandFor(op.Tenant, lane, itemOf(op.Category)), op.Backlog, op.TTL)
	return &admission.ReportResult{}
}

// noteBacklog notes what waits behind an Acquire, unless one before it in the entry
// had its request id.
func (n *naive) noteBacklog(asks []*naiveAsk, ask *naiveAsk) {
	op := ask.op
	twin := slices.ContainsFunc(asks, func(before *naiveAsk) bool {
		return op.RequestID != "" && before.pool == ask.pool && before.op.RequestID == op.RequestID && before.op.Tenant == op.Tenant
	})
	if op.Backlog > 0 && !twin {
		n.note(ask.pool, ask.d, op.Backlog, 0)
	}
}

// note replaces what a tenant reported in a lane.
func (n *naive) note(p *naivePool, d *naiveDemand, backlog int64, ttl time.Duration) {
	t := d.tenant
	if n.full(p, t.id, d.lane) || backlog == 0 && d.report.backlog == 0 {
		return
	}
	d.report = naiveReport{backlog, n.t.Add(orElse(ttl, 5*time.Second))}
	if backlog > 0 {
		n.introduce(p, t)
	}
	n.touch(p, t)
}

// endReports drops the reports whose time is over.
func (n *naive) endReports(p *naivePool) {
	for _, t := range p.tenants {
		for _, d := range t.demands {
			if d.report.backlog > 0 && d.report.at(n.t) == 0 {
				d.report = naiveReport{}
				n.touch(p, t)
			}
		}
	}
}

// reported is what a demand has elsewhere that could be served but for the
// pool's own limits.
func (n *naive) reported(p *naivePool, d *naiveDemand, at admission.Instant) int64 {
	backlog := d.report.at(at)
	if backlog == 0 || len(blocking(n.ownLimits(p, d.tenant.id, d.lane, d.oneItem(), at))) > 0 {
		return 0
	}
	return backlog
}

// kept are the slots that a grant has to leave free for what entitled tenants
// reported: in the lanes above, and in its own if it is borrowed. It is a range, because a lane
// that is owed its min_share goes before the lanes above it, and keeps one slot from them.
func (n *naive) kept(p *naivePool, lane string, class int, at admission.Instant) (least, most int64) {
	own := p.rank(lane)
	for rank, l := range p.lanes {
		switch slots := n.keptIn(p, l.name, at); {
		case rank > own && n.mayBeOwed(p, rank):
			most += min(slots, 1)
		case rank < own && n.mayBeOwed(p, own):
			most += slots
		case rank < own, rank == own && class == borrowing:
			least, most = least+slots, most+slots
		}
	}
	return least, most
}

// keptIn are the slots that the entitled tenants of a lane have reported demand for.
func (n *naive) keptIn(p *naivePool, lane string, at admission.Instant) (slots int64) {
	for _, t := range p.tenants {
		for _, d := range t.demands {
			if d.lane == lane {
				slots += max(0, min(n.reported(p, d, at), n.entitlement(p, d)))
			}
		}
	}
	return slots
}

// mayBeOwed reports whether a lane has less than its min_share of the slots with one more in use, or may have
// less than that of a POOL rate.
func (n *naive) mayBeOwed(p *naivePool, rank int) bool {
	share := p.policy.Lanes[rank].MinShare
	if share == 0 || p.lanes[rank].draining {
		return false
	}
	all, own := n.active(p, func(int) bool { return true }), n.active(p, func(r int) bool { return r == rank })
	return share*(all+1) > 100*own || slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool {
		return b.Scope == admission.ScopePool && !b.Concurrent && !b.OneShot
	})
}

// trackFor names the buckets that some work takes from, by its category and the meters that it takes nothing of.
// A report replaces only one with the same name.
func (p *naivePool) trackFor(lane string, want naiveWant) string {
	category, free := "", map[string]int64{}
	want.prepaid = "" // only a stated cost of 0 counts
	if p.policy.Categories[want.category] == lane {
		category = p.billedAs(want.category)
		if slices.Contains(kindsOf(p.policy), want.category) {
			category = want.category
		}
	}
	for _, b := range p.policy.Buckets {
		if b.Meter != "" && (b.Categories == "" || names(b, category)) && want.tokens(b) == 0 {
			free[b.Meter] = 0
		}
	}
	if len(free) == 0 {
		return category
	}
	return category + " " + string(packed(free))
}

// packed is the inverse of amounts.
func packed(all map[string]int64) (text admission.Amounts) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text += admission.Amounts(name + "=" + strconv.FormatInt(all[name], 10) + ",")
	}
	return text
}

// demandFor is where new work of a tenant goes in a lane.
func (p *naivePool) demandFor(tenant, lane string, want naiveWant) *naiveDemand {
	return p.tenant(tenant).demandOn(lane, p.trackFor(lane, want))
}

// itemOf is one item of a category.
func itemOf(category string) naiveWant { return naiveWant{cost: 1, category: category} }

// itemIn is the smallest work of a track.
func itemIn(track string) naiveWant {
	category, free, _ := strings.Cut(track, " ")
	return naiveWant{cost: 1, category: category, costs: admission.Amounts(free)}
}

// oneItem is what a demand's reported backlog takes for each item.
func (d *naiveDemand) oneItem() naiveWant { return itemIn(d.track) }

// share is the class of what a demand would be granted next.
func (n *naive) share(p *naivePool, d *naiveDemand) int {
	if n.entitlement(p, d) >= 1 {
		return entitled
	}
	return borrowing
}

// entitlement is how much a demand may still have before it borrows.
func (n *naive) entitlement(p *naivePool, d *naiveDemand) int64 {
	held := n.tenantActive(p, d.tenant.id, p.rank(d.lane)+1)
	return *p.terms(d.tenant.id).PreferredActive - held
}

// The classes of a lane.
const (
	entitled = iota
	borrowing
)
