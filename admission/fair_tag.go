package admission

import (
	"cmp"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file maintains the flows' tags for start-time fair queueing (Goyal, Vin, Cheng 1996), with one
// instance for each track and class. A grant advances the tenant's tag by one unit divided by its weight,
// and the lowest tag goes next. Over any interval in which two tenants of weights w and w' are queued,
// their grants by weight differ by at most 1/w + 1/w'.

// classKind distinguishes tenants below their preferred_active from those that borrow.
type classKind uint8

const (
	entitled classKind = iota
	borrowing
	classCount
)

// turn returns the index of a lane's class in the order in which a dispatch serves them.
func (l *lane) turn(k classKind) int { return l.rank*int(classCount) + int(k) }

// class is the fair queue of one class of tenants in a track.
type class struct {
	fairqueue.Queue[*flow]
	lane *lane
	kind classKind
}

// position locates one source of a flow in a fair queue.
type position = fairqueue.Position[*flow]

func (f *flow) class(k classKind) *class { return &f.track.classes[k] }

// laneTag is tagIn for comparing across tracks.
func (f *flow) laneTag(k classKind) int64 { return f.class(k).Shared(f.tagIn(k)) }

// tagIn returns the tag that the flow would have if it entered the class's fair queue now.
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

// hasQueuedWaiters reports whether the flow has waiters queued in the class. If so, its tag does not follow
// its unpolled due entries as they advance with the virtual time.
func (f *flow) hasQueuedWaiters(k classKind) bool {
	return f.row.sources[fromWaiters].state == queuedAs(k) || f.row.sources[fromRateWaiters].state == queuedAs(k)
}

// raiseTag stores tagIn, which is at least the virtual time, so that an idle flow earns no credit.
func (s *scheduler) raiseTag(f *flow, k classKind) {
	if tag := f.tagIn(k); tag != f.row.tags[k] {
		s.writeFlow(f).tags[k] = tag
	}
}

// charge advances the flow's tag for one grant, and raises the virtual time to the served tag, but never
// past a flow that could be served. The flow must be out of the fair queue.
func (s *scheduler) charge(f *flow, k classKind, amount int64) {
	c := f.class(k)
	tag := f.tagIn(k)
	if f.row.credit > 0 && !f.keepsTag(k) { // credit lapses while the flow is idle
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
		s.advanceSiblings(c)
	}
}

// advanceTag sets the flow's tag to tag + amount/weight.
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

// beginRound registers the class for endRounds. It must be called before the class's Floor or Top changes.
func (s *scheduler) beginRound(c *class) {
	if c.BeginRound() {
		s.inRound = append(s.inRound, c)
	}
}

// endRounds ends this log entry's rounds. A fair queue that has become empty levels all its tenants, and
// tags that have grown too large are rebased.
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

// An arriving tenant joins the back of the fair queue. If it joined at the virtual time, a stream of
// arrivals would keep that from advancing and starve every tenant above it. DESIGN.md derives the bound on
// a tenant's wait.

// keepsTag reports whether the flow is queued in the class, or left it and has not missed its turn since.
// Otherwise it counts as arriving.
func (f *flow) keepsTag(k classKind) bool {
	return f.row != nil && (f.class(k).Current(f.row.tags[k]) || f.granting || f.queuedIn(k))
}

// queuedIn reports whether any source of the flow is in the class's fair queue.
func (f *flow) queuedIn(k classKind) bool {
	return f.row.sources[fromEntries].state == queuedAs(k) || f.hasQueuedWaiters(k)
}

// awaitsTurn reports whether the tenant keeps a tag in a class whose virtual time is still below its
// highest tag.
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

// A track is a separate set of fair queues within a lane. Each category that a bucket names has one, and
// all other work uses the lane's own, so work that lacks such a bucket blocks no other category. Tracks
// compete by their tags plus an offset, which rises while a track is idle or blocked so that it earns no
// credit.
type track struct {
	lane     *lane
	category string
	// index is its index in pool.tracks.
	index   int
	classes [classCount]class
	// held counts the held flows by reason, and open the other flows with demand by class.
	held [reasonCount]heldCount
	open [classCount]openCount
	// flows counts the registered flows.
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

// addTrack returns the category's track, creating it if needed.
func (l *lane) addTrack(category string) *track {
	tr := l.trackOf(category)
	if tr.category != category {
		tr = &track{}
		tr.init(l, category)
	}
	return tr
}

// configureTracks creates a track for each category that a bucket names. A track that is no longer named
// stays while it has flows.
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

// namedCategory returns the category if a bucket names it. Otherwise it returns "", which is charged the
// same.
func (p *pool) namedCategory(category string) string {
	if p.bucketCategories.Has(category) {
		return category
	}
	return ""
}

// oneItem returns the usage of a due entry without costs in the track.
func (tr *track) oneItem() *limit.Usage { return &limit.Usage{Cost: 1, Category: tr.category} }

// advanceSiblings advances the offsets of the lane's other tracks after a class was served.
func (s *scheduler) advanceSiblings(served *class) {
	l, k := served.lane, served.kind
	for _, tr := range l.tracks {
		if c := &tr.classes[k]; c != served {
			c.KeepUp(&served.Queue, l.clocks[k], s.polled)
		}
	}
}

// flowsIn yields the tenant's registered flows in a lane, at most one for each track.
func (t *tenant) flowsIn(l *lane) iter.Seq[*flow] {
	return func(yield func(*flow) bool) {
		for _, f := range t.flows {
			if f.lane == l && !yield(f) {
				return
			}
		}
	}
}

// addToTotal adds step to the tenant's total over all tracks of the lane, and returns the total. A track's
// next turn is never before the total, so a tenant gains nothing by using more tracks.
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
