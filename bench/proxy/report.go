package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/bench/internal/pagepart"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/result"
)

// report is one run.
type report struct {
	options
	machine     machine.Machine
	at          time.Time
	loadAverage float64
	flush       machine.Flush
	versions    [sides]string
	comparisons []comparison
	// memory is in bytes, and 0 for a proxy that did not complete the streams.
	memory      [sides]int64
	freshMemory int64
}

func (r report) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Measured %s on %s (%d cores). Versions: admit (%s); LiteLLM (%s, `--num_workers %d`).\n",
		r.at.Format(time.DateOnly), r.machine.CPU, r.machine.Cores, r.versions[admit], r.versions[peer], r.workers)
	fmt.Fprintf(&b, "Disk fsync: p50 %v, p99 %v. Load average before the run: %.1f. Throughput has %d rounds of %v, and the %s streams send for %v.\n\n",
		r.flush.P50.Round(time.Microsecond), r.flush.P99.Round(time.Microsecond), r.loadAverage, r.rounds, r.round, pagepart.Thousands(streams), r.hold)
	row := func(cells ...string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
	row("Measurement", "Mock alone", "ReverseProxy", "admit", "LiteLLM", "Ratio of admit to ReverseProxy", "To LiteLLM")
	b.WriteString("|---|---|---|---|---|---|---|\n")
	for _, c := range r.comparisons {
		kind := "Non-streaming"
		if c.stream {
			kind = "Streaming"
		}
		row(kind+": requests/s", rate(c.rates[direct]), rate(c.rates[bare]), rate(c.rates[admit]), rate(c.rates[peer]),
			ratio(c.rates[admit], c.rates[bare]), ratio(c.rates[admit], c.rates[peer]))
		for _, percent := range []float64{50, 99} {
			base := c.latency[direct].Quantile(percent / 100)
			added := func(side int) string { return signed(c.latency[side].Quantile(percent/100) - base) }
			row(fmt.Sprintf("%s: p%.0f latency of %s calls", kind, percent, pagepart.Thousands(float64(len(c.latency[direct].Took)))),
				millis(base), added(bare), added(admit), added(peer), "", "")
		}
	}
	theirs, less := "Did not complete", ""
	if r.memory[peer] > 0 {
		theirs, less = megabytes(r.memory[peer]), "**"+pagepart.Figure(float64(r.memory[admit])/float64(r.memory[peer]))+"**"
	}
	row("Peak RSS: the loads above, then the streams", "", "", megabytes(r.memory[admit]), theirs, "", less)
	row("Peak RSS: only the streams", "", "", megabytes(r.freshMemory), "", "", "")
	return b.String()
}

func ratio(ours, theirs []float64) string {
	r := result.RatioOf(ours, theirs)
	return fmt.Sprintf("**%s** (%s)", pagepart.Figure(r.Median), pagepart.Range(r.Least, r.Greatest))
}

func rate(rounds []float64) string {
	return fmt.Sprintf("%s (%s)", pagepart.Figure(result.Median(rounds)), pagepart.Range(slices.Min(rounds), slices.Max(rounds)))
}

func millis(d time.Duration) string { return pagepart.Figure(d.Seconds()*1000) + " ms" }

func signed(d time.Duration) string {
	if d < 0 {
		return millis(d)
	}
	return "+" + millis(d)
}

func megabytes(bytes int64) string { return pagepart.Figure(float64(bytes)/1e6) + " MB" }
