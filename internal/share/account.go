package share

import (
	"cmp"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

const (
	// maxShareTokens is how many tokens a request can name.
	maxShareTokens = 1 << 53
	// maxHeld is how many shares of a key are held at most.
	maxHeld = 4
	// shareLasts is how long leased tokens should last. A shorter time needs more leases, and a
	// longer one keeps tokens from other callers. plentyLasts applies instead if the last lease
	// was granted in full, since tokens are not scarce then.
	shareLasts  = 500 * time.Millisecond
	plentyLasts = 2 * time.Second
	// firstIdle is after how long a key that never had a share counts as idle.
	firstIdle = 2 * time.Second
)

// Key is what the requests that draw on one share have in common.
type Key struct {
	Pool, Tenant, Category string
	// Buckets are those of an Envoy rule, joined by commas. Empty means those of an Acquire.
	Buckets string
}

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Pool, o.Pool), cmp.Compare(k.Tenant, o.Tenant), cmp.Compare(k.Category, o.Category), cmp.Compare(k.Buckets, o.Buckets))
}

// share is tokens that the cluster gave, to grant from. 0 <= spent <= tokens.
type share struct {
	key           Key
	token         string
	tokens, spent int64
	// grants counts the requests that took their first token from it.
	grants   int64
	revision int64
	// end is when local grants from the share stop. lost is when the cluster counts it as spent,
	// so that nothing can be released.
	end, lost time.Time
	// cause is why it is given back.
	cause string
}

// account is what is known of a key: the shares that are held, first those to be spent
// first, how much is asked for, and what the policy said when a share was last leased.
type account struct {
	key  Key
	held []*share
	// left is what is unspent of them.
	left int64
	// A grant triggers a new lease if at most low tokens are left, or the time `again` has come.
	low   int64
	again time.Time
	// leasing is there while a lease is under way or about to be, and closed when that is
	// over. None begins before notBefore.
	leasing   chan struct{}
	notBefore time.Time
	// refused says that the cluster lends nothing here.
	refused bool
	// atMax says that the backoff is for share.max, so returning a share ends it. returnedAt is the latest return.
	atMax      bool
	returnedAt time.Time

	// lastAsked is the time of the latest request. Demand is counted from since: asked is the
	// total of tokens, and largest the most in one request. want is the size of the latest lease
	// request; given means that it was granted, and plenty that it was granted in full.
	lastAsked, since time.Time
	asked, largest   int64
	want             int64
	given, plenty    bool

	// idle, grant and onLoss come from the latest share, and outlive it. grant is the read-only
	// response used for all local grants.
	idle       time.Duration
	grant      *admitv1.AcquireResponse
	onLoss     admitv1.TokenShare_OnLoss
	safe       int64
	safePeriod time.Duration
	buckets    []*admitv1alpha1.ShareBucket
	// unleased counts the tokens that the cluster has granted to requests directly, since the lease
	// that reported buckets was sent. unleasedNext counts those since the latest lease was sent.
	unleased, unleasedNext int64
	// letThrough is what was let through by SAFE since safeSince.
	letThrough int64
	safeSince  time.Time

	shedding sheddingCache

	// dueAt is when it is looked at without a request, its place in the agenda.
	dueAt time.Time
}

// coming returns a channel that is closed when the lease in flight ends. It is nil if there is
// none, or no reason to expect tokens of it.
func (a *account) coming() <-chan struct{} {
	if a.grant == nil || a.refused {
		return nil
	}
	return a.leasing
}

// backOff delays the next lease after a denial of one that was sent at a time.
func (a *account) backOff(shed *admitv1.Shed, asked, now time.Time, jitter func(time.Duration) time.Duration) {
	wait := shed.GetRetryAfter()
	if wait == nil { // no refill helps: tokens must be returned
		if a.returnedAt.After(asked) {
			return
		}
		wait, a.atMax = shed.GetPollAfter(), true
	}
	a.notBefore = now.Add(jitter(min(max(wait.AsDuration(), leastShed), mostShed)))
}

// returned notes that the cluster has taken back a share, which makes room under share.max.
func (a *account) returned(now time.Time) {
	if a.returnedAt = now; a.atMax {
		a.atMax, a.notBefore = false, time.Time{}
	}
}

// note counts a request.
func (a *account) note(cost int64, now time.Time) {
	a.lastAsked = now
	a.asked = min(a.asked+cost, maxShareTokens)
	a.largest = max(a.largest, cost)
}

// spend takes tokens of the shares, of which there are enough, and returns those that are
// used up.
func (a *account) spend(cost int64) (used []*share) {
	a.left -= cost
	a.held[0].grants++
	for cost > 0 {
		s := a.held[0]
		n := min(cost, s.tokens-s.spent)
		s.spent += n
		cost -= n
		if s.spent == s.tokens {
			used = append(used, s)
			a.held = a.held[1:]
		}
	}
	return used
}

// add holds a share that has come. More is leased at a fifth of what there is, or of its
// time.
func (a *account) add(s *share, now time.Time) {
	a.held = append(a.held, s)
	a.left += s.tokens
	a.low = a.left / 5
	a.again = s.end.Add(-s.end.Sub(now) / 5)
}

// drop takes those shares out that do not stay, and returns them.
func (a *account) drop(stays func(*share) bool) (out []*share) {
	var kept []*share
	for _, s := range a.held {
		if stays(s) {
			kept = append(kept, s)
			continue
		}
		out = append(out, s)
		a.left -= s.tokens - s.spent
	}
	a.held = kept
	return out
}

// next returns how many tokens to lease. If the last lease ran out early, the amount at least
// doubles. Otherwise it is the demand over the time that a share should last, but at least
// half of the previous amount.
func (a *account) next(now time.Time) int64 {
	elapsed, lasts := now.Sub(a.since), shareLasts
	if a.plenty {
		lasts = plentyLasts
	}
	if a.given && elapsed < lasts/2 {
		a.want = max(2*a.want, a.asked)
	} else {
		rate := float64(a.asked) * min(float64(lasts)/float64(max(elapsed, 1)), 1)
		a.want = max(int64(rate), a.want/2)
	}
	a.want = min(max(a.want, a.largest, 1), maxShareTokens)
	a.since, a.asked, a.largest, a.given = now, 0, 0, false
	return a.want
}

// rest notes that nothing is asked for.
func (a *account) rest(now time.Time) {
	a.want /= 2
	a.since, a.asked, a.largest, a.given = now, 0, 0, false
}

// idleAfter is after how long without a request its tokens are given back.
func (a *account) idleAfter() time.Duration {
	if a.idle > 0 {
		return a.idle
	}
	return firstIdle
}

// fallsBack reports whether on_loss grants anything for the key.
func (a *account) fallsBack() bool { return survives(a.onLoss) && a.key.Buckets == "" }

// letPass says whether a request passes while no node decides.
func (a *account) letPass(cost int64, now time.Time) bool {
	switch a.onLoss {
	case admitv1.TokenShare_OPEN:
		return true
	case admitv1.TokenShare_SAFE:
		if now.Sub(a.safeSince) >= a.safePeriod {
			a.safeSince, a.letThrough = now, 0
		}
		if cost > a.safe-a.letThrough {
			return false
		}
		a.letThrough += cost
		return true
	}
	return false
}
