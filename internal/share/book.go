package share

import (
	"container/list"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/agenda"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

const (
	// refusedFor is the backoff after the cluster refuses to lease tokens for a key.
	refusedFor = 30 * time.Second
	// deniedFor is the backoff after the cluster rejects the credential. It is short so that leasing resumes soon
	// after the credential is replaced.
	deniedFor = 2 * time.Second
	// failedFor is the backoff after a lease request fails with a transient error. After a shed, the backoff is the
	// cluster's hint, clamped between leastShed and mostShed.
	failedFor = 500 * time.Millisecond
	leastShed = 10 * time.Millisecond
	mostShed  = 5 * time.Second
	// expiryMargin stops local grants 1/50 of a lease's duration early, to allow for clock drift.
	expiryMargin = 50
)

// book tracks the leased tokens and the demand of each key. Taking tokens holds its lock
// briefly, and blocks on nothing else.
type book struct {
	most     int
	now      func() time.Time
	jitter   func(time.Duration) time.Duration
	observer Observer
	// toLease queues the accounts for which the lender is to request a lease. It has room for all accounts, and
	// each is queued at most once.
	toLease chan *account

	// mu guards what follows, and all accounts.
	mu       sync.Mutex
	accounts map[Key]*list.Element
	recent   *list.List // of accounts, most recently used first
	// agenda schedules the accounts' checks. It also wakes the lender when there are leases to release.
	agenda agenda.Agenda[*account]
	ended  []*share // leases waiting to be released
	// revision is the policy revision of all held leases. learned is when the book first saw it.
	revision int64
	learned  time.Time
	closed   bool
}

func newBook(most int, now func() time.Time, jitter func(time.Duration) time.Duration, o Observer) *book {
	return &book{
		most: most, now: now, jitter: jitter, observer: o,
		toLease:  make(chan *account, most),
		accounts: make(map[Key]*list.Element), recent: list.New(),
		agenda: agenda.New(func(a *account) *time.Time { return &a.dueAt }, func(a, b *account) int { return a.key.compare(b.key) }),
	}
}

// Attempt is the result of trying a request on the leased tokens.
type Attempt struct {
	// Grant is nil unless leased tokens granted the request. It is shared, and must not be modified.
	Grant  *admitv1.AcquireResponse
	onLoss admitv1.TokenShare_OnLoss
	// coming is closed when the lease request in flight ends. See account.coming.
	coming <-chan struct{}
}

// take spends a key's leased tokens if there are enough, and requests a new lease if they run low. noted means that an
// earlier attempt has already counted this request as demand.
func (b *book) take(key Key, cost int64, noted, reportLimits bool) Attempt {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	a := b.account(key)
	if a == nil {
		return Attempt{}
	}
	if !noted {
		a.note(cost, now)
	}
	b.releaseExpired(a, now)
	if a.left < cost {
		b.lease(a, now)
		return Attempt{onLoss: a.onLoss, coming: a.coming()}
	}
	b.spend(a, cost, now)
	grant := a.response(admitv1.DecisionSource_DECISION_SOURCE_SHARE, now)
	if reportLimits {
		grant = withLimits(grant, a.levels())
	}
	return Attempt{Grant: grant, onLoss: a.onLoss}
}

// spendHeld is like take, but builds no response. If the key has too few tokens, it returns false without counting
// demand or requesting a lease.
func (b *book) spendHeld(key Key, cost int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, a := b.now(), b.account(key)
	if a == nil {
		return false
	}
	b.releaseExpired(a, now)
	if a.left < cost {
		return false
	}
	a.note(cost, now)
	b.spend(a, cost, now)
	return true
}

// spend takes tokens from an account that has enough, and requests a new lease before they run out.
func (b *book) spend(a *account, cost int64, now time.Time) {
	b.giveBack(a.spend(cost), "spent")
	if a.left <= a.low || !now.Before(a.again) {
		b.lease(a, now)
	}
}

// pass grants a request while the cluster is unavailable, or returns nil if the policy's on_loss does not allow
// it.
func (b *book) pass(key Key, cost int64) *admitv1.AcquireResponse {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := b.accounts[key]
	if at == nil {
		return nil
	}
	a, now := at.Value.(*account), b.now()
	if !a.allowFallback(cost, now) {
		return nil
	}
	return a.response(admitv1.DecisionSource_DECISION_SOURCE_FALLBACK, now)
}

// account returns a key's account, creating it if needed, or nil if a closed or full book cannot
// create it. A full book evicts the least recently used account, unless that has a lease request
// pending, or holds tokens and is not idle.
func (b *book) account(key Key) *account {
	if at := b.accounts[key]; at != nil {
		b.recent.MoveToFront(at)
		return at.Value.(*account)
	}
	if b.closed || b.most == 0 {
		return nil
	}
	if len(b.accounts) >= b.most {
		last := b.recent.Back().Value.(*account)
		if last.leasing != nil || (b.now().Sub(last.lastAsked) < last.idleAfter() && len(last.held) > 0) {
			b.observer.Full()
			return nil
		}
		b.giveBackAll(last, "crowded")
		b.schedule(last)
		delete(b.accounts, last.key)
		b.recent.Remove(b.recent.Back())
	}
	a := &account{key: key}
	b.accounts[key] = b.recent.PushFront(a)
	return a
}

// lease queues a lease request for an account, unless one is in flight, the account is backing off, the book is closed,
// or too many leases are held or await release.
func (b *book) lease(a *account, now time.Time) {
	if a.leasing != nil || b.closed || now.Before(a.notBefore) || len(a.held) >= maxHeld || len(b.ended) >= b.most {
		return
	}
	a.leasing = make(chan struct{})
	b.toLease <- a // never blocks: see toLease
}

// wanted returns how many tokens to lease for an account, and restarts its count of demand.
func (b *book) wanted(a *account) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.unleasedNext = 0
	return a.next(b.now())
}

