package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// A Take charges named buckets atomically, without a permit or a wait. It is decided last in its log entry, so
// waiters are served first, and it must leave what is set aside for the work ahead of it. A Take does not change
// its tenant's place in the fair queue.

// takeCheck is the working state for deciding one Take.
type takeCheck struct {
	s      *State
	op     *Take
	pool   *pool
	at     Instant
	result *TakeResult
	// tenants caches the tenants of the Take's parts. An unknown tenant gets a temporary, unregistered value.
	tenants []*tenant
	// asked is what the parts so far take from each bucket, and newTenants the tenants that they would
	// register.
	asked      map[askedBucket]int64
	newTenants []*tenant
	// newKeys counts the rows that the parts so far add to each KEY bucket.
	newKeys map[string]int64
}

// askedBucket is a key of takeCheck.asked. tenant is set only for a TENANT bucket.
type askedBucket struct {
	tenant *tenant
	bucket string
	// key is set for a KEY bucket.
	key string
}

// maxAsked caps the sum asked of a bucket, to avoid overflow. It exceeds every capacity.
const maxAsked = 2 * MaxTokens

// checkTake decides a Take without changing the state. Shadow parts are checked last, so that they cannot
// block an enforced part.
func (s *State) checkTake(op *Take, at Instant) *takeCheck {
	k := &takeCheck{s: s, op: op, pool: s.pools.byName(op.Pool), at: at, result: &TakeResult{}}
	if k.pool == nil || k.pool.draining {
		k.result.Err = s.moves.notServed(op.Pool)
		return k
	}
	k.result.Held = make([]*Shed, len(op.Parts))
	k.asked = make(map[askedBucket]int64, len(op.Parts))
	for _, shadow := range []bool{false, true} {
		for i := range op.Parts {
			if part := &op.Parts[i]; part.Tokens >= 0 && k.shadowed(part) == shadow {
				k.result.Held[i] = k.checkPart(part)
				k.result.Refused = k.result.Refused || (k.result.Held[i] != nil && !shadow)
			}
		}
	}
	return k
}

// shadowed reports whether the part is in shadow mode.
func (k *takeCheck) shadowed(part *TakePart) bool { return part.Shadow || k.pool.shadow }

// checkPart returns why the part is refused, given what earlier parts take, or nil.
func (k *takeCheck) checkPart(part *TakePart) *Shed {
	t := k.tenant(part.Tenant)
	l, known := t.laneOf(part)
	c := k.s.newLimitCheck(t.flowOn(l.categoryTrack(part.Category)), need{
		Usage: limit.Usage{Cost: max(part.Tokens, 1), Category: part.Category, Slotless: true}, noWait: true, single: true,
		turnless: true, seq: notWaiting,
	}, k.at)
	c.take, c.part = k, part
	if !known {
		c.add(Blocked, Limit{Name: "tenants.unknown", Scope: ScopeTenant, Asked: 1}, logtime.Never)
	}
	c.evaluate()
	if part.Tokens > 0 && t.charged(part, k.at) {
		k.checkNewTenant(c, t, l)
	}
	if c.reason == ReasonNone || !k.shadowed(part) || part.Overdraw {
		k.note(part, t)
	}
	if c.reason == ReasonNone {
		return nil
	}
	return c.shed()
}

// checkNewTenant checks that the pool has room for a tenant whose TENANT buckets are to be charged.
func (k *takeCheck) checkNewTenant(c *limitCheck, t *tenant, l *lane) {
	others, fresh := int64(0), int64(0)
	for _, other := range k.newTenants {
		if other != t {
			others++
			if !other.registered() { // an evictable tenant needs room, but is not new
				fresh++
			}
		}
	}
	for _, full := range t.fullLimitsWith(others, fresh, l, k.at) {
		c.add(Cardinality, full.limit, full.opensAt)
	}
	c.readyAt = t.returnsAt(l, c.readyAt)
}

// note records what the part takes, for the checks of later parts.
func (k *takeCheck) note(part *TakePart, t *tenant) {
	if part.Tokens == 0 {
		return
	}
	charged := false
	for b := range t.buckets(k.at).Named(part.scopes(), part.usage(), part.Buckets, part.Key) {
		id := askedOf(t, part, &b)
		if _, isNew := b.NewKey(); isNew && k.asked[id] == 0 {
			if k.newKeys == nil {
				k.newKeys = map[string]int64{}
			}
			k.newKeys[b.Name()]++
		}
		k.asked[id] = min(k.asked[id]+b.Charge(), maxAsked)
		charged = charged || b.Scope() == ScopeTenant
	}
	if charged && !t.resident() && t.unconfigured() && !slices.Contains(k.newTenants, t) {
		k.newTenants = append(k.newTenants, t)
	}
}

