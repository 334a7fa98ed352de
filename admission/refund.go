package admission

import "slices"

// settleCost corrects the estimates in the COST buckets that charged them, and reports
// whether the release named a meter that none of them has. If it is tenant-only, POOL buckets
// get refunds but no extra charge.
func (s *State) settleCost(p *permitRow, op *Release) (ignored bool) {
	t := p.demand.tenant
	if op.ActualCost != Absent {
		s.billCost(p, op.ActualCost)
	}
	var settled []string
	s.eachEstimated(p, func(d deficit) {
		estimate := d.spec.estimate(&p.usage)
		actual, named := op.ActualCosts.Get(d.spec.meter)
		if named {
			settled = append(settled, d.spec.meter)
		} else if _, metered := p.costs.Get(d.spec.meter); metered || op.ActualCost == Absent {
			return
		} else {
			actual = op.ActualCost
		}
		d.settle(s.t)
		if t.pool.protected != 0 && d.spec.scope == ScopePool {
			s.noteUse(p.demand, t.pool.bucket(d.spec.name), actual-estimate, false)
		}
		switch {
		case actual > estimate && d.spec.scope == ScopePool && s.tenantOnly(op):
		case actual > estimate:
			d.state.overspend(d.spec, actual-estimate)
			t.markCharged()
		case p.wanted > 0 || s.featureLevel < Level2: // a share's tokens have not refilled
			d.state.giveBack(estimate - actual)
		default:
			d.refund(p.fence, estimate-actual)
		}
	})
	if p.keys != "" {
		s.unparkRefunded(p)
	}
	for meter := range op.ActualCosts.All() {
		ignored = ignored || !slices.Contains(settled, meter)
	}
	return ignored
}

// eachEstimated calls fn for every bucket that charged the permit's cost.
func (s *State) eachEstimated(p *permitRow, fn func(deficit)) {
	s.eachCharged(p, func(spec *bucketSpec, b *bucketState, perPermit bool) {
		if !perPermit {
			fn(s.deficit(p.demand.tenant, spec, b))
		}
	})
	if p.keys != "" {
		s.eachChargedKey(p, func(b *keyBucket, name string, perPermit bool) {
			if !perPermit {
				s.writeKey(b, name, fn)
			}
		})
	}
}

// eachChargedKey is eachCharged for the KEY buckets.
func (s *State) eachChargedKey(p *permitRow, fn func(b *keyBucket, name string, perPermit bool)) {
	t := p.demand.tenant
	for _, b := range t.pool.keyed {
		name, has := b.nameOf(t, &p.usage)
		if perPermit, charged := p.chargedBy(b.bucketSpec); has && charged {
			fn(b, name, perPermit)
		}
	}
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
	for _, b := range t.pool.keyed {
		if value, ok := p.keys.Get(b.key); ok {
			s.keyDeficit(b, t.id+keySeparator+value, &bucketState{}, func(d deficit) { d.merge(p.fence) })
		}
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
