// Package conformance runs one table of cases against every SDK, on real nodes. See README.md.
package conformance

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// hangLimit only catches hangs. No case asserts how long something takes.
const hangLimit = time.Minute

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		harness.RemoveBinaries()
		os.Exit(code)
	}))
}

// TestConformance starts subtests from goroutines, because the SDKs of a case wait for
// each other and would deadlock under a low -parallel. It fills two cores, so no other test runs with it.
func TestConformance(t *testing.T) {
	mark.Slow(t, "runs each SDK through faults")
	var running sync.WaitGroup
	slots := make(chan struct{}, 5)
	for _, tc := range cases {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(tc.name, tc.runAll)
		})
	}
	running.Wait()
}

// runAll runs a case for all SDKs at once, each in its own pool.
func (tc testCase) runAll(t *testing.T) {
	d := tc.deploy(t)
	d.applyPolicy(t, poolsWith(tc.pool)...)

	var running, beforeFault sync.WaitGroup
	var fault sync.Once
	beforeFault.Add(len(sdks))
	for name := range sdks {
		ready := sync.OnceFunc(beforeFault.Done)
		running.Go(func() {
			defer ready() // also if the subtest fails, skips or is filtered out
			t.Run(name, func(t *testing.T) {
				tc.runOne(t, d, name, func() {
					ready()
					beforeFault.Wait()
					fault.Do(d.fault)
				})
			})
		})
	}
	running.Wait()
}

func (tc testCase) runOne(t *testing.T, d deployment, sdk string, injectFault func()) {
	f := &fixture{pool: sdk, addr: d.addr, admin: d.admin, injectFault: injectFault}
	addr := d.addr
	if d.proxied {
		f.proxy = startProxy(t, addr)
		addr = f.proxy.addr
	}
	if d.front != nil {
		addr = d.front(t)
	}
	f.driver = startDriver(t, append(sdks[sdk](t), sdk), d.environ(addr))
	tc.run(f)
	f.close()
}

// poolsWith returns a pool with these settings for each SDK, and otherPool.
func poolsWith(settings string) []string {
	pools := []string{"name: " + otherPool}
	for name := range sdks {
		pools = append(pools, fmt.Sprintf("name: %s, %s", name, settings))
	}
	return pools
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
