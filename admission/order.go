package admission

import "cmp"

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

// unit is what one grant charges a tenant of weight 1. The remainder of the
// division by the weight is carried, so weights are exact for ever.
const unit = int64(1) << 20

// class is one instance of the fair order.
type class struct {
	lane *lane
	kind classKind
	// orders are by source: entries are demand only where a poll is present, and
	// waiters that need a slot only where one is free.
	orders [orderedSources]ordered[position]
	// floor never decreases, and no tag in an order is below it.
	floor int64
	// shift is how far the tags of entries have moved on with the floor, while
	// nobody polled for them: then they are no demand and do not hold it back, nor
	// do they save up. All move together, so what they are to each other stays.
	shift int64
	// top is the highest tag ever handed out.
	top int64
	// offset is added to tags when they are compared with those of other tracks.
	offset int64
	// step is the average amount of a grant, where the unit is not GRANT.
	step int64
	// stirred says that it is marked for rest.
	stirred bool
	// startFloor, startTop and startStep are as this log entry found them. They are
	// valid while stirred.
	startFloor, startTop, startStep int64
}

// position is a demand's place in the order: the lowest tag first, among equals
// the one that has waited longest since it entered.
type position struct {
	tag    int64
	seq    uint64
	demand *demand
	source source
}

// lowest returns the lowest tag that waits in the class, of entries only if
// polled says that somebody is there to take them.
func (c *class) lowest(polled bool) (tag int64, ok bool) {
	for src := range orderedSources {
		if src == fromEntries && !polled {
			continue
		}
		if first, any := c.first(src); any && (!ok || first.tag < tag) {
			tag, ok = first.tag, true
		}
	}
	return tag, ok
}

// first returns the first position of a source in the order.
func (c *class) first(src source) (position, bool) {
	first, ok := c.orders[src].Min()
	if ok && src == fromEntries {
		first.tag += c.shift
	}
	return first, ok
}

// front is first with the tag that compares across tracks.
func (c *class) front(src source) (position, bool) {
	first, ok := c.first(src)
	first.tag += c.offset
	return first, ok
}

// moveEntries moves the tags of entries on to the floor.
func (c *class) moveEntries() {
	first, any := c.first(fromEntries)
	if !any || first.tag >= c.floor {
		return
	}
	c.shift += c.floor - first.tag
	last, _ := c.orders[fromEntries].Max()
	c.top = max(c.top, last.tag+c.shift)
}

func positionLess(a, b position) bool {
	if a.tag != b.tag {
		return a.tag < b.tag
	}
	return a.seq < b.seq
}

func (p position) compare(o position) int {
	return cmp.Or(cmp.Compare(p.tag, o.tag), cmp.Compare(p.seq, o.seq))
}

func (d *demand) class(k classKind) *class { return &d.track.classes[k] }

// laneTag is tagIn for comparing across tracks.
func (d *demand) laneTag(k classKind) int64 { return d.tagIn(k) + d.class(k).offset }

// tagIn returns the demand's tag as of entering the order now.
func (d *demand) tagIn(k classKind) int64 {
	c := d.class(k)
	if d.lane.pool.featureLevel >= Level2 && !d.keepsTag(k) {
		return c.arrivalTag(d.tenant.share.weight)
	}
	if d.row == nil {
		return c.floor
	}
	tag := max(d.row.tags[k], c.floor)
	if own := d.row.seats[fromEntries]; own.seat == seatOf(k) && !d.inLine(k) {
		tag = max(tag, own.key+c.shift)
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
func (s *State) raiseTag(d *demand, k classKind) {
	if tag := d.tagIn(k); tag != d.row.tags[k] {
		s.writeDemand(d).tags[k] = tag
	}
}

// charge books one grant to the demand, which is in no order, and moves the
// floor on to the tag that was served, though never past somebody's who waits.
func (s *State) charge(d *demand, k classKind, amount int64) {
	c := d.class(k)
	tag := d.tagIn(k)
	if d.row.credit > 0 && !d.keepsTag(k) { // nobody saves up while it is away
		s.writeDemand(d).credit = 0
	}
	d.granting = false
	s.stir(c)
	floor := tag
	if lowest, ok := c.lowest(s.polled); ok {
		floor = min(floor, lowest)
	}
	c.floor = max(c.floor, floor)
	c.moveEntries()
	if d.lane.pool.fairness.Unit != UnitGrant {
		c.step = movingAverage(c.step, amount)
	}
	tracks := len(d.lane.tracks) > 1
	if tracks {
		d.lane.clocks[k] = max(d.lane.clocks[k], c.floor+c.offset)
	}
	s.advanceTag(d, k, tag, s.spendCredit(d, amount))
	if tracks {
		s.keepUp(c)
	}
}

// advanceTag sets the demand's tag to an amount over its weight beyond tag.
func (s *State) advanceTag(d *demand, k classKind, tag, amount int64) {
	c, row := d.class(k), s.writeDemand(d)
	if w := d.tenant.share.weight; row.weight != w {
		row.weight, row.rems = w, [classCount]int64{}
	}
	num := amount + row.rems[k]
	row.tags[k] = min(tag+num/row.weight, maxTag)
	row.rems[k] = num % row.weight
	if len(d.lane.tracks) > 1 {
		row.tags[k] = max(row.tags[k], s.addToTotal(d, k, row.tags[k]-tag)-c.offset)
	}
	c.top = max(c.top, row.tags[k])
}

// stir marks the class for rest. It must be called before floor or top change.
func (s *State) stir(c *class) {
	if !c.stirred {
		c.stirred, c.startFloor, c.startTop, c.startStep = true, c.floor, c.top, c.step
		s.stirred = append(s.stirred, c)
	}
}

// rest ends busy periods: where somebody was served or left and nobody waits any
// more, everybody is level again.
func (s *State) rest() {
	for _, c := range s.stirred {
		if _, waits := c.lowest(true); !waits {
			c.floor = c.top
		}
		c.stirred = false
		if max(c.top, c.lane.clocks[c.kind]) > rebaseAt {
			s.rebase(c.lane, c.kind, maxLead)
		}
	}
	clear(s.stirred)
	s.stirred = s.stirred[:0]
}
