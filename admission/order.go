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
	fairqueue.Queue[*demand]
	lane *lane
	kind classKind
}

// position is the place of one source of a flow in a fair queue.
type position = fairqueue.Position[*demand]

func (d *demand) class(k classKind) *class { return &d.track.classes[k] }

// laneTag is tagIn for comparing across tracks.
func (d *demand) laneTag(k classKind) int64 { return d.class(k).Shared(d.tagIn(k)) }

// tagIn returns the demand's tag as of entering the order now.
func (d *demand) tagIn(k classKind) int64 {
	c := d.class(k)
	if d.lane.pool.featureLevel.has(arriveAtBack) && !d.keepsTag(k) {
		return c.ArrivalTag(d.tenant.share.weight)
	}
	if d.row == nil {
		return c.Floor()
	}
	tag := max(d.row.tags[k], c.Floor())
	if own := d.row.seats[fromEntries]; own.seat == seatOf(k) && !d.inLine(k) {
		tag = max(tag, c.Tag(fromEntries, own.key))
	}
	return tag
}

// inLine says whether the demand waits in the class by more than its entries: what
// these are moved on by is not its own then.
func (d *demand) inLine(k classKind) bool {
	return d.row.seats[fromWaiters].seat == seatOf(k) || d.row.seats[fromRateWaiters].seat == seatOf(k)
}

// raiseTag brings the demand's tag up to the floor: nobody saves up while it
// wants nothing.
func (s *scheduler) raiseTag(d *demand, k classKind) {
	if tag := d.tagIn(k); tag != d.row.tags[k] {
		s.writeDemand(d).tags[k] = tag
	}
}

// charge books one grant to the demand, which is in no order, and moves the
// floor on to the tag that was served, though never past somebody's who waits.
func (s *scheduler) charge(d *demand, k classKind, amount int64) {
	c := d.class(k)
	tag := d.tagIn(k)
	if d.row.credit > 0 && !d.keepsTag(k) { // nobody saves up while it is away
		s.writeDemand(d).credit = 0
	}
	d.granting = false
	s.stir(c)
	c.Serve(tag, s.polled)
	if d.lane.pool.fairness.Unit != UnitGrant {
		c.Sample(amount)
	}
	tracks := len(d.lane.tracks) > 1
	if tracks {
		d.lane.clocks[k] = max(d.lane.clocks[k], c.Shared(c.Floor()))
	}
	s.advanceTag(d, k, tag, s.spendCredit(d, amount))
	if tracks {
		s.keepUp(c)
	}
}

// advanceTag sets the demand's tag to an amount over its weight beyond tag.
func (s *scheduler) advanceTag(d *demand, k classKind, tag, amount int64) {
	c, row := d.class(k), s.writeDemand(d)
	if w := d.tenant.share.weight; row.weight != w {
		row.weight, row.rems = w, [classCount]int64{}
	}
	row.tags[k], row.rems[k] = c.Advance(tag, row.rems[k], amount, row.weight)
	if len(d.lane.tracks) > 1 {
		row.tags[k] = max(row.tags[k], c.Local(s.addToTotal(d, k, row.tags[k]-tag)))
		c.RaiseTop(row.tags[k])
	}
}

// stir marks the class for rest. It must be called before floor or top change.
func (s *scheduler) stir(c *class) {
	if c.BeginRound() {
		s.stirred = append(s.stirred, c)
	}
}

// rest ends busy periods: where somebody was served or left and nobody waits any
// more, everybody is level again.
func (s *scheduler) rest() {
	for _, c := range s.stirred {
		c.EndRound()
		if max(c.Top(), c.lane.clocks[c.kind]) > rebaseAt {
			s.rebase(c.lane, c.kind, maxLead)
		}
	}
	clear(s.stirred)
	s.stirred = s.stirred[:0]
}
