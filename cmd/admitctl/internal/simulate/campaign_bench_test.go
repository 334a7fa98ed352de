package simulate

import (
	"fmt"
	"testing"
)

// BenchmarkCampaign simulates the campaign guide's policy, in which a thousand emails take a second.
func BenchmarkCampaign(b *testing.B) {
	policy := readFile(b, campaignPolicy)
	for _, emails := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(emails), func(b *testing.B) {
			workload := fmt.Sprintf(`
duration: %ds
drain: 1m
streams:
- {name: june, tenant: acme, plan: business, category: newsletter, arrivals: {burst: {count: %d}}, work: 300ms}
- {name: shipped, tenants: {prefix: shop, count: 100}, category: notification, arrivals: {poisson: {rate: 0.2}}, work: 300ms}
- {name: codes, tenants: {prefix: bank, count: 10}, category: login-code, arrivals: {poisson: {rate: 0.5}}, work: 300ms}
workers: [{name: senders, kind: long_poll, count: 2, max_items: 5}]
expect: [{left: {at_most: 0}}, {bucket_bound: true}]`, emails/800, emails)
			w, err := Parse("workload.yaml", []byte(workload), loadPolicy(b, policy))
			if err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				report, err := w.Run(b.Context(), 0)
				if err != nil {
					b.Fatal(err)
				}
				for _, c := range report.Breaches() {
					b.Errorf("line %d: %s", c.Line, c)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*emails), "µs/email")
		})
	}
}
