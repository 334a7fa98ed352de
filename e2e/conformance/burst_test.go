package conformance

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const fiftySlots = longLeases + "max_active: 50"

var burstCases = []testCase{
	{"direct", directNode, fiftySlots, burst(20_000)},
	{"nginx", behind(nginx), fiftySlots, burst(20_000)},
	{"HAProxy", behind(haproxy), fiftySlots, burst(20_000)},
	{"Envoy", behind(envoy), fiftySlots, burst(20_000)},
	{"sidecar", sidecarSocket, fiftySlots, burst(5000)},
	{"nginx without sessions", unary(behind(nginx)), fiftySlots, burst(2000)},
	{"many workers", behind(haproxy), oneSlot, manyWorkers},
	{"blocked pool", behind(haproxy), oneSlot, blockedPool},
	{"blocked pool without sessions", unary(behind(haproxy)), oneSlot, blockedPool},
}

// TestBursts runs one SDK at a time, and before TestConformance, because each takes all of the CPU. Several at once
// starve each other beyond the SDKs' default timeouts, which the cases keep.
func TestBursts(t *testing.T) {
	mark.Nightly(t, "bursts of 20,000 calls need an idle machine")
	for _, tc := range burstCases {
		t.Run(tc.name, func(t *testing.T) {
			d := tc.deploy(t)
			d.applyPolicy(t, poolsWith(tc.pool)...)
			for _, sdk := range slices.Sorted(maps.Keys(sdks)) {
				t.Run(sdk, func(t *testing.T) { tc.runOne(t, d, sdk, nil) })
			}
		})
	}
}

func directNode(t *testing.T) deployment {
	d := singleNode(t)
	d.proxied = false
	return d
}

func unary(deploy func(*testing.T) deployment) func(*testing.T) deployment {
	return func(t *testing.T) deployment {
		d := deploy(t)
		d.env = append(d.env, "DRIVER_UNARY=1")
		return d
	}
}

// A new client starts many more permits than it has streams. All finish, and none is left behind.
func burst(count int) func(*fixture) {
	return func(f *fixture) {
		f.patience = 4 * hangLimit
		f.do(command{Op: "burst", ID: "all", Count: count, Tenants: 10}, "all ok")
		if h := f.health(); h.GetActive() != 0 || h.GetWaiting() != 0 {
			f.t.Errorf("%d permits and %d waiters are left", h.GetActive(), h.GetWaiting())
		}
	}
}

// While many tenants wait for a slot that the client holds, it can use another pool and release the slot.
func blockedPool(f *fixture) {
	f.do(command{Op: "permit", ID: "held"}, "held started")
	f.do(command{Op: "burst", ID: "blocked", Count: 400, Tenants: 300})
	harness.WaitFor(f.t, hangLimit, "more waiters than streams", func() bool { return f.health().GetWaiting() > 100 })
	f.do(command{Op: "burst", ID: "other", Count: 100, Tenants: 2, Pool: otherPool}, "other ok")
	f.finish("held", "done", "held ok", "blocked ok")
}

// More idle workers than a connection has streams keep no other call from being sent.
func manyWorkers(f *fixture) {
	const ttl = 8 // ends before the first polls do
	stopped := []string{"stopping"}
	f.do(command{Op: "permit", ID: "held", TTL: ttl}, "held started")
	for range 250 {
		f.do(command{Op: "work", ID: "worker", Concurrency: 1})
		stopped = append(stopped, "worker ok")
	}
	time.Sleep(ttl * time.Second) // the permit needs its renewals
	f.finish("held", "done", "held ok")
	f.do(command{Op: "stop"}, stopped...)
}