// before returns what the parts so far take from a bucket.
func (k *takeCheck) before(t *tenant, part *TakePart, b *limit.Bucket) int64 {
	return k.asked[askedOf(t, part, b)]
}

func askedOf(t *tenant, part *TakePart, b *limit.Bucket) askedBucket {
	switch b.Scope() {
	case ScopeTenant:
		return askedBucket{tenant: t, bucket: b.Name()}
	case ScopeKey:
		return askedBucket{bucket: b.Name(), key: part.Key}
	}
	return askedBucket{bucket: b.Name()}
}

// tenant returns the tenant with that ID. All parts get the same value, even if it is unregistered.
func (k *takeCheck) tenant(id string) *tenant {
	for _, t := range k.tenants {
		if t.id == id {
			return t
		}
	}
	t := k.pool.tenant(id)
	k.tenants = append(k.tenants, t)
	return t
}

// laneOf returns a part's lane, and whether the pool accepts its tenant. A category that the pool no longer
// maps falls back to the tenant's lane.
func (t *tenant) laneOf(part *TakePart) (l *lane, known bool) {
	known = part.Tenant == "" || t.refused() == nil
	if l := t.pool.categories[part.Category]; l != nil {
		return l, known
	}
	return t.config.lane, known
}

// scopes returns the bucket scopes that the part can take from.
func (p *TakePart) scopes() limit.Scopes {
	scopes := limit.PoolScope
	if p.Tenant != "" {
		scopes |= limit.TenantScope
	}
	if p.Key != "" {
		scopes |= limit.KeyScope
	}
	return scopes
}

// usage returns the part's usage: the amount to take, or to refund if Tokens is negative.
func (p *TakePart) usage() *limit.Usage {
	return &limit.Usage{Cost: max(p.Tokens, -p.Tokens), Category: p.Category, Slotless: true}
}

// roomFor reports whether the part may add a key to a KEY bucket. earlier is the number of keys that earlier
// parts of the Take have added.
func (p *pool) roomFor(part *TakePart, b *limit.Bucket, earlier int64) bool {
	return part.WhenFull == FullGrow || (p.roomForKeys(b, earlier+1) && p.memory.hasRoom("", nil, keyValueTable, (earlier+1)*b.NewKeyBytes()))
}

// charged reports whether the part takes from the tenant's own buckets.
func (t *tenant) charged(part *TakePart, now Instant) bool {
	for range t.buckets(now).Named(part.scopes()&limit.TenantScope, part.usage(), part.Buckets, "") {
		return true
	}
	return false
}

// take decides a Take and charges it.
func (s *State) take(op *Take) *TakeResult {
	k := s.checkTake(op, s.t)
	if k.result.Err != nil {
		return k.result
	}
	for i := range op.Parts {
		if k.charges(i) {
			k.chargeKeys(&op.Parts[i])
		}
	}
	k.pool.recordTake(op, k.charges, !k.result.Refused)
	if k.result.Refused {
		return k.result
	}
	for i := range op.Parts {
		if part := &op.Parts[i]; part.Tokens > 0 && k.result.Held[i] == nil {
			k.charge(part)
		}
	}
	for i := range op.Parts {
		if part := &op.Parts[i]; k.pool.protected.Any() && part.Tokens > 0 && k.result.Held[i] == nil {
			k.noteProtected(part)
		}
	}
	if len(s.endExhausted(k.pool)) > 0 {
		s.fair.requeueDirty()
	}
	return k.result
}

// charges reports whether part i is to be charged: it has tokens, and either has Overdraw set or was admitted
// along with the whole Take. Overdraw alone charges only its KEY buckets.
func (k *takeCheck) charges(i int) bool {
	part := &k.op.Parts[i]
	return part.Tokens > 0 && (part.Overdraw || (k.result.Held[i] == nil && !k.result.Refused))
}

// chargeKeys charges the part's KEY buckets, except those that have no room for it.
func (k *takeCheck) chargeKeys(part *TakePart) {
	for b := range k.pool.buckets.View(k.s.t).Named(part.scopes()&limit.KeyScope, part.usage(), part.Buckets, part.Key) {
		if _, isNew := b.NewKey(); !isNew || k.pool.roomFor(part, &b, 0) {
			b.Overdraw(b.Charge())
		}
	}
}

