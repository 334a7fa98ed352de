package reference

import (
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
)

// naiveTrack is the fair order of a category that a bucket names, or without a category
// that of all other work of a lane.
type naiveTrack struct {
	category string
	orders   [2]naiveOrder
}

func newNaiveLane(name string) *naiveLane {
	return &naiveLane{name: name, tracks: []*naiveTrack{{}}}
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

// track is that of a category, or the lane's own.
func (l *naiveLane) track(category string) *naiveTrack {
	i := slices.IndexFunc(l.tracks, func(track *naiveTrack) bool { return track.category == category })
	return l.tracks[max(i, 0)]
}

func (p *naivePool) order(d *naiveDemand, class int) *naiveOrder {
	return &p.lane(d.lane).track(d.track).orders[class]
}

// demandFor is where new work of a tenant and category goes in a lane.
func (p *naivePool) demandFor(tenant, lane, category string) *naiveDemand {
	return p.tenant(tenant).demandOn(lane, p.lane(lane).track(category).category)
}

func (p *naivePermit) demand() *naiveDemand { return p.pool.tenant(p.tenant).demandOn(p.lane, p.track) }

// adoptTracks gives each category that a bucket names a track. One that is no longer named
// stays while a tenant that used it is known.
func (p *naivePool) adoptTracks() {
	for _, l := range p.lanes {
		named := func(category string) bool {
			return p.policy.Categories[category] == l.name && p.billedAs(category) != ""
		}
		l.tracks = deleteIf(l.tracks, func(track *naiveTrack) bool {
			used := slices.ContainsFunc(p.tenants, func(t *naiveTenant) bool {
				return slices.ContainsFunc(t.demands, func(d *naiveDemand) bool {
					return d.used && d.lane == l.name && d.track == track.category
				})
			})
			return track.category != "" && !named(track.category) && !used
		})
		for category := range p.policy.Categories {
			if named(category) && l.track(category).category == "" {
				l.tracks = append(l.tracks, &naiveTrack{category: category})
			}
		}
	}
	for _, t := range p.tenants {
		t.demands = deleteIf(t.demands, func(d *naiveDemand) bool { return p.lane(d.lane).track(d.track).category != d.track })
	}
}

// hasTracks reports whether any category has a fair order of its own.
func (p *naivePool) hasTracks() bool {
	return slices.ContainsFunc(p.lanes, func(l *naiveLane) bool { return len(l.tracks) > 1 })
}

// newTurn is where something new of a demand stands, in the class that it would be granted in.
func (n *naive) newTurn(p *naivePool, d *naiveDemand, seq uint64, source int) naiveTurn {
	class := n.share(p, d)
	return naiveTurn{p.rank(d.lane), class, p.tag(d, class) + p.order(d, class).offset, seq, d, source, nil}
}

// keepUp lets no other track of a lane fall behind the one that was served. An idle one
// goes to the back, where arrivals belong.
func (n *naive) keepUp(p *naivePool, d *naiveDemand, class int) {
	l, served := p.lane(d.lane), p.order(d, class)
	for _, track := range l.tracks {
		order := &track.orders[class]
		if order == served {
			continue
		}
		waiting := deleteIf(p.seated(), func(turn naiveTurn) bool {
			return p.order(turn.d, turn.class) != order || turn.source == dueSource && !n.polledFor(l.name)
		})
		if len(waiting) > 0 {
			order.offset += max(0, l.clocks[class]-waiting[0].tag)
			continue
		}
		back := l.clocks[class] + min(served.top-served.floor, orElse(served.mean, naiveUnit))
		order.offset = max(order.offset, back-order.floor)
	}
}

// firstWant is what a source wants first; one item if that has just ended.
func (n *naive) firstWant(p *naivePool, d *naiveDemand, source int) naiveWant {
	if source == dueSource {
		return p.nextItem(d)
	}
	if queue := n.queue(d, source); len(queue) > 0 {
		return wantOf(queue[0].op)
	}
	return d.oneItem()
}

// ofCategories keeps the limits that are POOL buckets with categories.
func (p *naivePool) ofCategories(limits []naiveLimit) []naiveLimit {
	return deleteIf(limits, func(l naiveLimit) bool {
		return !l.bucket || l.Scope != admission.ScopePool || p.policy.Buckets[p.bucketNamed(l.Name)].Categories == ""
	})
}

// neededBy keeps the limits of buckets that a grant needs.
func (p *naivePool) neededBy(want naiveWant, limits []naiveLimit) []naiveLimit {
	return deleteIf(limits, func(l naiveLimit) bool { return !want.needs(p.policy.Buckets[p.bucketNamed(l.Name)]) })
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

// naiveBlocked is the first waiter of a track and source, if it lacks a bucket of its
// category or needs one that is reserved before it. It reserves only those that it lacks.
type naiveBlocked struct {
	naiveTurn
	lacks []naiveLimit
}

// blocked lists them in fair order.
func (n *naive) blocked(p *naivePool, at admission.Instant) (all []naiveBlocked) {
	if !p.hasTracks() {
		return nil
	}
	var seen []naiveTurn
	var reserved []naiveLimit
	for _, turn := range p.seated() {
		if turn.source == dueSource || slices.ContainsFunc(seen, turn.sameLine) || p.lane(turn.d.lane).yielding ||
			turn.source == slotSource && len(n.classSlots(p, turn.d.lane, turn.class, at)) > 0 {
			continue
		}
		seen = append(seen, turn)
		lacks := p.ofCategories(n.reserved(p, &turn, at))
		reserved = append(reserved, lacks...)
		if len(p.neededBy(n.firstWant(p, turn.d, turn.source), reserved)) > 0 {
			all = append(all, naiveBlocked{turn, lacks})
		}
	}
	return all
}

func (turn naiveTurn) sameLine(other naiveTurn) bool {
	return turn.rank == other.rank && turn.class == other.class && turn.source == other.source && turn.d.track == other.d.track
}

// inBlockedLine reports whether a waiter is one of those, or behind one in its track.
func inBlockedLine(blocked []naiveBlocked, turn naiveTurn) bool {
	return slices.ContainsFunc(blocked, func(b naiveBlocked) bool { return b.sameLine(turn) })
}

// categoryHolds are the buckets of its category that are reserved against something with a
// place in its demand's line.
func (n *naive) categoryHolds(p *naivePool, d *naiveDemand, want naiveWant, seq uint64, at admission.Instant) (all []naiveLimit) {
	for _, b := range n.blocked(p, at) {
		needed := p.neededBy(want, b.lacks)
		if len(needed) > 0 && n.comesAfter(p, d, seq, &b.naiveTurn) && !p.passes(d, want, b.d, needed) {
			all = append(all, needed...)
		}
	}
	return all
}

// naiveGate is what the entries of one contest that lack tokens keep from later entries.
type naiveGate struct {
	// held are buckets with categories; passed are the orders whose entries need one.
	held   []naiveLimit
	passed []*naiveOrder
	// short are the classes whose first entry lacks another bucket. A costly one closes all.
	short  [][2]int
	closed bool
}

func (g *naiveGate) stops(p *naivePool, turn naiveTurn) bool {
	return g.closed || slices.Contains(g.short, [2]int{turn.rank, turn.class}) || slices.Contains(g.passed, p.order(turn.d, turn.class))
}

// passOver notes due work that a bucket of its category blocks, and reports whether one does.
func (n *naive) passOver(c *naiveContest, turn naiveTurn) bool {
	p := c.pool
	c.gate.held = append(c.gate.held, p.ofCategories(n.reserved(p, &turn, n.t))...)
	held := slices.Clone(c.gate.held)
	for _, b := range n.blocked(p, n.t) {
		if byTurn(turn, b.naiveTurn) > 0 {
			held = append(held, b.lacks...)
		}
	}
	if len(p.neededBy(n.firstWant(p, turn.d, turn.source), held)) == 0 {
		return false
	}
	c.gate.passed = append(c.gate.passed, p.order(turn.d, turn.class))
	return true
}
