package admission

// settleCost corrects an estimate in the COST buckets that charged it. With tenantOnly,
// POOL buckets get refunds but no extra charge.
func (s *State) settleCost(p *permitRow, actual int64, tenantOnly bool) {
	s.eachEstimated(p, func(d deficit) {
		d.settle(s.t)
		switch {
		case actual > p.cost && tenantOnly && d.spec.scope == ScopePool:
		case actual > p.cost:
			d.state.overspend(d.spec, actual-p.cost)
			p.demand.tenant.markCharged()
		case p.wanted > 0 || s.featureLevel < Level2: // a share's tokens have not refilled
			d.state.giveBack(p.cost - actual)
		default:
			d.refund(p.fence, p.cost-actual)
		}
	})
}

// eachEstimated calls fn for every bucket that charged the permit's cost.
func (s *State) eachEstimated(p *permitRow, fn func(deficit)) {
	s.eachCharged(p, func(spec *bucketSpec, b *bucketState, perPermit bool) {
		if !perPermit {
			fn(s.deficit(p.demand.tenant, spec, b))
		}
	})
}

// pushLayers records the charge of a permit that was just granted.
func (s *State) pushLayers(p *permitRow) {
	if s.featureLevel >= Level2 {
		s.eachEstimated(p, func(d deficit) { d.push(p.fence) })
	}
}

// mergeLayers removes the layers of a permit that has ended. It visits every bucket,
// since one may have forgotten that it charged the permit (see keptFlips).
func (s *State) mergeLayers(p *permitRow) {
	if s.layers.Len() == 0 {
		return
	}
	t := p.demand.tenant
	for i := range t.pool.buckets {
		b := &t.pool.buckets[i]
		s.deficit(t, b.bucketSpec, &b.bucketState).merge(p.fence)
	}
	for i, spec := range t.share.buckets {
		s.deficit(t, spec, &s.writeTenant(t).buckets[i]).merge(p.fence)
	}
}

// seedLayers gives layers to the permits granted at level 1, which kept no history. It
// replays them as if nothing else had been charged, which errs towards smaller refunds.
func (s *State) seedLayers() {
	var buckets []deficit
	replays := map[bucketID]deficit{}
	scan(s.permits, func(i permitItem) bool {
		p := i.row
		if p.wanted > 0 {
			return true
		}
		s.eachEstimated(p, func(d deficit) {
			replay, ok := replays[d.id]
			if !ok {
				replay = deficit{d.layers, d.id, d.spec, &bucketState{}}
				replays[d.id], buckets = replay, append(buckets, d)
			}
			replay.settle(p.granted)
			replay.state.take(min(s.unsettledCost(p), 2*MaxTokens-replay.state.used))
			replay.push(p.fence)
		})
		return true
	})
	for _, d := range buckets {
		replay := replays[d.id]
		replay.settle(s.t)
		d.state.layered = replay.state.layered
		d.settle(s.t)
	}
}

// unsettledCost returns the permit's cost; for a batch, that of its live parts.
func (s *State) unsettledCost(p *permitRow) (cost int64) {
	if !p.batch {
		return p.cost
	}
	key := p.token.key()
	ascend(s.parts, partItem{permitKey: key}, func(i partItem) bool {
		if i.row.permit != key {
			return false
		}
		cost += p.cost
		return true
	})
	return cost
}
