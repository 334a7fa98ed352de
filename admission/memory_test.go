package admission

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/idempotency"
)

// A released permit is known as such for ten minutes; then its token says no more
// than one that was never granted.
func TestReleasedPermitsAreRememberedForTheWindow(t *testing.T) {
	s := tell(t, PoolPolicy{})
	p := s.granted("a")
	s.release(p.Token)
	s.wait(idempotency.Window - 1)
	want(t, "just inside the window", s.release(p.Token).Result, LeaseAlreadyReleased)
	renewed := s.do(&Renew{Tokens: []Token{p.Token}})[0].(*RenewResult)
	want(t, "renewing it", renewed.Renewals[0].Result, LeaseAlreadyReleased)
	want(t, "whose it was", renewed.Tenant, "a")
	s.wait(1)
	want(t, "after the window", s.release(p.Token).Result, LeaseLost)
	want(t, "rows left", s.permits.ended.Len(), 0)
}

// As many are remembered as the limit says, the youngest.
func TestReleasedPermitsAreLimited(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{EndedPermits: 2}})
	var tokens []Token
	for range 3 {
		tokens = append(tokens, s.granted("a").Token)
	}
	for _, token := range tokens {
		s.release(token)
	}
	for i, wanted := range []LeaseResult{LeaseLost, LeaseAlreadyReleased, LeaseAlreadyReleased} {
		want(t, "release again", s.release(tokens[i]).Result, wanted)
	}
}

// No log entry forgets more than its bound; those beyond the window that are still
// there count as forgotten.
func TestForgettingIsBounded(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	var asks []Op
	for i := range forgetBatch + 10 {
		asks = append(asks, &Acquire{Pool: "p", Tenant: "a", Cost: 1, RequestID: string(rune('a'+i%26)) + string(rune('0'+i/26))})
	}
	s.do(asks...)
	s.wait(idempotency.Window)
	want(t, "ids after one entry", s.requestIDs(), 10)
	last := asks[len(asks)-1].(*Acquire)
	s.wait(0)
	want(t, "ids after two", s.requestIDs(), 0)
	want(t, "replayed", s.acquire(last).Replayed, false)
	check(t, s.State)
}

// A request id whose time is over may be used again before it is forgotten.
func TestAnIDOfBeforeIsReplaced(t *testing.T) {
	s := tell(t, PoolPolicy{})
	ask := &Acquire{Pool: "p", Tenant: "a", Cost: 1, RequestID: "id"}
	s.acquire(ask)
	s.wait(idempotency.Window + time.Second)
	want(t, "replayed", s.acquire(ask).Replayed, false)
	s.wait(idempotency.Window - 1)
	want(t, "replayed within its own window", s.acquire(ask).Replayed, true)
}
