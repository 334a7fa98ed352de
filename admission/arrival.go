package admission

// From level 2, a tenant that arrives joins the back of the fair order. At level 1 it
// joins at the floor, so a stream of arrivals keeps the floor from advancing and starves
// every tenant above it. DESIGN.md derives the bound on a tenant's wait.

// keepsTag reports whether the demand is queued in the class, or left it and has not
// missed its turn since. Otherwise it counts as arriving.
func (d *demand) keepsTag(k classKind) bool {
	return d.row != nil && (d.class(k).Current(d.row.tags[k]) || d.granting || d.queuedIn(k))
}

// queuedIn reports whether any source of the demand is in the order of the class.
func (d *demand) queuedIn(k classKind) bool {
	return d.row.seats[fromEntries].seat == seatOf(k) || d.inLine(k)
}

// awaitsTurn reports whether the tenant keeps a tag in a round that is still running.
func (t *tenant) awaitsTurn() bool {
	for _, d := range t.demands {
		for k := range classCount {
			if c := d.class(k); c.Floor() < c.Top() && d.keepsTag(k) {
				return true
			}
		}
	}
	return false
}
