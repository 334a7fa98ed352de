package admission

// From level 2, a tenant that arrives joins the back of the fair order. At level 1 it
// joins at the floor, so a stream of arrivals keeps the floor from advancing and starves
// every tenant above it. DESIGN.md derives the bound on a tenant's wait.

// arrivalTag returns the tag of an arriving tenant: behind every tag handed out, but at
// most one of its own turns above the floor, which preserves the pairwise bound.
func (c *class) arrivalTag(weight int64) int64 {
	floor, top := c.atEntryStart()
	turn := firstOf(c.step, unit)
	if c.stirred {
		turn = firstOf(c.startStep, unit)
	}
	step := (turn + weight - 1) / weight // rounded up, as a carried remainder can be
	return max(c.floor, min(top, floor+step))
}

// atEntryStart returns floor and top before the grants of the current log entry. Its
// requests arrive together, so a grant to one must not push the others back.
func (c *class) atEntryStart() (floor, top int64) {
	if c.stirred {
		return c.startFloor, c.startTop
	}
	return c.floor, c.top
}

// keepsTag reports whether the demand is queued in the class, or left it and has not
// missed its turn since. Otherwise it counts as arriving.
func (d *demand) keepsTag(k classKind) bool {
	if d.row == nil {
		return false
	}
	floor, _ := d.class(k).atEntryStart()
	tag := d.row.tags[k] // 0 in a new row
	return tag > 0 && tag >= floor || d.granting || d.queuedIn(k)
}

// queuedIn reports whether any source of the demand is in the order of the class.
func (d *demand) queuedIn(k classKind) bool {
	return d.row.seats[fromEntries].seat == seatOf(k) || d.inLine(k)
}

// awaitsTurn reports whether the tenant keeps a tag in a round that is still running.
func (t *tenant) awaitsTurn() bool {
	for _, d := range t.demands {
		for k := range classCount {
			if c := d.class(k); c.floor < c.top && d.keepsTag(k) {
				return true
			}
		}
	}
	return false
}
