package admission

import "github.com/admitd/admit/admission/internal/fairqueue"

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
