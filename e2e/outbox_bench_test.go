package e2e

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BenchmarkOutbox compares a relay that drains a full table with one caller that sends the same
// entries in Schedule calls of 1,000. The target for the ratio is 0.5. PostgreSQL runs with fsync.
func BenchmarkOutbox(b *testing.B) {
	const rounds = 5
	rows := size(20_000, 100_000)
	o := newOutbox(b, "-c", "fsync=on")
	var direct, relayed, ratios []float64
	rate := func(send func()) float64 {
		start := time.Now()
		send()
		return float64(rows) / time.Since(start).Seconds()
	}
	for round := range rounds {
		directTenant, relayedTenant := "direct"+strconv.Itoa(round), "outbox"+strconv.Itoa(round)
		o.insert("jobs", relayedTenant, "key", rows)
		o.exec("VACUUM admit_outbox")
		o.exec("CHECKPOINT")
		direct = append(direct, rate(func() {
			for i := 0; i < rows; i += 1000 {
				req := &admitv1.ScheduleRequest{Pool: "jobs"}
				for k := range 1000 {
					req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: directTenant, Key: "key" + strconv.Itoa(i+k+1)})
				}
				resp, err := o.api.Schedule(background, req)
				o.check(err)
				if last := resp.GetResults()[999]; last.GetStatus() != admitv1.ScheduleResult_STATUS_SCHEDULED {
					b.Fatalf("direct Schedule: %v", last)
				}
			}
		}))
		relayed = append(relayed, rate(func() { o.drain(0) }))
		o.await(0, "admit_outbox")
		ratios = append(ratios, relayed[round]/direct[round])
	}
	median := func(v []float64) float64 { return slices.Sorted(slices.Values(v))[rounds/2] }
	b.ReportMetric(median(ratios), "relay/direct")
	harness.Figure(b, "median of %d rounds of %d rows: relay %.0f/s, direct %.0f/s, ratio %.2f (target 0.5; rounds %.2f)",
		rounds, rows, median(relayed), median(direct), median(ratios), ratios)
}
