package reference

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission"
)

// naiveTrack is the fair order of the work in a lane that takes from the same buckets. Its name is a
// category that a bucket names, if any, and then the meters that the work takes nothing of: "x in=0,".
type naiveTrack struct {
	name   string
	orders [2]naiveOrder
}

func newNaiveLane(name string) *naiveLane {
	return &naiveLane{name: name, tracks: []*naiveTrack{{}}, fronts: map[string]naiveFront{}}
}

// names reports whether a bucket names a category.
func names(b admission.BucketPolicy, category string) bool {
	return category != "" && strings.Contains(","+string(b.Categories), ","+category+",")
}

// billedAs is a category if a bucket names it. All others are charged alike.
func (p *naivePool) billedAs(category string) string {
	if slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return names(b, category) }) {
		return category
	}
	return ""
}

// track is that of a name, or nil.
func (l *naiveLane) track(name string) *naiveTrack {
	for _, track := range l.tracks {
		if track.name == name {
			return track
		}
	}
	return nil
}

func (p *naivePool) order(d *naiveDemand, class int) *naiveOrder {
	return &p.lane(d.lane).track(d.track).orders[class]
}

// trackFor names the track of some work in a lane.
func (p *naivePool) trackFor(lane string, want naiveWant) string {
	category, free := "", map[string]int64{}
	if p.policy.Categories[want.category] == lane {
		category = p.billedAs(want.category)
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

func (p *naivePermit) demand() *naiveDemand { return p.pool.tenant(p.tenant).demandOn(p.lane, p.track) }

// adoptTracks gives each lane the tracks that any work could go to. Another stays while a tenant that
// used it is known.
func (p *naivePool) adoptTracks() {
	wants := []naiveWant{itemOf("")}
	for category := range p.policy.Categories {
		wants = append(wants, itemOf(category))
	}
	for _, b := range p.policy.Buckets {
		for _, want := range wants {
			if free := amounts(want.costs); b.Meter != "" {
				free[b.Meter] = 0
				want.costs = packed(free)
				wants = append(wants, want)
			}
		}
	}
	for _, l := range p.lanes {
		var needed []string
		for _, want := range wants {
			needed = append(needed, p.trackFor(l.name, want))
		}
		for _, d := range p.demands() {
			if d.used && d.lane == l.name {
				needed = append(needed, d.track)
			}
		}
		for _, name := range needed {
			if l.track(name) == nil {
				l.addTrack(name)
			}
		}
		l.tracks = deleteIf(l.tracks, func(track *naiveTrack) bool { return !slices.Contains(needed, track.name) })
	}
	for _, t := range p.tenants {
		t.demands = deleteIf(t.demands, func(d *naiveDemand) bool { return p.lane(d.lane).track(d.track) == nil })
	}
}

// addTrack starts a track at the lane's clocks, which a lane with one track has not kept.
func (l *naiveLane) addTrack(name string) {
	track := &naiveTrack{name: name}
	for class, own := range l.tracks[0].orders {
		if len(l.tracks) == 1 {
			l.clocks[class] = max(l.clocks[class], own.floor+own.offset)
		}
		track.orders[class].offset = l.clocks[class]
	}
	l.tracks = append(l.tracks, track)
}

// newTurn is where something new of a demand stands, in the class that it would be granted in.
func (n *naive) newTurn(p *naivePool, d *naiveDemand, seq uint64, source int) naiveTurn {
	class := n.share(p, d)
	return naiveTurn{p.rank(d.lane), class, p.tag(d, class) + p.order(d, class).offset, seq, d, source, nil}
}

// keepUp lets no other track of a lane fall behind the one that was served. Those that need a bucket for
// which passed work waits move on together. An idle one goes to the back, where arrivals belong.
func (n *naive) keepUp(p *naivePool, turn naiveTurn) {
	l, served, clock := p.lane(turn.d.lane), p.order(turn.d, turn.class), p.lane(turn.d.lane).clocks[turn.class]
	for _, track := range l.tracks {
		order := &track.orders[turn.class]
		if order == served {
			continue
		}
		inOrder := func() []naiveTurn {
			return deleteIf(p.seated(), func(other naiveTurn) bool { return p.order(other.d, other.class) != order })
		}
		lag := int64(0)
		for _, f := range n.passed {
			if sameClass(f.naiveTurn, turn) && f.starves(p, itemIn(track.name)) && len(inOrder()) > 0 {
				lag = max(lag, clock-f.tag)
			}
		}
		order.offset += lag
		// Leased entries can stay first for long, so a track with waiters keeps up by those.
		waiters := slices.ContainsFunc(inOrder(), func(other naiveTurn) bool { return other.source != dueSource })
		polled := n.polledFor(l) && !(waiters && l.lease.waitsForPool(n.t))
		if waiting := deleteIf(inOrder(), func(other naiveTurn) bool { return !other.holdsFloor(polled) }); len(waiting) > 0 {
			order.offset += max(0, clock-waiting[0].tag)
			continue
		}
		round := min(served.top-served.floor, orElse(served.mean, naiveUnit))
		capped := func(d *naiveDemand) bool { return p.order(d, turn.class) == order && d.heldByCap }
		if len(inOrder()) == 0 && slices.ContainsFunc(p.demands(), capped) { // it is not idle, and keeps a round
			round = -round
		}
		order.offset = max(order.offset, clock+round-order.floor)
	}
}

// heldByCap reports whether one of its tenant's caps is the first reason for which any work of a demand is held.
func (n *naive) heldByCap(p *naivePool, d *naiveDemand) bool {
	if d.skipped && len(n.lined(d)) == 0 && d.report.at(n.t) == 0 { // skipped entries are neither queued nor held
		return false
	}
	own, _, _ := n.stands(p, d, n.t, n.w)
	why := first(own)
	return why == admission.TenantCap || why == admission.LaneCap
}

// keepOrder puts a tenant's newer work of a category behind the demand that was served, if zero costs
// gave it another track.
func (n *naive) keepOrder(p *naivePool, served *naiveDemand, class int) {
	next := n.ages(p, served)
	for _, d := range served.tenant.demands {
		if d.lane != served.lane || d.oneItem().category != served.oneItem().category || !d.waitsIn(class) {
			continue
		}
		if own := n.ages(p, d); len(own) == 0 || len(next) == 0 || own[0].compare(next[0]) <= 0 {
			continue
		}
		for source := range sources {
			p.unseat(d, source)
		}
		order := p.order(d, class)
		d.tags[class] = max(d.tags[class], served.tags[class]+p.order(served, class).offset-order.offset)
		order.top = max(order.top, d.tags[class])
	}
}

// ages are those of a demand's sources that have work, the oldest first.
func (n *naive) ages(p *naivePool, d *naiveDemand) (all []naivePoint) {
	for source := range sources {
		if n.headOf(p, d, source) != nil {
			all = append(all, n.entersAt(p, d, source))
		}
	}
	slices.SortFunc(all, naivePoint.compare)
	return all
}

// addToTotal moves a tenant's total over the tracks of a lane, if that has several. No track
// gives it a turn before the total, so that using more of them gains it nothing.
func (p *naivePool) addToTotal(d *naiveDemand, class int, step int64) (total int64, ok bool) {
	l, own := p.lane(d.lane), d.tenant.demand(d.lane)
	if len(l.tracks) == 1 {
		return 0, false
	}
	own.totals[class] = max(own.totals[class], l.clocks[class]) + step
	return own.totals[class], true
}
