package reference

import (
	"math/big"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// giveBack puts back what the parts of a Take give.
func (n *naive) giveBack(op *admission.Take) {
	p := n.pool(op.Pool)
	if p == nil {
		return
	}
	for _, part := range op.Parts {
		if part.Tokens >= 0 {
			continue
		}
		for i, b := range p.policy.Buckets {
			if takes(part, b) && (b.Scope == admission.ScopePool || p.tenant(part.Tenant).known) {
				p.bucketOf(i, part.Tenant).take(p.bucketTerms(i, part.Tenant), n.t, -costIn(b, -part.Tokens))
			}
		}
		if t := p.tenant(part.Tenant); t.known && p.takesOwn(part) {
			n.touch(p, t)
		}
	}
}

// bucketOf is the pool's i-th bucket, that of the tenant if each has one.
func (p *naivePool) bucketOf(i int, tenant string) *naiveBucket {
	if p.policy.Buckets[i].Scope == admission.ScopeTenant {
		return p.tenant(tenant).buckets[i]
	}
	return p.buckets[i]
}

func costIn(b admission.BucketPolicy, cost int64) int64 {
	if b.PerPermit {
		return 1
	}
	return cost
}

// takes says whether a part takes of a bucket.
func takes(part admission.TakePart, b admission.BucketPolicy) bool {
	return slices.Contains(part.Buckets, b.Name) && wantOfPart(part).needs(b) && (b.Scope == admission.ScopePool || part.Tenant != "")
}

func wantOfPart(part admission.TakePart) naiveWant {
	return naiveWant{cost: max(part.Tokens, 1), category: part.Category, rateOnly: true, single: true}
}

// takesOwn says whether a part names a TENANT bucket.
func (p *naivePool) takesOwn(part admission.TakePart) bool {
	return slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool {
		return b.Scope == admission.ScopeTenant && takes(part, b)
	})
}

// naiveTaking is what the parts of a Take have asked for so far.
type naiveTaking struct {
	pool *naivePool
	// taken is by tenant, empty for those of the pool, and bucket.
	taken map[[2]string]int64
	// come are the tenants that need a place.
	come []string
}

// take decides a Take when all else of the entry is decided, and charges it.
func (n *naive) take(op *admission.Take, got *admission.TakeResult) *admission.TakeResult {
	p := n.pool(op.Pool)
	if p == nil || p.draining {
		return &admission.TakeResult{Err: noPool(op.Pool)}
	}
	res := &admission.TakeResult{Held: make([]*admission.Shed, len(op.Parts))}
	k := &naiveTaking{pool: p, taken: map[[2]string]int64{}}
	for i, part := range op.Parts {
		if part.Tokens >= 0 && !part.Shadow && !p.policy.Shadow {
			res.Held[i] = n.judge(k, part, got.Held[i])
			k.note(part)
			res.Refused = res.Refused || res.Held[i] != nil
		}
	}
	for i, part := range op.Parts {
		if part.Tokens >= 0 && (part.Shadow || p.policy.Shadow) {
			if res.Held[i] = n.judge(k, part, got.Held[i]); res.Held[i] == nil {
				k.note(part)
			}
		}
	}
	if res.Refused {
		return res
	}
	for i, part := range op.Parts {
		if part.Tokens > 0 && res.Held[i] == nil {
			n.spend(p, part)
		}
	}
	for i, part := range op.Parts {
		if part.Tokens > 0 && res.Held[i] == nil {
			n.meetProtected(p, part)
		}
	}
	return res
}

func (n *naive) spend(p *naivePool, part admission.TakePart) {
	if p.takesOwn(part) {
		n.meet(p, p.tenant(part.Tenant))
	}
	for i, b := range p.policy.Buckets {
		if takes(part, b) {
			p.bucketOf(i, part.Tenant).take(p.bucketTerms(i, part.Tenant), n.t, costIn(b, part.Tokens))
		}
	}
	if p.takesOwn(part) {
		n.touch(p, p.tenant(part.Tenant))
	}
}

func (k *naiveTaking) note(part admission.TakePart) {
	for _, b := range k.pool.policy.Buckets {
		if part.Tokens > 0 && takes(part, b) {
			k.taken[k.keyOf(b, part)] += costIn(b, part.Tokens)
		}
	}
	t := k.pool.tenant(part.Tenant)
	in := k.pool.named(t.id) || t.known && !t.spare
	if part.Tokens > 0 && k.pool.takesOwn(part) && !in && !slices.Contains(k.come, t.id) {
		k.come = append(k.come, t.id)
	}
}

func (k *naiveTaking) keyOf(b admission.BucketPolicy, part admission.TakePart) [2]string {
	if b.Scope == admission.ScopePool {
		return [2]string{"", b.Name}
	}
	return [2]string{part.Tenant, b.Name}
}

