package admission

// LaneOf returns the lane that work of a category counts in, or why it can't be
// told.
func (s *State) LaneOf(pool, tenant, category string) (lane string, err *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return "", poolNotFound(pool)
	}
	l, err := p.tenant(tenant).laneFor(category)
	if err != nil {
		return "", err
	}
	return l.name, nil
}

// HasPool says whether there is a pool of that name.
func (s *State) HasPool(pool string) bool { return s.pools.byName(pool) != nil }

// CategoryLane returns the lane that a pool maps a category to, or "".
func (s *State) CategoryLane(pool, category string) string {
	if p := s.pools.byName(pool); p != nil && p.categories[category] != nil {
		return p.categories[category].name
	}
	return ""
}

// PermitOwner returns whose permit a token names. The lane is empty once the permit has
// ended, and all three once it is forgotten.
func (s *State) PermitOwner(t Token) (pool, tenant, lane string) {
	p := s.permits.lookup(t).permit
	if p != nil {
		lane = p.flow.lane.name
	}
	pool, tenant = s.permits.ownerOf(p, t)
	return pool, tenant, lane
}
