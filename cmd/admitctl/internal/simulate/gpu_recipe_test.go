package simulate

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// Under the GPU recipe's own policy, three tenants whose jobs differ in size and length each get about a third of a day's GPU time.
func TestGPURecipeSharesGPUTimeEvenly(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/concurrency.md")
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, _ := strings.Cut(string(page), "# gpus.yaml\npolicy:\n")
	policy, _, _ := strings.Cut(recipe, "tests:")

	for name, c := range map[string]struct {
		costs func(gpus, minutes int) string
		even  bool
	}{
		"GPUs times minutes":   {func(gpus, minutes int) string { return fmt.Sprintf("cost: %d", gpus*minutes) }, true},
		"a corrected estimate": {func(gpus, minutes int) string { return fmt.Sprintf("cost: %d, actual_cost: %d", gpus*30, gpus*minutes) }, true},
		"GPUs alone":           {func(gpus, _ int) string { return fmt.Sprintf("cost: %d", gpus) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			report := replay(t, policy, gpuWorkload(c.costs)).report(0)
			if even := len(report.Breaches()) == 0; even != c.even {
				t.Errorf("even shares: got %v, want %v", even, c.even)
			}
			t.Log(report.Checks)
		})
	}
}

// gpuWorkload expects each tenant's jobs to fill 29% to 34% of eight GPUs: a third, less the time for which GPUs are
// kept idle for a large job. It counts jobs, so the measure does not depend on their cost.
func gpuWorkload(costs func(gpus, minutes int) string) string {
	const gpuMinutes = 8 * 24 * 60
	streams, expect := "", ""
	for i, job := range []struct{ gpus, minutes int }{{1, 5}, {1, 60}, {4, 15}} {
		wholeDay := gpuMinutes / (job.gpus * job.minutes)
		streams += fmt.Sprintf("\n- {name: s%d, tenant: t%[1]d, costs: {gpu: %d}, %s, work: %dm, arrivals: {burst: {count: %d}}}",
			i, job.gpus, costs(job.gpus, job.minutes), job.minutes, wholeDay)
		expect += fmt.Sprintf("\n- grants: {tenant: t%d, between: [%d, %d]}", i, wholeDay*29/100, wholeDay*34/100)
	}
	return fmt.Sprintf(`
duration: 24h
workers: [{name: w, kind: long_poll, count: 1, max_items: 100, ttl: 1h}]
streams:%s
expect:%s`, streams, expect)
}
