package reference

import (
	"math"
	"time"

	"github.com/admitd/admit/admission"
)

// never is the instant that does not come.
const never = admission.Instant(math.MaxInt64)

// naiveDraw is what some work asks of one bucket at an instant.
type naiveDraw struct {
	*naiveBucket
	index  int
	policy admission.BucketPolicy
	terms  naiveTerms
	now    admission.Instant
	asked  int64
	// leave is what the work's lane leaves in the bucket.
	leave int64
}

// draw is what a demand asks of the i-th bucket.
func (p *naivePool) draw(i int, d *naiveDemand, keys admission.Keys, asked int64, at admission.Instant) naiveDraw {
	b := naiveDraw{p.bucketFor(i, d.tenant.id, keys), i, p.policy.Buckets[i], p.bucketTerms(i, d.tenant.id), at, asked, 0}
	if b.shared() {
		b.leave = p.leave(d.lane, b.policy.Name)
	}
	return b
}

var allScopes = []admission.Scope{admission.ScopePool, admission.ScopeTenant, admission.ScopeKey}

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

// narrow reports whether some work does not take from a bucket.
func narrow(b admission.BucketPolicy) bool { return b.Categories != "" || b.Meter != "" }

func (b naiveDraw) shared() bool { return b.policy.Scope == admission.ScopePool }

func (b naiveDraw) level() int64 { return b.terms.capacity - b.used(b.terms, b.now) }

// short reports whether the bucket lacks what is asked, above some tokens that must stay.
func (b naiveDraw) short(stay int64) bool { return b.terms.blocked || b.level()-stay < b.asked }

func (b naiveDraw) gives(stay int64) bool { return !b.short(stay) && !b.paused(b.now) }

func (b naiveDraw) tooSmall() bool { return !b.terms.blocked && b.asked > b.terms.capacity-b.leave }

// accumulates reports whether holding others back brings the tokens nearer.
func (b naiveDraw) accumulates() bool {
	return b.terms.refills() && !b.terms.blocked && !b.paused(b.now)
}

// readyAt is when time alone lets the bucket give what is asked.
func (b naiveDraw) readyAt(stay int64) admission.Instant {
	if b.terms.blocked {
		return never
	}
	return after(b.now, b.wait(b.terms, b.now, b.asked, stay))
}

// after is the end of a wait, which may be Absent.
func after(at admission.Instant, wait time.Duration) admission.Instant {
	if wait == admission.Absent {
		return never
	}
	return at.Add(wait)
}

// rate is the reason for a passing lack of the bucket's tokens.
func (b naiveDraw) rate() admission.Reason {
	return map[admission.Scope]admission.Reason{
		admission.ScopePool: admission.PoolRate, admission.ScopeTenant: admission.TenantRate, admission.ScopeKey: admission.KeyRate,
	}[b.policy.Scope]
}

// refusal is why the bucket does not give what is asked, whoever else waits.
func (b naiveDraw) refusal() admission.Reason {
	switch short := b.short(b.leave); {
	case b.terms.blocked:
		return admission.Blocked
	case short && b.terms.oneShot:
		return admission.Exhausted
	case b.paused(b.now) && (!short || b.shared()):
		return admission.ProviderPaused
	case short:
		return b.rate()
	}
	return admission.ReasonNone
}

// bucketLimit is the bucket, if it blocks a demand. aside is what the work ahead has set aside in it.
func (n *naive) bucketLimit(p *naivePool, d *naiveDemand, b naiveDraw, aside int64) []naiveLimit {
	stay := n.stays(p, d, b)
	l := naiveLimit{reason: b.refusal(), bucket: true, own: !b.shared(), Limit: admission.Limit{
		Name: b.policy.Name, Scope: b.policy.Scope, Capacity: b.terms.capacity, Used: b.used(b.terms, b.now), Asked: b.asked,
		Reserve: stay, RetryAfter: admission.Absent,
	}}
	if b.tooSmall() {
		l.reason, l.most = admission.NeverGrantable, l.Capacity-b.leave
		return []naiveLimit{l}
	}
	if b.short(stay) {
		l.reason = orElse(l.reason, admission.FairShare)
	}
	if ready := b.readyAt(stay); ready != never {
		l.RetryAfter = ready.Sub(b.now)
	}
	if !b.terms.blocked && !b.terms.oneShot && b.lent+b.asked+b.leave > l.Capacity {
		l.frees = func(permit *naivePermit) bool { return permit.lentOf(b.naiveBucket) > 0 }
	}
	// What is set aside in a window is gone when the next one opens.
	l.window = b.terms.calendar != nil && !b.terms.blocked && b.short(b.leave)
	if aside > stay && !l.window && b.short(aside) {
		l.reason, l.RetryAfter = min(orElse(l.reason, b.rate()), b.rate()), admission.Absent
		if !b.shared() {
			l.Reserve = aside
		}
	}
	if l.reason == admission.ReasonNone {
		return nil
	}
	return []naiveLimit{l}
}

// stays is what a demand must leave in a bucket for higher lanes and for other tenants.
func (n *naive) stays(p *naivePool, d *naiveDemand, b naiveDraw) int64 {
	return b.leave + n.fairReserve(p, b.index, d, b.asked)
}

// bucketLimits are the buckets of a scope that block some work, whoever else waits.
func (n *naive) bucketLimits(p *naivePool, d *naiveDemand, scope admission.Scope, want naiveWant, at admission.Instant) (all []naiveLimit) {
	for _, b := range p.draws(d, want, at, scope) {
		all = append(all, n.bucketLimit(p, d, b, 0)...)
	}
	return all
}
