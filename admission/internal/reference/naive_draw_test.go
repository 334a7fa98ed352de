package reference

import (
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// never is the instant that does not come.
const never = admission.Instant(math.MaxInt64)

// naiveDraw is what some work asks of one bucket at an instant.
type naiveDraw struct {
	*naiveBucket
	policy admission.BucketPolicy
	terms  naiveTerms
	now    admission.Instant
	asked  int64
	// leave is what the work's lane leaves in the bucket.
	leave int64
	// pause is what is left of the pauses of that lane and those above it.
	pause time.Duration
}

// draw is what a demand asks of the i-th bucket.
func (p *naivePool) draw(i int, d *naiveDemand, keys admission.Keys, asked int64, at admission.Instant) naiveDraw {
	b := naiveDraw{p.bucketFor(i, d.tenant.id, keys), p.policy.Buckets[i], p.termsFor(i, d.tenant.id, keys), at, asked, 0, 0}
	if b.terms = b.limited(b.terms, asked, at); b.shared() {
		b.leave, b.pause = p.leave(d.lane, b.policy.Name), b.lanePause(p.downTo(d.lane), at)
	}
	return b
}

// draws are the buckets of some scopes that work takes tokens from. A charge of 0 consults no bucket.
func (p *naivePool) draws(d *naiveDemand, want naiveWant, at admission.Instant, scopes ...admission.Scope) (all []naiveDraw) {
	for _, scope := range scopes {
		for i, b := range p.policy.Buckets {
			if b.Scope == scope && want.takes(b) {
				all = append(all, p.draw(i, d, want.keys, want.tokens(b), at))
			}
		}
	}
	return all
}

// takes reports whether a grant takes any tokens of a bucket.
func (w naiveWant) takes(b admission.BucketPolicy) bool { return w.needs(b) && w.tokens(b) > 0 }

func (b naiveDraw) shared() bool { return b.policy.Scope == admission.ScopePool }

func (b naiveDraw) level() int64 { return b.terms.capacity - b.used(b.terms, b.now) }

// short reports whether the bucket lacks what is asked, above some tokens that must stay.
func (b naiveDraw) short(stay int64) bool { return b.terms.blocked || b.level()-stay < b.asked }

func (b naiveDraw) tooSmall() bool { return !b.terms.blocked && b.asked > b.terms.capacity-b.leave }

// rate is the reason for a passing lack of the bucket's tokens.
func (b naiveDraw) rate() admission.Reason {
	rate, held := admission.PoolRate, admission.PoolCap
	switch b.policy.Scope {
	case admission.ScopeTenant:
		rate, held = admission.TenantRate, admission.TenantCap
	case admission.ScopeKey:
		rate, held = admission.KeyRate, admission.KeyCap
	}
	if b.terms.concurrent {
		return held
	}
	return rate
}

// refusal is why the bucket does not give what is asked, whoever else waits.
func (b naiveDraw) refusal() admission.Reason {
	switch short := b.short(b.leave); {
	case b.terms.blocked:
		return admission.Blocked
	case short && b.terms.oneShot:
		return admission.Exhausted
	case (b.paused(b.now) || b.pause > 0) && (!short || admission.ProviderPaused < b.rate()):
		return admission.ProviderPaused
	case short:
		return b.rate()
	}
	return admission.ReasonNone
}

// bucketLimit is a bucket as a limit.
func (n *naive) bucketLimit(b naiveDraw) naiveLimit {
	l := naiveLimit{reason: b.refusal(), short: b.rate(), bucket: true, Limit: admission.Limit{
		Name: b.policy.Name, Scope: b.policy.Scope, AllTenants: b.policy.AllTenants, Capacity: b.terms.capacity, Used: b.allUsed(b.terms, b.now), Asked: b.asked,
		Reserve: b.leave, RetryAfter: admission.Absent, Holders: int64(len(b.holders)), Refundable: n.refundable(b),
	}}
	if b.tooSmall() {
		l.reason, l.most = admission.NeverGrantable, l.Capacity-b.leave
		return l
	}
	if !b.terms.blocked {
		l.RetryAfter = afterPause(b.wait(b.terms, b.now, b.asked, b.leave), b.pause)
	}
	switch {
	case b.terms.concurrent && l.reason == l.short:
		l.frees = func(permit *naivePermit) bool { return slices.Contains(b.holders, permit) }
	case !b.terms.blocked && !b.terms.oneShot && b.lent+b.asked+b.leave > l.Capacity:
		l.frees = func(permit *naivePermit) bool { return permit.lentOf(b.naiveBucket) > 0 }
	}
	l.awaitsRefund = b.short(b.leave) && !b.short(b.leave-l.Refundable)
	l.window = b.terms.calendar != nil && !b.terms.blocked && b.short(b.leave) && !l.awaitsRefund
	return l
}

// bucketLimits are the buckets of a scope that some work takes from.
func (n *naive) bucketLimits(p *naivePool, d *naiveDemand, scope admission.Scope, want naiveWant, at admission.Instant) (all []naiveLimit) {
	for _, b := range p.draws(d, want, at, scope) {
		all = append(all, n.bucketLimit(b))
	}
	return all
}
