package admission

import "slices"

// A Take is decided after all else of its entry: what waits in line has gone before,
// and who still waits for tokens of the pool holds up who comes after him. It takes no
// turn, and so moves nobody's tag.

// taking is a Take that is being decided at a moment.
type taking struct {
	*State
	op     *Take
	pool   *pool
	at     Instant
	result *TakeResult
	// holder reserves the pool's tokens, if reserved.
	holder   position
	reserved bool
	// tenants are those of its parts, made up where the pool does not know them.
	tenants []*tenant
	// asked is what the parts so far take of each bucket, newcomers the tenants that
	// become known by it.
	asked     map[askedBucket]int64
	newcomers []*tenant
	// newKeys counts the rows that the parts so far add to each KEY bucket.
	newKeys map[*keyBucket]int64
}

// askedBucket is a bucket by its name, of the pool where tenant is nil.
type askedBucket struct {
	tenant *tenant
	bucket string
	// key is set for a KEY bucket.
	key string
}

// maxAsked bounds the sum that is asked of a bucket: none holds so much.
const maxAsked = 2 * MaxTokens

// weigh decides a Take, changing nothing. Parts that only watch come last: they stand
// in no other's way.
func (s *State) weigh(op *Take, at Instant) *taking {
	k := &taking{State: s, op: op, pool: s.pools.byName(op.Pool), at: at, result: &TakeResult{}}
	if k.pool == nil || k.pool.draining {
		k.result.Err = poolNotFound(op.Pool)
		return k
	}
	k.result.Held = make([]*Shed, len(op.Parts))
	k.asked = make(map[askedBucket]int64, len(op.Parts))
	k.holder, k.reserved = s.reservation(k.pool, at)
	for _, watches := range []bool{false, true} {
		for i := range op.Parts {
			if part := &op.Parts[i]; part.Tokens >= 0 && k.watches(part) == watches {
				k.result.Held[i] = k.examine(part)
				k.result.Refused = k.result.Refused || k.result.Held[i] != nil && !watches
			}
		}
	}
	return k
}

// watches says whether the part only says what would be.
func (k *taking) watches(part *TakePart) bool { return part.Shadow || k.pool.shadow }

// examine returns why the part is held, beside what those before it take, or nil.
func (k *taking) examine(part *TakePart) *Shed {
	t := k.tenant(part.Tenant)
	l, known := t.laneOf(part)
	x := k.newExamination(t.demandOn(l.trackOf(part.Category)), need{
		usage: usage{cost: max(part.Tokens, 1), category: part.Category}, noWait: true, slotless: true, single: true, seq: notInLine,
	}, k.at)
	x.taking, x.part = k, part
	if k.reserved && x.demand.goesAfter(x.need, k.holder) && !x.demand.exempt(true, k.holder, k.at) {
		x.holder = &k.holder
	}
	if !known {
		x.add(Blocked, Limit{Name: "tenants.unknown", Scope: ScopeTenant, Asked: 1}, never)
	}
	x.run()
	k.examineKeys(x, part)
	if part.Tokens > 0 && t.charged(part) {
		k.enter(x, t, l)
	}
	if x.reason == ReasonNone || !k.watches(part) || part.Overdraw {
		k.note(part, t)
	}
	if x.reason == ReasonNone {
		return nil
	}
	return x.shed()
}

// enter tests whether the pool lets in a tenant whose own buckets are to be charged.
func (k *taking) enter(x *examination, t *tenant, l *lane) {
	others, fresh := int64(0), int64(0)
	for _, other := range k.newcomers {
		if other != t {
			others++
			if !other.known() { // one that is spare needs a place, but is not new
				fresh++
			}
		}
	}
	for _, door := range t.closedBeside(others, fresh, l, k.at) {
		x.add(Cardinality, door.limit, door.opensAt)
	}
	x.readyAt = t.returnsAt(l, x.readyAt)
}

// note counts what the part takes, for those that come after it.
func (k *taking) note(part *TakePart, t *tenant) {
	if part.Tokens == 0 {
		return
	}
	add := func(spec *bucketSpec) {
		if part.takes(spec) {
			k.asked[askedOf(t, part, spec)] = min(k.before(t, part, spec)+spec.charge(part.Tokens), maxAsked)
		}
	}
	for i := range k.pool.buckets {
		add(k.pool.buckets[i].bucketSpec)
	}
	for _, spec := range t.share.buckets {
		add(spec)
	}
	for _, b := range k.pool.keyed {
		if part.takes(b.bucketSpec) {
			k.noteNewKey(b, part)
			add(b.bucketSpec)
		}
	}
	if t.charged(part) && !t.resident() && t.strange() && !slices.Contains(k.newcomers, t) {
		k.newcomers = append(k.newcomers, t)
	}
}

// before returns what the parts so far take of a bucket, t's own if it has that scope.
func (k *taking) before(t *tenant, part *TakePart, spec *bucketSpec) int64 {
	return k.asked[askedOf(t, part, spec)]
}

func askedOf(t *tenant, part *TakePart, spec *bucketSpec) askedBucket {
	switch spec.scope {
	case ScopeTenant:
		return askedBucket{tenant: t, bucket: spec.name}
	case ScopeKey:
		return askedBucket{bucket: spec.name, key: part.Key}
	}
	return askedBucket{bucket: spec.name}
}

// tenant returns the tenant of that id, the same each time.
func (k *taking) tenant(id string) *tenant {
	for _, t := range k.tenants {
		if t.id == id {
			return t
		}
	}
	t := k.pool.tenant(id)
	k.tenants = append(k.tenants, t)
	return t
}