// judge is why a part is held, beside those before it.
func (n *naive) judge(k *naiveTaking, part admission.TakePart, got *admission.Shed) *admission.Shed {
	p := k.pool
	lane, known := p.takeLane(part)
	d := p.demandFor(part.Tenant, lane, wantOfPart(part))
	var limits []naiveLimit
	if !known {
		limits = append(limits, naiveLimit{reason: admission.Blocked, Limit: admission.Limit{
			Name: "tenants.unknown", Scope: admission.ScopeTenant, Asked: 1, RetryAfter: admission.Absent,
		}})
	}
	// What is neither of a bucket nor of a slot holds a part as it holds an Acquire.
	for _, l := range n.limits(p, part.Tenant, lane, wantOfPart(part), n.t) {
		if !l.bucket {
			limits = append(limits, l)
		}
	}
	for i, policy := range p.policy.Buckets {
		if takes(part, policy) {
			b := p.draw(i, d, "", k.taken[k.keyOf(policy, part)]+costIn(policy, max(part.Tokens, 1)), n.t)
			limits = append(limits, n.bucketLimit(b))
		}
	}
	if part.Tokens > 0 && p.takesOwn(part) {
		beside := slices.DeleteFunc(slices.Clone(k.come), func(id string) bool { return id == part.Tenant })
		strange := slices.DeleteFunc(slices.Clone(beside), func(id string) bool { return p.tenant(id).known })
		limits = append(limits, n.closedBeside(p, part.Tenant, lane, int64(len(beside)), int64(len(strange)))...)
	}
	if len(blocking(limits)) == 0 && got == nil {
		return nil
	}
	shed := n.shed(lane, limits, n.t)
	if part.Tokens > 0 && p.takesOwn(part) {
		shed.RetryAfter = millis(n.back(p, d.tenant, lane, retryAfter(limits)))
	}
	return n.reconcile(p, nil, limits, shed, got)
}

// takeLane is the lane of a part, and whether the pool takes its tenant.
func (p *naivePool) takeLane(part admission.TakePart) (lane string, known bool) {
	known = part.Tenant == "" || p.refused(part.Tenant) == nil
	if lane, ok := p.policy.Categories[part.Category]; ok && part.Category != "" {
		return lane, known
	}
	return p.terms(part.Tenant).Lane, known
}

// levels are how the buckets of a Take stand.
func (n *naive) levels(at admission.Instant, op *admission.Take) [][]admission.TakeLevel {
	p := n.pool(op.Pool)
	if p == nil || p.draining {
		return nil
	}
	rows := make([][]admission.TakeLevel, len(op.Parts))
	for i, part := range op.Parts {
		lane, _ := p.takeLane(part)
		for _, name := range part.Buckets {
			j := slices.IndexFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return b.Name == name })
			if j >= 0 && takes(part, p.policy.Buckets[j]) {
				rows[i] = append(rows[i], n.levelOf(p, j, part.Tenant, lane, "", costIn(p.policy.Buckets[j], part.Tokens), at))
			}
		}
	}
	return rows
}

// levelOf is how the i-th bucket stands for a request.
func (n *naive) levelOf(p *naivePool, i int, tenant, lane string, keys admission.Keys, charge int64, at admission.Instant) admission.TakeLevel {
	policy, b, terms := p.policy.Buckets[i], p.bucketFor(i, tenant, keys), p.termsFor(i, tenant, keys)
	terms = b.limited(terms, charge, at)
	level := admission.TakeLevel{
		Bucket: policy.Name, Scope: policy.Scope, AllTenants: policy.AllTenants, Capacity: terms.capacity, Refill: terms.refill, Period: terms.period,
	}
	if terms.sliding {
		level.Refill = terms.capacity
	}
	switch window := policy.Calendar.Window; {
	case terms.blocked:
	case policy.Concurrent:
		level.Kind = admission.KindConcurrency
	case window == admission.WindowMinute:
		level.Kind, level.Window = admission.KindRate, time.Minute
	case window != 0 || policy.OneShot:
		level.Kind, level.Window = admission.KindQuota, []time.Duration{0, 1, 24, 7 * 24, 30 * 24}[window]*time.Hour
	case terms.sliding && terms.period >= time.Hour:
		level.Kind, level.Window = admission.KindQuota, terms.period
	default:
		nanos := new(big.Int).Mul(big.NewInt(int64(terms.period)), big.NewInt(terms.capacity))
		nanos.Div(nanos, big.NewInt(level.Refill))
		level.Kind, level.Window = admission.KindRate, 100*365*24*time.Hour
		if nanos.IsInt64() {
			level.Window = min(level.Window, time.Duration(nanos.Int64()))
		}
	}
	leave := int64(0)
	if level.Scope == admission.ScopePool {
		leave = p.leave(lane, policy.Name)
	}
	pause := b.lanePause(p.downTo(lane), at)
	if !terms.blocked && !b.paused(at) && pause == 0 {
		level.Left = max(0, terms.capacity-leave-b.used(terms, at))
	}
	reserved := n.refundable(naiveDraw{naiveBucket: b, terms: terms, now: at})
	level.Refundable = max(min(reserved, terms.capacity-b.used(terms, at)+reserved), 0)
	if level.FullIn = millis(afterPause(b.wait(terms, at, terms.capacity, 0), pause)); terms.blocked {
		level.FullIn = admission.Absent
	}
	next := millis(afterPause(b.wait(terms, at, 1, leave), pause))
	if level.Left == 0 && next > 0 && next < level.FullIn {
		level.NextIn = next
	}
	return level
}

// meetProtected makes the tenant of a part known if it takes from a protected bucket, and the pool has room for it.
func (n *naive) meetProtected(p *naivePool, part admission.TakePart) {
	lane, _ := p.takeLane(part)
	if !slices.ContainsFunc(p.policy.Buckets, p.protects) || part.Tenant == "" || n.full(p, part.Tenant, lane) {
		return
	}
	t := p.tenant(part.Tenant)
	if slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return p.protects(b) && takes(part, b) }) {
		n.introduce(p, t)
	}
	if t.known {
		n.touch(p, t)
	}
}
