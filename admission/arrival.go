package admission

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