// leased records the result of a lease request sent at asked, and returns an outcome label.
func (b *book) leased(a *account, asked time.Time, resp *admitv1alpha1.LeaseShareResponse, err error) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	close(a.leasing)
	a.leasing, a.atMax = nil, false
	if err != nil {
		return b.leaseFailed(a, now, err)
	}
	b.learn(resp.GetPolicyRevision(), asked)
	a.shedding.update(resp.GetShedding(), asked)
	a.refused = false
	s := resp.GetShare()
	if s == nil {
		a.backOff(resp.GetShed(), asked, now, b.jitter)
		return "shed"
	}
	a.grant, a.idle = localGrant(a.key, s.GetLane()), s.GetIdleReturn().AsDuration()
	a.onLoss, a.safe, a.safePeriod = max(s.GetOnLoss(), admitv1.TokenShare_CLOSED), s.GetSafe(), s.GetSafePeriod().AsDuration()
	a.given, a.plenty = true, s.GetTokens() >= a.want
	a.buckets, a.unleased = resp.GetBuckets(), a.unleasedNext
	in := s.GetExpiresIn().AsDuration()
	got := &share{
		key: a.key, token: s.GetToken(), tokens: s.GetTokens(), revision: resp.GetPolicyRevision(),
		end: asked.Add(in - in/expiryMargin), lost: asked.Add(in),
	}
	switch {
	case b.closed:
		b.giveBack([]*share{got}, "stopping")
	case got.revision != b.revision:
		b.giveBack([]*share{got}, "policy")
	default:
		a.add(got, now)
		b.schedule(a)
	}
	return "share"
}

// leaseFailed sets the backoff after a failed lease request, and returns an outcome label. The backoff is short for a
// transient error or a rejected credential, and long for any other error.
func (b *book) leaseFailed(a *account, now time.Time, err error) string {
	if errinfo.Denied(err) {
		b.deny(a)
		a.refused, a.notBefore = true, now.Add(b.jitter(deniedFor))
		return "refused"
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.ResourceExhausted, codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		a.notBefore = now.Add(b.jitter(failedFor))
		return "failed"
	}
	a.refused, a.onLoss = true, admitv1.TokenShare_ON_LOSS_UNSPECIFIED
	a.notBefore = now.Add(b.jitter(refusedFor))
	if errinfo.Reason(err) == errinfo.NotShared {
		return "not_shared"
	}
	return "refused"
}

// learn records the policy revision in the response to a call sent at asked. If the revision has changed, all leases
// are released and refused keys may ask again. A lower revision is ignored as stale, unless the call was sent after the
// higher one was known: then the cluster has been restored from a backup.
func (b *book) learn(revision int64, asked time.Time) {
	if revision == b.revision || (revision < b.revision && !asked.After(b.learned)) {
		return
	}
	b.revision, b.learned = revision, b.now()
	for at := b.recent.Front(); at != nil; at = at.Next() {
		a := at.Value.(*account)
		b.giveBackAll(a, "policy")
		b.schedule(a)
		if a.refused {
			a.refused, a.notBefore = false, time.Time{}
		}
	}
}

func (b *book) usage() Usage {
	b.mu.Lock()
	defer b.mu.Unlock()
	u := Usage{Keys: len(b.accounts), MaxKeys: b.most}
	for e := b.recent.Front(); e != nil; e = e.Next() {
		a := e.Value.(*account)
		u.Shares, u.Tokens = u.Shares+len(a.held), u.Tokens+a.left
		if a.fallsBack() {
			u.Fallbacks++
		}
	}
	return u
}
