package admission

// observe lowers the buckets that a permit charged to the levels that the provider reported.
// It reports whether one of them was ignored.
func (s *State) observe(p *permitRow, op *Release) (ignored bool) {
	t := p.demand.tenant
	for name, level := range op.Observed.All() {
		found := false
		lower := func(d deficit) {
			if d.spec.name != name || d.spec.scope == ScopePool && s.tenantOnly(op) {
				return
			}
			found = true
			d.settle(s.t)
			// Tokens that sidecars hold are still to be spent, on top of what the provider has seen.
			if used := d.spec.capacity - level + d.state.lent; used > d.state.used {
				d.state.used, d.state.rem = min(used, max(d.spec.capacity, d.state.used)), 0
				t.markCharged()
			}
		}
		s.eachCharged(p, func(spec *bucketSpec, b *bucketState, _ bool) { lower(s.deficit(t, spec, b)) })
		s.eachChargedKey(p, func(b *keyBucket, key string, _ bool) { s.writeKey(b, key, lower) })
		ignored = ignored || !found
	}
	return ignored
}