// laneOf returns the lane of a part, and whether the pool takes requests of its tenant.
// A category that the pool does not map any more means the tenant's own lane.
func (t *tenant) laneOf(part *TakePart) (l *lane, known bool) {
	known = part.Tenant == "" || t.refused() == nil
	if l := t.pool.categories[part.Category]; l != nil {
		return l, known
	}
	return t.share.lane, known
}

// takes says whether the part takes of the bucket.
func (p *TakePart) takes(spec *bucketSpec) bool {
	selected := spec.scope == ScopePool || spec.scope == ScopeTenant && p.Tenant != "" || spec.scope == ScopeKey && p.Key != ""
	return selected && slices.Contains(p.Buckets, spec.name) && spec.applies(&usage{category: p.Category})
}

// charged says whether the part takes of the tenant's own buckets.
func (t *tenant) charged(part *TakePart) bool {
	return slices.ContainsFunc(t.share.buckets, func(spec *bucketSpec) bool { return part.takes(spec) })
}

// take decides a Take and charges it.
func (s *State) take(op *Take) *TakeResult {
	k := s.weigh(op, s.t)
	if k.result.Err != nil {
		return k.result
	}
	for i := range op.Parts {
		if k.charges(i) {
			k.chargeKeys(&op.Parts[i])
		}
	}
	if k.result.Refused {
		return k.result
	}
	for i := range op.Parts {
		if part := &op.Parts[i]; part.Tokens > 0 && k.result.Held[i] == nil {
			k.charge(part)
		}
	}
	for i := range op.Parts {
		if part := &op.Parts[i]; k.pool.protected != 0 && part.Tokens > 0 && k.result.Held[i] == nil {
			k.noteProtected(part)
		}
	}
	if len(s.endExhausted(k.pool)) > 0 {
		s.settleSeats()
	}
	return k.result
}

// charges reports whether a part is charged to any bucket.
func (k *taking) charges(i int) bool {
	part := &k.op.Parts[i]
	return part.Tokens > 0 && (part.Overdraw || k.result.Held[i] == nil && !k.result.Refused)
}

func (k *taking) charge(part *TakePart) {
	t := k.tenant(part.Tenant)
	if t.charged(part) {
		k.register(t)
	}
	k.eachBucket(t, part, func(spec *bucketSpec, b *bucketState) { b.take(spec.charge(part.Tokens)) })
	t.markCharged()
	if t.charged(part) {
		k.noteIdle(t)
		k.reseatTenant(t)
	}
}

// noteProtected moves the marks of a part's tenant. One for which the pool has no room stays
// unknown, and so counts as quiet.
func (k *taking) noteProtected(part *TakePart) {
	t := k.tenant(part.Tenant)
	l, _ := t.laneOf(part)
	if part.Tenant == "" || !t.mayRegister(l, k.at) {
		return
	}
	for i := range k.pool.buckets {
		if b := &k.pool.buckets[i]; part.takes(b.bucketSpec) {
			k.noteUse(t.demand(l), b, b.charge(part.Tokens), true)
		}
	}
	if t.known() {
		k.noteIdle(t)
	}
}

// eachBucket calls fn for every settled bucket that the part names; those of a tenant
// that is not known are full, and are passed over.
func (s *State) eachBucket(t *tenant, part *TakePart, fn func(*bucketSpec, *bucketState)) {
	for i := range t.pool.buckets {
		if b := &t.pool.buckets[i]; part.takes(b.bucketSpec) {
			s.deficit(t, b.bucketSpec, &b.bucketState).settle(s.t)
			fn(b.bucketSpec, &b.bucketState)
		}
	}
	if !t.known() || !t.charged(part) {
		return
	}
	row := s.writeTenant(t)
	for i, spec := range t.share.buckets {
		if part.takes(spec) {
			s.deficit(t, spec, &row.buckets[i]).settle(s.t)
			fn(spec, &row.buckets[i])
		}
	}
}

// giveBack returns the tokens of those parts of a Take that give some back, whatever
// becomes of the others: they say what has come to an end.
func (s *State) giveBack(op *Take) {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return
	}
	for i := range op.Parts {
		part := &op.Parts[i]
		if part.Tokens >= 0 {
			continue
		}
		s.giveBackKeys(p, part)
		t := p.tenant(part.Tenant)
		s.eachBucket(t, part, func(spec *bucketSpec, b *bucketState) { b.giveBack(spec.charge(-part.Tokens)) })
		if t.known() && t.charged(part) {
			s.unsettleTenant(t)
			s.noteIdle(t)
		}
	}
}

// DecideTake returns what a Take would come to at an instant, changing nothing, and
// whether that stands: then nothing would change, and nothing needs to be logged for it.
// What it gives back is not reckoned in.
func (s *State) DecideTake(at Instant, op *Take) (r *TakeResult, stands bool) {
	at = max(at, s.t)
	k := s.weigh(op, at)
	switch {
	case k.result.Err != nil:
		return k.result, true
	case k.pool.yieldStale(at, s.w.Add(at.Sub(s.t))):
		return k.result, false // only an entry can tell
	}
	changes := false
	for i := range op.Parts {
		held := k.result.Held[i]
		if held != nil && held.Reason == Cardinality && (k.pool.idleBy(at) || op.Parts[i].Key != "" && k.pool.keysDue(at)) {
			return k.result, false // an entry would find room first
		}
		changes = changes || op.Parts[i].Tokens < 0 || k.charges(i)
	}
	return k.result, !changes
}
