package raftstore

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// fullNode returns a node whose pool has just refused for want of a slot, and the token of one.
func fullNode(t *testing.T) (n *node, held admission.Token) {
	n = startNode(t, Config{Dir: t.TempDir()}, clock.NewManual(noon))
	n.applyPolicy(testPolicy())
	for range testPolicy().Pools[0].MaxActive {
		held = n.mustAcquire("acme")
	}
	if n.acquire("acme").Decision.Shed == nil {
		t.Fatal("the pool is not full")
	}
	return n, held
}

func TestWhoComesTooLateForTheLastSlotIsNotLogged(t *testing.T) {
	n, held := fullNode(t)
	n.release(held)
	before := n.index()
	// All see the free slot, and fill three entries. The first one takes it.
	for i, got := range n.submit(slices.Repeat([]admission.Op{acquireOp("acme")}, 3*maxEntryRows)...) {
		if got.err != nil || got.Decision.Granted() != (i == 0) || got.answer.Shedding == nil {
			t.Fatalf("request %d: %+v, %v", i, got.answer, got.err)
		}
	}
	if logged := n.index() - before; logged != 1 {
		t.Errorf("%d entries were logged", logged)
	}
}

func TestWhatARefusalWouldLoseIsLogged(t *testing.T) {
	n, _ := fullNode(t)
	var q queue
	mustPush(t, &q, acquireOp("late"), releaseOp(),
		&admission.Acquire{Pool: "mail", Tenant: "waits", Cost: 1, MaxWait: time.Second},
		&admission.Acquire{Pool: "mail", Tenant: "reports", Cost: 1, Backlog: 5})
	items := n.term.Load().winnow(q.fill(noon))
	if got, want := order(items), "leases: grants:waits grants:reports"; got != want {
		t.Errorf("logged %q, want %q", got, want)
	}
}

func TestOfThoseWhoContendOnlyTheWinnerIsLogged(t *testing.T) {
	n, held := fullNode(t)
	n.release(held)
	urgent := &admission.Acquire{Pool: "mail", Tenant: "other", Category: "otp", Cost: 1}
	for i, got := range n.submit(acquireOp("acme"), acquireOp("acme"), urgent, acquireOp("other")) {
		wins := i == 2
		if got.err != nil || got.Decision.Granted() != wins || (got.answer.Position != OffLog) != wins {
			t.Errorf("request %d: %+v, %v", i, got.answer, got.err)
		}
	}
}

func TestWhoWasSetAsideInVainIsLoggedNext(t *testing.T) {
	n, held := fullNode(t)
	n.release(held)
	wider := testPolicy()
	wider.Pools[0].MaxActive++
	got := n.submit(acquireOp("acme"), acquireOp("acme"), admission.ApplyPolicy{Policy: wider, ExpectedRevision: admission.AnyRevision})
	if second := got[1]; second.err != nil || !second.Decision.Granted() || second.answer.Index != got[0].answer.Index+1 {
		t.Errorf("%+v, %v", second.answer, second.err)
	}
}
