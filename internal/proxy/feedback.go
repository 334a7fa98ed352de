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
	// mixedFor is how long a bucket counts as shared after two models have used it.
	mixedFor = 10 * time.Minute
)

// scope goes by buckets for a generic API, whose paths say nothing of its limits.
func (x *exchange) scope() scope {
	if x.call.Kind == provider.Plain {
		return scope{model: x.bill.limits.own}
	}
	return scope{short(x.call.Endpoint), short(x.call.Model()), short(x.call.Tier)}
}

// standard reports whether the call is of the kind that a policy's rate limits describe.
func (x *exchange) standard() bool { return x.call.Kind == provider.Counted && x.call.Tier == "" }

// backOff slows the calls that a refusal concerns, and returns the permit's outcome.
func (x *exchange) backOff(p *client.Permit, r provider.Refusal, now time.Time) error {
	x.route.throttledAt.Store(&now)
	l := x.bill.limits
	ownBuckets := x.call.Kind == provider.Plain && l.pausable || x.standard() && x.byModel && l.own != ""
	pause := x.route.backoffs.refused(refusedCall{
		Refusal: r, scope: x.scope(), tenant: x.work.Tenant, maxPause: x.policy.maxPause,
		canPause: ownBuckets && p.Token != "" && !x.work.RateOnly,
	}, now)
	if r.Wait == 0 {
		x.backoff = max(2*x.backoff, firstBackoff)
		r.Wait = x.backoff
	}
	if x.notBefore = now.Add(r.Wait); pause > 0 {
		return client.Throttled{RetryAfter: pause, Bucket: l.own}
	}
	return errTargetFailed
}

// heldUntil returns the time before which the call must not be sent.
func (x *exchange) heldUntil() time.Time {
	return latest(x.notBefore, x.route.backoffs.until(x.scope(), x.work.Tenant))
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
			sole := x.policy.users[b.GetName()].only(short(x.call.Model()), time.Now())
			fits := level.PerMinute <= 0 || level.PerMinute >= int64(perMinute(b))
			if (x.byModel && hasCategories(b) || sole && fits) && len(left) < maxObserved {
				left[b.GetName()] = level.Left
			}
		}
	}
	p.SetObserved(left)
}

// bucketUsers tracks whether several models use a bucket.
type bucketUsers struct {
	mu      sync.Mutex
	last    string
	mixedAt time.Time
}

// only records a use, and reports whether no other model's was recent.
func (u *bucketUsers) only(model string, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last != "" && u.last != model {
		u.mixedAt = now
	}
	u.last = model
	return now.Sub(u.mixedAt) > mixedFor
}
