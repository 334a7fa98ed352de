package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/judge"
)

// BenchmarkSharedCalls measures the email guide's service on one node, by the provider's books. It fails if the service uses less
// than 90% of the policy's rate, if login codes wait over 1.5 s at p99, or if the provider gets more than 10 calls in a second
// after the warm-up. Before that, a new worker can delay its calls by more than the policy's margin.
func BenchmarkSharedCalls(b *testing.B) {
	campaign := func(n *notifier) []notification {
		n.setPlan("campaign", "business")
		return emailsOf("campaign", 25_000)
	}
	loads := []struct {
		name           string
		jobs           func(*notifier) []notification
		codes, workers int
	}{
		{"codes=12", campaign, 12, 2},
		{"codes=50", campaign, 50, 2},
		{"free-tenants=3", func(n *notifier) []notification {
			return slices.Concat(campaign(n), emailsOf("free-1", 1000), emailsOf("free-2", 1000), emailsOf("free-3", 1000))
		}, 0, 2},
		{"domains=10", func(n *notifier) []notification {
			n.apply(strings.Replace(n.policy, "  buckets:\n", "  buckets:\n  - {name: domain, scope: KEY, key: domain, capacity: 100, refill: 100, period: 1s}\n", 1))
			jobs := campaign(n)
			for i := range jobs {
				jobs[i].fields = fmt.Sprintf(`, "keys": {"domain": "d%d.example"}`, i%10)
			}
			return jobs
		}, 0, 2},
	}
	for _, language := range workerLanguages {
		b.Run(language+"/tenants=101", func(b *testing.B) {
			n := newNotifier(b, language, 1, -1)
			jobs := emailsOf("large", 100)
			for i := range 100 {
				jobs = append(jobs, emailsOf(fmt.Sprint("small-", i), 4)...)
			}
			n.schedule(jobs)
			n.startWorkers(1)
			n.awaitNoJobs("bulk")
			n.checkBooks()
			b.ReportMetric(float64(len(n.provider.calls())), "calls")
		})
		for _, load := range loads {
			if load.codes == 0 && language != "go" {
				continue // these loads differ only in the engine's work
			}
			b.Run(language+"/"+load.name, func(b *testing.B) {
				n := newNotifier(b, language, 1, -1)
				jobs := load.jobs(n)
				n.startWorkers(load.workers)
				n.schedule(jobs)
				n.measure(b, load.codes)
			})
		}
	}
}

// measure reports 22 s of steady load, which is 20 periods of the provider's bucket.
func (n *notifier) measure(b *testing.B, codesPerSecond int) {
	const warmUp, length = 2 * time.Second, 22 * time.Second
	stopCodes := func() map[string]time.Time { return nil }
	if codesPerSecond > 0 {
		stopCodes = n.sendCodes(codesPerSecond)
	}
	pause(warmUp)
	node := n.cluster.Nodes[0]
	start, cpu := time.Now(), node.CPUTime()
	pause(length)
	end, cpu := time.Now(), node.CPUTime()-cpu
	asked := stopCodes()
	n.awaitNoJobs("urgent")

	var emails, codes, mostCalls, mostAtStart float64
	var waits []time.Duration
	calls := n.provider.calls()
	for i, call := range calls {
		inSecond := slices.IndexFunc(calls[:i+1], func(earlier acceptedCall) bool { return call.at.Sub(earlier.at) < time.Second })
		if count := float64(i + 1 - inSecond); call.at.Before(start) {
			mostAtStart = max(mostAtStart, count)
		} else {
			mostCalls = max(mostCalls, count)
		}
		for _, message := range call.keys {
			since, isCode := asked[message]
			if isCode {
				waits = append(waits, call.at.Sub(since))
			}
			switch {
			case call.at.Before(start) || call.at.After(end):
			case isCode:
				codes++
			default:
				emails++
			}
		}
	}
	const allowed = 10 * 100 / 1.1 // emails a second
	used := 100 * (emails + codes) / end.Sub(start).Seconds() / allowed
	var p99 time.Duration
	if len(waits) > 0 {
		p99 = judge.Percentile(waits, 0.99)
		b.ReportMetric(p99.Seconds(), "code-p99-s")
	}
	b.ReportMetric(emails/end.Sub(start).Seconds(), "emails/s")
	b.ReportMetric(used, "%-used")
	b.ReportMetric(mostAtStart, "most-calls/s-at-start")
	b.ReportMetric(mostCalls, "most-calls/s")
	b.ReportMetric(float64(cpu.Milliseconds())*1000/(emails+codes), "cpu-ms/1000")
	if used < 90 || p99 > 1500*time.Millisecond || mostCalls > 10 {
		b.Errorf("%.1f%% used, a p99 wait of %v and %v calls in a second; want at least 90%%, at most 1.5 s and at most 10", used, p99, mostCalls)
	}
}
