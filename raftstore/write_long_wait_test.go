package raftstore

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

const testCallWait = 10 * time.Second

// askLong makes one call of an hour's wait in the background.
func (n *node) askLong(id string) <-chan asked { return n.submitLong(waitOp("acme", id, time.Hour)) }

func (n *node) submitLong(op *admission.Acquire) <-chan asked {
	done := make(chan asked, 1)
	n.Submit(n.t.Context(), &Submission{
		Request: Request{Op: op, CallWait: testCallWait},
		Done: func(a Answer, err error) {
			result, _ := a.Result.(*admission.AcquireResult)
			done <- asked{a, result, err}
		},
	})
	return done
}

// waitOneCall makes a call that must end with the request still queued.
func (n *node) waitOneCall(clk *clock.Manual, id string) {
	n.t.Helper()
	call := n.askLong(id)
	n.waitWaiting(1, 1)
	clk.Advance(testCallWait)
	if a := told(n.t, call); a.err != nil || !a.answer.Queued || a.Decision.Shed.Reason != admission.PoolCap || a.answer.Shedding == nil {
		n.t.Fatalf("got %+v, want it queued for POOL_CAP", a)
	}
}

// fillForHours is fill with permits that outlast the test.
func (n *node) fillForHours() []admission.Token {
	held := n.fill()
	if _, err := n.Do(n.t.Context(), Request{Op: &admission.Renew{Tokens: held, TTL: 3 * time.Hour}}); err != nil {
		n.t.Fatal(err)
	}
	return held
}

func TestLongWaitKeepsItsPlaceAndAge(t *testing.T) {
	t.Parallel()
	n, clk := startMail(t, Config{})
	held := n.fillForHours()
	for range 70 { // longer than request IDs are remembered
		n.waitOneCall(clk, "first")
	}
	n.askLong("second")
	n.waitWaiting(2, 1)
	first := n.askLong("first")
	n.waitWaiting(2, 2)
	n.release(held[0])
	if a := told(t, first); a.err != nil || !a.Decision.Granted() || a.answer.Waited != 70*testCallWait {
		t.Fatalf("got %+v, want a grant after %v", a, 70*testCallWait)
	}
}

func TestGrantBetweenCallsIsReplayed(t *testing.T) {
	t.Parallel()
	n, clk := startMail(t, Config{})
	held := n.fillForHours()
	n.waitOneCall(clk, "first")
	n.askLong("second")
	n.waitWaiting(2, 1)
	n.release(held[0])
	if a := told(t, n.askLong("first")); a.err != nil || !a.Decision.Replayed || a.Decision.Permit.State != admission.PermitLive {
		t.Fatalf("got %+v, want the live permit", a)
	}
}

func TestLongWaitEndsWithoutANextCall(t *testing.T) {
	t.Parallel()
	n, clk := startMail(t, Config{})
	held := n.fillForHours()
	n.waitOneCall(clk, "gone")
	clk.Advance(betweenCalls)
	n.eventually("the wait is forgotten", func(*admission.State, admission.Instant, admission.Wall) bool {
		ws := n.term.Load().waits
		ws.mu.Lock()
		defer ws.mu.Unlock()
		return len(ws.byName)+len(ws.byKey)+ws.timers.running.Len() == 0
	})
	n.release(held[0])
	n.mustAcquire("other")
	n.waitsEnd(clk, 5*time.Second)
}

func TestShortCallDoesNotLastAsLongAsItsWaiter(t *testing.T) {
	t.Parallel()
	n, clk := startMail(t, Config{})
	n.fillForHours()
	n.waitOneCall(clk, "first")
	short := n.ask(t.Context(), waitOp("acme", "first", time.Second))
	n.waitWaiting(1, 1)
	clk.Advance(time.Second)
	if a := told(t, short); a.err != nil || !a.answer.Queued {
		t.Fatalf("got %+v, want it still queued", a)
	}
}

func TestLongWaitKeepsItsSetAside(t *testing.T) {
	t.Parallel()
	n, clk := startMail(t, Config{})
	policy := testPolicy()
	policy.Pools[0].Buckets = []admission.BucketPolicy{{Name: "slow", Scope: admission.ScopePool, Capacity: 100, Refill: 1, Period: time.Second}}
	n.applyPolicy(policy)
	take := func(cost int64) bool {
		n.release(admission.Token{}) // follows any detachment through the log
		return told(t, n.ask(t.Context(), &admission.Acquire{Pool: "mail", Tenant: "small", Cost: cost, RateOnly: true})).Decision.Granted()
	}
	take(100)
	for call := range 10 {
		large := waitOp("acme", "large", time.Hour)
		large.Cost = 95
		done := n.submitLong(large)
		n.waitWaiting(1, 1)
		if call == 9 {
			n.waitsEnd(clk, 5*time.Second)
			if a := told(t, done); !a.Decision.Granted() {
				t.Fatalf("got %+v after 95 s", a)
			}
			return
		}
		if clk.Advance(testCallWait); !told(t, done).answer.Queued || take(1) {
			t.Fatalf("it lost its tokens after call %d", call)
		}
	}
}
