package proxy

import (
	"net/http"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// This file applies what a response says of the provider's limits, to the calls and buckets that it concerns.

const (
	// maxObserved is the most buckets that a release may name.
	maxObserved = 32
	// mixedFor is how long a bucket counts as shared after two scopes have used it.
	mixedFor = 10 * time.Minute
	// firstAdaptiveBackoff is short, because an adaptive limit has a few calls in each hundred refused.
	firstAdaptiveBackoff = 50 * time.Millisecond
)

// scopeOf goes by buckets for a generic API, whose paths say nothing of its limits.
func scopeOf(call *provider.Call, l *limits) scope {
	if call.Kind == provider.Plain {
		return scope{model: l.own}
	}
	return scope{short(call.Endpoint), short(call.Model()), short(call.Tier)}
}

// standard reports whether the call is of the kind that a policy's rate limits describe.
func (x *exchange) standard() bool { return x.call.Kind == provider.Counted && x.call.Tier == "" }

// noteScope reports whether only the call's scope uses its model's bucket, so that a pause would hold no other.
func (x *exchange) noteScope() bool {
	at, users := x.scope, x.policy.users[x.bill.limits.own]
	if x.byModel {
		at.model = "" // the policy says that these models share a limit
	}
	return users != nil && users.scopes.only(at, time.Now()) && x.standard() && x.byModel
}

// backOff slows the calls that a refusal concerns, and returns the permit's outcome.
func (x *exchange) backOff(p *client.Permit, r provider.Refusal, now time.Time) error {
	x.route.throttledAt.Store(&now)
	l, at := x.bill.limits, x.visit()
	if l.adaptive && r == (provider.Refusal{}) { // the lower limit slows the other calls
		x.avoidTarget()
		at.backoff = min(max(2*at.backoff, firstAdaptiveBackoff), longestBackoff)
		at.notBefore = now.Add(at.backoff)
		return errTargetFailed
	}
	canPause := (x.call.Kind == provider.Plain && l.pausable || x.ownsBucket) && p.Token != "" && !x.work.RateOnly
	pause := x.target.refusals.refused(refusedCall{
		Refusal: r, scope: x.scope, tenant: x.work.Tenant, maxPause: x.policy.maxPause, canPause: canPause && len(x.visits) == 1,
	}, now)
	if canPause && len(x.visits) > 1 {
		pause = x.route.targets.freeAt(func(t *target) time.Time { return t.refusals.until(x.scope, anyTenant) }).Sub(now)
	}
	if r.Wait == 0 {
		at.backoff = max(2*at.backoff, firstBackoff)
		r.Wait = at.backoff
	}
	if at.notBefore = now.Add(r.Wait); pause > 0 {
		return client.Throttled{RetryAfter: pause, Bucket: l.toPause()}
	}
	return errTargetFailed
}

// observe reports what the provider says is left of the model's limits. A bucket that is not the model's own stands for
// one only while no other model uses it, and not for a smaller one.
func (x *exchange) observe(p *client.Permit, h http.Header) {
	if !x.standard() {
		return
	}
	left := client.Amounts{}
	for meter, level := range x.route.provider.Remaining(h) {
		for _, b := range x.bill.limits.observed[meter] {
			sole := x.policy.users[b.GetName()].models.only(scope{model: x.scope.model}, time.Now())
			fits := level.PerMinute <= 0 || level.PerMinute >= int64(perMinute(b))
			if (x.byModel && hasCategories(b) || sole && fits) && len(left) < maxObserved {
				left[b.GetName()] = level.Left
			}
		}
	}
	p.SetObserved(left)
}

// bucketUsers tracks whether several models, or several scopes, use a bucket.
type bucketUsers struct{ models, scopes recentUse }

type recentUse struct {
	mu      sync.Mutex
	last    scope
	mixedAt time.Time
}

// only records a use, and reports whether no other scope's was recent.
func (u *recentUse) only(at scope, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last != (scope{}) && u.last != at {
		u.mixedAt = now
	}
	u.last = at
	return now.Sub(u.mixedAt) > mixedFor
}
