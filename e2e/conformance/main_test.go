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
// each other and would deadlock under a low -parallel.
func TestConformance(t *testing.T) {
	t.Parallel()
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
	var pools []string
	for name := range sdks {
		pools = append(pools, fmt.Sprintf("name: %s, %s", name, tc.pool))
	}
	d.applyPolicy(t, pools...)

	var running, beforeFault sync.WaitGroup
	var fault sync.Once
	beforeFault.Add(len(sdks))
	for name, driverArgs := range sdks {
		ready := sync.OnceFunc(beforeFault.Done)
		running.Go(func() {
			defer ready() // also if the subtest fails, skips or is filtered out
			t.Run(name, func(t *testing.T) {
				f := &fixture{pool: name, admin: d.admin, injectFault: func() {
					ready()
					beforeFault.Wait()
					fault.Do(d.fault)
				}}
				addr := d.addr
				if d.proxied {
					f.proxy = startProxy(t, addr)
					addr = f.proxy.addr
				}
				f.driver = startDriver(t, append(driverArgs(t), name), d.environ(addr))
				tc.run(f)
				f.close()
			})
		})
	}
	running.Wait()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
