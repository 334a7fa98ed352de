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
	// shareLasts is for how long a share should last: with less there are many leases,
	// with more the tokens are missing elsewhere. Where the cluster had as many as were
	// asked for nobody misses them, and it is plentyLasts.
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
	// end is when nothing is granted from it any more, lost when the cluster takes it
	// as spent, so that there is nothing to give back.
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
	// low and again are how few tokens are left, and when, that more are leased.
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

	// lastAsked is when there last was a request, since when demand is counted: asked
	// tokens, largest in one request. want is what was to be leased last, given that there
	// was a share, plenty that it was as large as that.
	lastAsked, since time.Time
	asked, largest   int64
	want             int64
	given, plenty    bool

	// idle, grant and onLoss are of the last share, kept when it has ended. grant is what
	// all are answered that are granted from one; it is only read.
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

// next is how many tokens to lease now: twice as many as before where these ran out
// early, else what is asked for in the time that a share should last, and not less than
// half of what it was.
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