// charge charges the part's POOL and TENANT buckets.
func (k *takeCheck) charge(part *TakePart) {
	t := k.tenant(part.Tenant)
	own := t.charged(part, k.s.t)
	if own {
		k.s.register(t)
	}
	defer k.s.emitBudgets(k.s.watchBudgets(t, part.Category, ""))
	l, _ := t.laneOf(part)
	for b := range k.s.writeBuckets(t).Named(part.scopes()&^limit.KeyScope, part.usage(), part.Buckets, "") {
		b.Take(b.Charge())
		l.categoryTrack(part.Category).shareTokens(&b)
	}
	t.markCharged()
	t.touch("")
	if own {
		k.s.noteIdle(t)
		k.s.fair.requeueTenant(t)
	}
}

// noteProtected adds a part's tokens to the usage that fairness.protect records for its tenant; see mark. A tenant
// that the pool has no room for stays unregistered, and so counts as having used nothing.
func (k *takeCheck) noteProtected(part *TakePart) {
	t := k.tenant(part.Tenant)
	l, _ := t.laneOf(part)
	if part.Tenant == "" || !t.mayRegister(l, k.at) {
		return
	}
	for b := range k.pool.buckets.View(k.s.t).Named(limit.PoolScope, part.usage(), part.Buckets, "") {
		k.s.noteUse(t.flow(l), &b, b.Charge(), true)
	}
	if t.registered() {
		k.s.noteIdle(t)
	}
}

// creditTake refunds the parts with negative tokens. It does so even if the Take is refused, because they
// report work that has already ended.
func (s *State) creditTake(op *Take) {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return
	}
	p.recordTake(op, func(i int) bool { return op.Parts[i].Tokens < 0 }, false)
	for i := range op.Parts {
		part := &op.Parts[i]
		if part.Tokens >= 0 {
			continue
		}
		t := p.tenant(part.Tenant)
		for b := range s.writeBuckets(t).Named(part.scopes(), part.usage(), part.Buckets, part.Key) {
			b.Credit(b.Charge())
			p.values.markChanged(p.values.lineOf(&b))
		}
		if t.registered() && t.charged(part, s.t) {
			s.fair.markTenantDirty(t)
			s.noteIdle(t)
		}
	}
}

// DecideTake returns the result that a Take would have at an instant, without changing the state. If final
// is true, applying it would change nothing, so it need not be logged. The result ignores the Take's own
// refunds.
func (s *State) DecideTake(at Instant, op *Take) (r *TakeResult, final bool) {
	at = max(at, s.t)
	k := s.checkTake(op, at)
	switch {
	case k.result.Err != nil:
		return k.result, true
	case k.pool.yieldStale(at, s.w.Add(at.Sub(s.t))):
		return k.result, false // a lane should start or stop yielding, which takes a log entry
	}
	changes := false
	for i := range op.Parts {
		held := k.result.Held[i]
		if held != nil && held.Reason == Cardinality && (k.pool.idleBy(at) || (op.Parts[i].Key != "" && k.pool.buckets.SweepDue(at))) {
			return k.result, false // a log entry would free room first
		}
		changes = changes || op.Parts[i].Tokens < 0 || k.charges(i) || (k.pool.rollsOut() && !k.tenant(op.Parts[i].Tenant).current())
	}
	return k.result, !changes
}

// DescriptorLimitCapacity is the capacity, and the refill per period, of the built-in KEY buckets that
// enforce limits sent in Envoy descriptors. For a limit of n hits per period, each hit is charged 1/n of this
// capacity.
const DescriptorLimitCapacity = MaxTokens / 2

// descriptorLimitPeriods are the units of Envoy's protocol.
var descriptorLimitPeriods = [...]time.Duration{
	time.Second, time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 365 * 24 * time.Hour,
}

// DescriptorLimitBucket names the built-in KEY bucket for a unit of Envoy's protocol. Pools
// with EnvoyOptions.DescriptorLimits have them. No policy can use such a name.
func DescriptorLimitBucket(unit time.Duration) string {
	return descriptorLimitPrefix + policy.FormatDuration(unit)
}

const descriptorLimitPrefix = "limit/"

// withDescriptorLimits appends the built-in buckets.
func withDescriptorLimits(buckets []BucketPolicy) []BucketPolicy {
	for _, period := range descriptorLimitPeriods {
		name := DescriptorLimitBucket(period)
		buckets = append(buckets, BucketPolicy{
			Name: name, Key: name, Scope: ScopeKey, Capacity: DescriptorLimitCapacity, Refill: DescriptorLimitCapacity, Period: period,
		})
	}
	return buckets
}
