package admission

import "time"

// DescriptorLimitCapacity is the capacity, and the refill per period, of the built-in KEY
// buckets for limits that arrive with a request. A limit of n charges 1/n of it per hit.
const DescriptorLimitCapacity = MaxTokens / 2

// descriptorLimitPeriods are the units of Envoy's protocol.
var descriptorLimitPeriods = [...]time.Duration{
	time.Second, time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 365 * 24 * time.Hour,
}

// DescriptorLimitBucket names the built-in KEY bucket for a unit of Envoy's protocol. Pools
// with EnvoyOptions.DescriptorLimits have them. No policy can use such a name.
func DescriptorLimitBucket(unit time.Duration) string { return "limit/" + short(unit) }

func (s *State) configureDescriptorLimits(p *pool, old []*keyBucket) {
	for _, period := range descriptorLimitPeriods {
		name := DescriptorLimitBucket(period)
		p.keyed = append(p.keyed, s.configureKeyBucket(p, &bucketSpec{
			name: name, key: name, scope: ScopeKey, capacity: DescriptorLimitCapacity, refill: DescriptorLimitCapacity, period: period,
		}, old))
	}
}

func (op *Take) requiredLevel() (FeatureLevel, string) {
	for i := range op.Parts {
		if op.Parts[i].Key != "" || op.Parts[i].Overdraw {
			return Level2, "scope KEY"
		}
	}
	return Level1, ""
}

// rowName is the name of the part's row in a KEY bucket: its tenant is empty.
func (p *TakePart) rowName() string { return keySeparator + p.Key }

// roomFor reports whether the part may add a row, after that many others.
func (b *keyBucket) roomFor(part *TakePart, others int64) bool {
	return part.WhenFull == FullGrow || int64(b.rows.Len())+others < b.pool.limits.Keys
}

// examineKeys tests the part's KEY buckets.
func (k *taking) examineKeys(x *examination, part *TakePart) {
	for _, b := range k.pool.keyed {
		if !part.takes(b.bucketSpec) {
			continue
		}
		state, exists := b.settledKey(part.rowName(), k.at)
		x.bucket(b.bucketSpec, state, 0, 0, KeyRate, ReasonNone)
		if !exists && part.WhenFull == FullDeny && k.before(nil, part, b.bucketSpec) == 0 && !b.roomFor(part, k.newKeys[b]) {
			x.add(Cardinality, Limit{Name: "limits.keys", Scope: ScopePool, Capacity: k.pool.limits.Keys, Used: int64(b.rows.Len()), Asked: 1}, never)
		}
	}
}

// noteNewKey counts the row that the part would add, unless an earlier part adds it.
func (k *taking) noteNewKey(b *keyBucket, part *TakePart) {
	if _, exists := b.rows.Get(keyNamed(part.rowName())); exists || k.before(nil, part, b.bucketSpec) > 0 {
		return
	}
	if k.newKeys == nil {
		k.newKeys = map[*keyBucket]int64{}
	}
	k.newKeys[b]++
}

// chargeKeys charges the part's KEY buckets, except those that have no room for it.
func (k *taking) chargeKeys(part *TakePart) {
	for _, b := range k.pool.keyed {
		if !part.takes(b.bucketSpec) {
			continue
		}
		name := part.rowName()
		if !b.roomFor(part, 0) {
			if _, exists := b.rows.Get(keyNamed(name)); !exists {
				continue
			}
		}
		k.writeKey(b, name, func(d deficit) { d.state.overspend(d.spec, d.spec.charge(part.Tokens)) })
	}
}

func (s *State) giveBackKeys(p *pool, part *TakePart) {
	for _, b := range p.keyed {
		if part.takes(b.bucketSpec) {
			s.writeKey(b, part.rowName(), func(d deficit) { d.state.giveBack(d.spec.charge(-part.Tokens)) })
		}
	}
}

// levelFor returns how the part's value stands.
func (b *keyBucket) levelFor(part *TakePart, at Instant) TakeLevel {
	state, exists := b.settledKey(part.rowName(), at)
	level := state.level(b.bucketSpec, 0, at)
	level.NoRoom = !exists && !b.roomFor(part, 0)
	return level
}
