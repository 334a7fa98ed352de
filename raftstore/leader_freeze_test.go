package raftstore

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

func TestPermitsOutliveAFreeze(t *testing.T) {
	t.Parallel()
	clk := clock.NewManual(noon)
	n := startNode(t, Config{Dir: t.TempDir()}, clk)
	n.applyPolicy(testPolicy())
	token, frozenTerm := n.mustAcquire("acme"), n.term.Load()

	n.freezes.mu.Lock()
	n.freezes.lastRun = time.Now().Add(-time.Minute)
	clk.Advance(time.Minute) // the tick that would expire the permit is now due
	n.freezes.mu.Unlock()

	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if current := n.term.Load(); current != nil && current != frozenTerm {
			break
		} else if time.Now().After(deadline) {
			t.Fatal("no new term was opened")
		}
	}
	r := n.do(&admission.Renew{Tokens: []admission.Token{token}, TTL: time.Second}).Result.(*admission.RenewResult)
	if left := r.Renewals[0].ExpiresIn; left != 30*time.Second {
		t.Errorf("the permit has %v left, want all of its 30s", left)
	}
	if at, _ := n.now(); at != admission.Instant(time.Minute) {
		t.Errorf("T is %v, want a minute, so that buckets have refilled", time.Duration(at))
	}
}
