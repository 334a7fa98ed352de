package admission

import (
	"cmp"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// Start-time fair queueing (Goyal, Vin, Cheng 1996), one instance for each track
// and class. A grant charges the tenant's tag one unit over its weight; the
// lowest tag goes next; the floor is the virtual time. Over any interval in
// which two tenants have demand and are eligible, the grants by weight differ by
// at most 1/w + 1/w'.

// classKind says whether a tenant is within its preferred share or borrows.
type classKind uint8

const (
	entitled classKind = iota
	borrowing
	classCount
)

// turn is the place of a lane's class in the order in which a dispatch serves them.
func (l *lane) turn(k classKind) int { return l.rank*int(classCount) + int(k) }

// class is the fair queue of one class of tenants in a track.
type class struct {
	fairqueue.Queue[*flow]
	lane *lane
	kind classKind
}

// position is the place of one source of a flow in a fair queue.
type position = fairqueue.Position[*flow]

func (f *flow) class(k classKind) *class { return &f.track.classes[k] }

// laneTag is tagIn for comparing across tracks.
func (f *flow) laneTag(k classKind) int64 { return f.class(k).Shared(f.tagIn(k)) }

// tagIn returns the demand's tag as of entering the order now.
func (f *flow) tagIn(k classKind) int64 {
	c := f.class(k)
	if f.lane.pool.featureLevel.has(arriveAtBack) && !f.keepsTag(k) {
		return c.ArrivalTag(f.tenant.config.weight)
	}
	if f.row == nil {
		return c.Floor()
	}
	tag := max(f.row.tags[k], c.Floor())
	if own := f.row.sources[fromEntries]; own.state == queuedAs(k) && !f.hasQueuedWaiters(k) {
		tag = max(tag, c.Tag(fromEntries, own.key))
	}
	return tag
}

// hasQueuedWaiters says whether the demand waits in the class by more than its entries: what
// these are moved on by is not its own then.
func (f *flow) hasQueuedWaiters(k classKind) bool {
	return f.row.sources[fromWaiters].state == queuedAs(k) || f.row.sources[fromRateWaiters].state == queuedAs(k)
}

// raiseTag brings the demand's tag up to the floor: nobody saves up while it
// wants nothing.
func (s *scheduler) raiseTag(f *flow, k classKind) {
	if tag := f.tagIn(k); tag != f.row.tags[k] {
		s.writeFlow(f).tags[k] = tag
	}
}

// charge books one grant to the demand, which is in no order, and moves the
// floor on to the tag that was served, though never past somebody's who waits.
func (s *scheduler) charge(f *flow, k classKind, amount int64) {
	c := f.class(k)
	tag := f.tagIn(k)
	if f.row.credit > 0 && !f.keepsTag(k) { // nobody saves up while it is away
		s.writeFlow(f).credit = 0
	}
	f.granting = false
	s.beginRound(c)
	c.Serve(tag, s.polled)
	if f.lane.pool.fairness.Unit != UnitGrant {
		c.Sample(amount)
	}
	tracks := len(f.lane.tracks) > 1
	if tracks {
		f.lane.clocks[k] = max(f.lane.clocks[k], c.Shared(c.Floor()))
	}
	s.advanceTag(f, k, tag, s.spendCredit(f, amount))
	if tracks {
		s.keepUp(c)
	}
}

// advanceTag sets the demand's tag to an amount over its weight beyond tag.
func (s *scheduler) advanceTag(f *flow, k classKind, tag, amount int64) {
	c, row := f.class(k), s.writeFlow(f)
	if w := f.tenant.config.weight; row.weight != w {
		row.weight, row.rems = w, [classCount]int64{}
	}
	row.tags[k], row.rems[k] = c.Advance(tag, row.rems[k], amount, row.weight)
	if len(f.lane.tracks) > 1 {
		row.tags[k] = max(row.tags[k], c.Local(s.addToTotal(f, k, row.tags[k]-tag)))
		c.RaiseTop(row.tags[k])
	}
}

// beginRound marks the class for rest. It must be called before floor or top change.
func (s *scheduler) beginRound(c *class) {
	if c.BeginRound() {
		s.inRound = append(s.inRound, c)
	}
}

// endRounds ends busy periods: where somebody was served or left and nobody waits any
// more, everybody is level again.
func (s *scheduler) endRounds() {
	for _, c := range s.inRound {
		c.EndRound()
		if max(c.Top(), c.lane.clocks[c.kind]) > rebaseAt {
			s.rebase(c.lane, c.kind, maxLead)
		}
	}
	clear(s.inRound)
	s.inRound = s.inRound[:0]
}

// From level 2, a tenant that arrives joins the back of the fair order. At level 1 it
// joins at the floor, so a stream of arrivals keeps the floor from advancing and starves
// every tenant above it. DESIGN.md derives the bound on a tenant's wait.

// keepsTag reports whether the demand is queued in the class, or left it and has not
// missed its turn since. Otherwise it counts as arriving.
func (f *flow) keepsTag(k classKind) bool {
	return f.row != nil && (f.class(k).Current(f.row.tags[k]) || f.granting || f.queuedIn(k))
}

// queuedIn reports whether any source of the demand is in the order of the class.
func (f *flow) queuedIn(k classKind) bool {
	return f.row.sources[fromEntries].state == queuedAs(k) || f.hasQueuedWaiters(k)
}

// awaitsTurn reports whether the tenant keeps a tag in a round that is still running.
func (t *tenant) awaitsTurn() bool {
	for _, f := range t.flows {
		for k := range classCount {
			if c := f.class(k); c.Floor() < c.Top() && f.keepsTag(k) {
				return true
			}
		}
	}
	return false
}

// A track is one fair order of a lane. Each category that a bucket names has its own, and
// all other work is in the lane's own, so work that lacks such a bucket is in nobody's way.
// Tracks compete by their tags plus an offset, which rises while a track is idle or blocked
// so that it earns no credit.
type track struct {
	lane     *lane
	category string
	// index is its place in pool.tracks.
	index   int
	classes [classCount]class
	// held counts the demands that are held for each reason, open those held by
	// nothing of their tenant's own, by class.
	held [reasonCount]heldCount
	open [classCount]openCount
	// flows counts the registered ones.
	flows int
}

func (tr *track) init(l *lane, category string) {
	tr.lane, tr.category = l, category
	for k := range classCount {
		c := &tr.classes[k]
		c.lane, c.kind = l, k
		c.Clear()
	}
	i, _ := slices.BinarySearchFunc(l.tracks, category, func(o *track, name string) int { return cmp.Compare(o.category, name) })
	l.tracks = slices.Insert(l.tracks, i, tr)
}

// trackOf returns the category's track, or the lane's own if it has none.
func (l *lane) trackOf(category string) *track {
	for _, tr := range l.tracks[1:] {
		if tr.category == category {
			return tr
		}
	}
	return &l.track
}

// addTrack returns the category's track, made if need be.
func (l *lane) addTrack(category string) *track {
	tr := l.trackOf(category)
	if tr.category != category {
		tr = &track{}
		tr.init(l, category)
	}
	return tr
}

// configureTracks gives each category that a bucket names a track. One that is no longer
// named stays while it has demands.
func (p *pool) configureTracks(cfg *PoolPolicy) {
	named := policy.BucketCategories(cfg)
	for _, l := range p.lanes {
		l.tracks = slices.DeleteFunc(l.tracks, func(tr *track) bool {
			return tr.category != "" && tr.flows == 0 && (p.categories[tr.category] != l || !named.Has(tr.category))
		})
	}
	for category := range named.All() {
		p.categories[category].addTrack(category)
	}
	p.bucketCategories = named
	p.indexTracks()
}

func (p *pool) indexTracks() {
	p.tracks = nil
	for _, l := range p.lanes {
		for _, tr := range l.tracks {
			tr.index, p.tracks = len(p.tracks), append(p.tracks, tr)
		}
	}
}

// namedCategory returns the category if a bucket names it, and else "", which is charged the same.
func (p *pool) namedCategory(category string) string {
	if p.bucketCategories.Has(category) {
		return category
	}
	return ""
}

// oneItem is the usage of an entry of the track that has no costs.
func (tr *track) oneItem() *limit.Usage { return &limit.Usage{Cost: 1, Category: tr.category} }

// keepUp moves the lane's other tracks along after a class was served.
func (s *scheduler) keepUp(served *class) {
	l, k := served.lane, served.kind
	for _, tr := range l.tracks {
		if c := &tr.classes[k]; c != served {
			c.KeepUp(&served.Queue, l.clocks[k], s.polled)
		}
	}
}

// flowsIn yields the tenant's registered demands in a lane, one for each track.
func (t *tenant) flowsIn(l *lane) iter.Seq[*flow] {
	return func(yield func(*flow) bool) {
		for _, f := range t.flows {
			if f.lane == l && !yield(f) {
				return
			}
		}
	}
}

// addToTotal moves the tenant's total over all tracks of the lane, and returns it. A track's
// next turn is never before the total, so using more tracks gains a tenant nothing.
func (s *scheduler) addToTotal(f *flow, k classKind, step int64) int64 {
	total := f.lane.clocks[k]
	for own := range f.tenant.flowsIn(f.lane) {
		total = max(total, own.row.laneTags[k])
	}
	total = min(total+step, fairqueue.MaxTag)
	for own := range f.tenant.flowsIn(f.lane) {
		s.writeFlow(own).laneTags[k] = total
	}
	return total
}
