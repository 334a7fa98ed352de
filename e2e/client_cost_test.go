package e2e

import (
	"context"
	"math"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
)

// fromManyCallers makes n calls from 256 goroutines.
func fromManyCallers(t testing.TB, n int, call func(client.Work) error) {
	var made atomic.Int64
	var callers sync.WaitGroup
	for i := range 256 {
		w := client.Work{Pool: "p", Tenant: "tenant-" + strconv.Itoa(i%100)}
		callers.Go(func() {
			for made.Add(1) <= int64(n) {
				if err := call(w); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}

// commonCalls go to a node in another process, so that only the client's allocations count.
func commonCalls(t testing.TB) (*harness.Node, map[string]func(client.Work) error) {
	node, c := dialOpenPool(t)
	return node, map[string]func(client.Work) error{
		"Take": func(w client.Work) error { return c.Take(t.Context(), w) },
		"Do": func(w client.Work) error {
			return c.Do(t.Context(), w, func(context.Context, *client.Permit) error { return nil })
		},
	}
}

// dialOpenPool starts a node whose limits do not bind.
func dialOpenPool(t testing.TB) (*harness.Node, *client.Client) {
	dir := harness.Folder(t)
	node := harness.NewNode(t, dir)
	harness.With("--policy-file", savePagePolicy(t, dir,
		"pools: [{name: p, max_active: 1000, buckets: [{name: b, scope: POOL, capacity: 1000000, refill: 1000000, period: 1s}]}]"))(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	c, err := client.Dial(node.Addr()) // node.Dial sets dial options, which make calls unary
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return node, c
}

// This test is not parallel, because it counts the allocations of the whole process. A call that is slow or
// alone makes timers and contexts, so the best round counts.
func TestTheGoClientsAllocations(t *testing.T) {
	const calls = 3000
	limits := map[string]uint64{"Take": 15, "Do": 45} // about 8 and 34 on an idle machine
	_, common := commonCalls(t)
	for name, call := range common {
		best := uint64(math.MaxUint64)
		for round := 0; round < 30 && best > limits[name]; round++ {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			fromManyCallers(t, calls, call)
			runtime.ReadMemStats(&after)
			best = min(best, (after.Mallocs-before.Mallocs)/calls)
		}
		if harness.Figure(t, "%s: %d allocations", name, best); best > limits[name] {
			t.Errorf("%s makes %d allocations, want at most %d", name, best, limits[name])
		}
	}
}

// BenchmarkTheGoClientsCPU compares the CPU time of the callers' process with that of the node.
func BenchmarkTheGoClientsCPU(b *testing.B) {
	node, common := commonCalls(b)
	for name, call := range common {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			own, theirs := harness.CPUTime(b, os.Getpid()), node.CPUTime()
			fromManyCallers(b, b.N, call)
			own, theirs = harness.CPUTime(b, os.Getpid())-own, node.CPUTime()-theirs
			b.ReportMetric(float64(own.Microseconds())/float64(b.N), "client-µs/op")
			b.ReportMetric(float64(own)/float64(max(theirs, 1)), "client/node")
		})
	}
}

// BenchmarkRefundableRequests compares the throughput of the middleware's rate-only request with the alternatives.
func BenchmarkRefundableRequests(b *testing.B) {
	_, c := dialOpenPool(b)
	kinds := map[string]func(*client.Work){
		"middleware":   func(w *client.Work) { w.Settle, w.ReleaseOptional = true, true },
		"two-calls":    func(w *client.Work) { w.Settle = true },
		"take":         func(*client.Work) {},
		"take-with-id": func(w *client.Work) { w.RequestID = c.NewRetryID(0) },
	}
	took := map[string]time.Duration{}
	for b.Loop() {
		for name, set := range kinds {
			began := time.Now()
			fromManyCallers(b, 10_000, func(w client.Work) error {
				w.RateOnly, w.ReportLimits = true, true
				set(&w)
				return c.TryDo(b.Context(), w, func(context.Context, *client.Permit) error { return nil })
			})
			took[name] += time.Since(began)
		}
	}
	for _, name := range []string{"two-calls", "take", "take-with-id"} {
		b.ReportMetric(took[name].Seconds()/took["middleware"].Seconds(), "ratio-to-"+name)
	}
}
