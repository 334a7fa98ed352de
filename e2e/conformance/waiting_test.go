package conformance

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// otherPool has no limits, and is shared by all SDKs.
const otherPool = "other"

func (f *fixture) health() *admitv1.PoolHealth {
	resp, err := f.admin.Status().QueueHealth(f.t.Context(), &admitv1.QueueHealthRequest{Pool: f.pool})
	check(f.t, err)
	return resp.GetPools()[0]
}

func (f *fixture) expectWaiting(n int) {
	f.t.Helper()
	f.eventually("waiters", fmt.Sprint(n), func() string { return fmt.Sprint(f.health().GetWaiting()) })
}

func TestLongWaits(t *testing.T) {
	mark.Slow(t, "keeps calls waiting for over 20 s")
	t.Parallel()
	for _, tc := range []testCase{
		{"long wait keeps its place", behind(envoy), oneSlot, keepsItsPlace},
		{"long wait by socket", sidecarSocket, oneSlot, keepsItsPlace},
	} {
		t.Run(tc.name, tc.runAll)
	}
}

// A wait that takes several calls keeps its position and its age.
func keepsItsPlace(f *fixture) {
	awaitAge := func(age time.Duration) {
		harness.WaitFor(f.t, hangLimit, "a wait of "+age.String(), func() bool { return f.health().GetLanes()[0].GetOldestAge().AsDuration() > age })
	}
	f.do(command{Op: "permit", ID: "held"}, "held started")
	f.do(command{Op: "permit", ID: "first", Wait: 3600})
	awaitAge(7 * time.Second)
	f.do(command{Op: "permit", ID: "second", Wait: 3600})
	f.expectWaiting(2)
	awaitAge(21 * time.Second)
	f.finish("held", "done", "held ok", "first started")
	f.finish("first", "done", "first ok", "second started")
	f.finish("second", "done", "second ok")
}

// frozenBehindBalancer deploys two single nodes, so that an SDK cannot learn a second address. The fault freezes the
// first, and sends new connections to the second.
func frozenBehindBalancer(t *testing.T) deployment {
	first, second := harness.StartNode(t, harness.Folder(t)), harness.StartNode(t, harness.Folder(t))
	deployment{node: second.Addr()}.applyPolicy(t, poolsWith(longLeases)...)
	var backend atomic.Pointer[string]
	backend.Store(new(first.Addr()))
	return deployment{node: first.Addr(), addr: forwardTCP(t, &backend), admin: first.Dial(), fault: func() {
		first.Freeze()
		backend.Store(new(second.Addr()))
	}}
}

// A request's timeout ends before keepalive could notice the frozen node, so it is served only if a health check moved it.
func leavesFrozenNode(f *fixture) {
	f.do(command{Op: "take", ID: "before"}, "before ok")
	f.do(command{Op: "middleware", Timeout: 9})
	f.injectFault()
	f.do(command{Op: "request", ID: "after"}, "after 200")
}
