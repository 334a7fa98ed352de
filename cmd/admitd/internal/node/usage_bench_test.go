package node

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/client"
)

// BenchmarkLedger gives the throughput of metered calls with a ledger, as a ratio to that without. The two take turns.
func BenchmarkLedger(b *testing.B) {
	const callers, calls = 256, 40
	buckets := "buckets: ["
	for _, meter := range []string{"input", "output", "money"} {
		buckets += fmt.Sprintf("{name: %s, meter: %[1]s, scope: POOL, capacity: 1000000000, refill: 1000000000, period: 1s},", meter)
	}
	n, err := Start(b.Context(), withPolicy(b, "pools: [{name: plain, "+buckets+"]}, {name: billed, usage: {by: [model]}, "+buckets+"]}]"), slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(n.Stop)
	c, err := client.Dial(n.GRPCAddr())
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	costs := client.Amounts{"input": 100, "output": 10, "money": 300}
	round := func(pool string) time.Duration {
		began := time.Now()
		var running sync.WaitGroup
		for i := range callers {
			running.Go(func() {
				for call := range calls {
					w := client.Work{Pool: pool, Tenant: strconv.Itoa(i), Costs: &costs, Keys: &client.Keys{"model": strconv.Itoa(call % 5)}}
					if err := c.Do(b.Context(), w, func(_ context.Context, p *client.Permit) error { p.SetActualCosts(costs); return nil }); err != nil {
						b.Error(err)
					}
				}
			})
		}
		running.Wait()
		return time.Since(began)
	}
	var plain, billed time.Duration
	for b.Loop() {
		plain += round("plain")
		billed += round("billed") + round("billed")
		plain += round("plain")
	}
	b.ReportMetric(plain.Seconds()/billed.Seconds(), "on/off")
}
