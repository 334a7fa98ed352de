package admission

import "github.com/admitd/admit/admission/internal/fairqueue"

// This file maintains the flows' tags for start-time fair queueing (Goyal, Vin, Cheng 1996), with one instance for
// each track and class. With UnitGrant, a grant advances the tenant's tag by one unit divided by its weight, and
// the lowest tag goes next. Over any interval in which two tenants of weights w and w' are queued for the same
// capacity, their grants by weight differ by at most 1/w + 1/w'. Each queue has a "virtual time" (Floor), which
// follows the tags that are served. No queued tag is below it.

// classKind distinguishes tenants below their preferred_active from those that borrow.
type classKind uint8

const (
	entitled classKind = iota
	borrowing
	classCount
)

// turn returns the index of a track's class in the order in which a dispatch serves them. The tracks of a lane share their
// turns, unless only some of them are owed a min_share.
func (tr *track) turn(k classKind) int { return turnAt(tr.placeInOrder(), k) }

// turnAt returns the turn of a class at an index of pool.order.
func turnAt(place int, k classKind) int { return place*int(classCount) + int(k) }

// strictTurn is turn as if no lane had a min_share. Unlike turn, it changes only with the policy, so it may be stored.
func (l *lane) strictTurn(k classKind) int { return l.rank*int(classCount) + int(k) }

// class is the fair queue of one class of tenants in a track.
type class struct {
	fairqueue.Queue[*flow]
	lane  *lane
	kind  classKind
	aside asideLines
	// Only State.Starved reads the rest. grantedAt is the time of the last grant. turns counts the grants that brought the turn
	// of an unserved flow nearer, and movedAt is the time of the last; see track.takesTurnsWith.
	unserved           unservedList
	turns              int64
	grantedAt, movedAt Instant
}

// position locates one source of a flow in a fair queue.
type position = fairqueue.Position[*flow]

func (f *flow) class(k classKind) *class { return &f.track.classes[k] }

// laneTag returns tagIn converted to the lane's shared scale, so that tags of different tracks can be compared.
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
	if own := f.row.sources[fromJobs]; own.state == queuedAs(k) && !f.hasQueuedWaiters(k) {
		tag = max(tag, c.Tag(f.storedAs(fromJobs), own.key))
	}
	return tag
}

// hasQueuedWaiters reports whether the flow has waiters queued in the class. The tag of jobs that no worker polls
// for rises with the virtual time, but a flow with queued waiters does not take on that higher tag.
func (f *flow) hasQueuedWaiters(k classKind) bool {
	return f.row.sources[fromWaiters].state == queuedAs(k) || f.row.sources[fromRateWaiters].state == queuedAs(k)
}

// raiseTag sets the flow's tag to tagIn, which is at least the queue's virtual time, so that a flow cannot save up
// turns while it is idle.
func (s *scheduler) raiseTag(f *flow, k classKind) {
	if tag := f.tagIn(k); tag != f.row.tags[k] {
		s.writeFlow(f).tags[k] = tag
	}
}

// charge advances the flow's tag for one grant, and raises the virtual time to the served tag, but never
// past a flow that could be served. The flow must be out of the fair queue. A grant that is outOfTurn does not move the
// lane's other tracks.
func (s *scheduler) charge(f *flow, k classKind, amount int64, outOfTurn bool) {
	c := f.class(k)
	tag := f.tagIn(k)
	if f.row.credit > 0 && !f.keepsTag(k) { // credit lapses while the flow is idle
		s.writeFlow(f).credit = 0
	}
	f.granting = false
	s.beginRound(c)
	c.Serve(tag, s.polledIn(f.track))
	s.limitSavedTurns(f.track, c, tag)
	c.sample(f.typical(amount))
	tracks := len(f.lane.tracks) > 1 && !outOfTurn
	if tracks {
		f.lane.clocks[k] = max(f.lane.clocks[k], s.sharedTime(c))
	}
	least := min(amount, f.leastAmount())
	s.advanceTag(f, k, tag, least+s.spendCredit(f, amount-least))
	if tracks {
		s.advanceSiblings(c)
		s.keepOrder(f, k)
	}
}

// advanceTag sets the flow's tag to tag + amount/weight. In a lane with several tracks, it then raises the tag to
// the tenant's total; see addToTotal.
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

// beginRound registers the class for endRounds. It must be called before a grant or a correction changes the
// class's Floor or Top.
func (s *scheduler) beginRound(c *class) {
	if c.BeginRound() {
		s.inRound = append(s.inRound, c)
	}
}

// endRounds runs at the end of a log entry (one "round" of grants) for each fair queue in scheduler.inRound. If a
// queue has become empty and no work has stepped aside from it, its virtual time rises to the highest tag, so all
// its tenants start equal again. Tags that have grown too large are rebased.
func (s *scheduler) endRounds() {
	for _, c := range s.inRound {
		c.EndRound(len(c.aside) > 0)
		if max(c.Top(), c.lane.clocks[c.kind]) > rebaseAt {
			s.rebase(c.lane, c.kind, maxLead)
		}
	}
	clear(s.inRound)
	s.inRound = s.inRound[:0]
}

// An arriving tenant joins the back of the fair queue. If it joined at the virtual time, a stream of arrivals
// would stop the virtual time from advancing and starve every tenant with a higher tag. DESIGN.md derives the
// bound on a tenant's wait.

// keepsTag reports whether the flow is queued in the class, or left it and has not missed its turn since.
// Otherwise it counts as arriving.
func (f *flow) keepsTag(k classKind) bool {
	return f.row != nil && (f.class(k).Current(f.row.tags[k]) || f.granting || f.queuedIn(k))
}

// queuedIn reports whether any source of the flow is in the class's fair queue.
func (f *flow) queuedIn(k classKind) bool {
	return f.row.sources[fromJobs].state == queuedAs(k) || f.hasQueuedWaiters(k)
}

// awaitsTurn reports whether the tenant still has a place in a fair queue (see keepsTag) whose tenants are not all
// level, that is, whose virtual time is below the queue's highest tag.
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
