package simulate

import (
	"fmt"
	"io"
	"slices"
)

// FinishReport is the time from when a lane's jobs were first due until they were done, retries included.
//
// Its quantiles are over all jobs, so that dropping the slow ones cannot improve them. Unfinished jobs rank after
// those that are done, and failed jobs last. A quantile that falls on one is "unfinished" or "never".
type FinishReport struct {
	Jobs int64 `json:"jobs" yaml:"jobs"`
	// Failed counts the jobs that were given up, and the directly acquired jobs that failed, which are not retried.
	Failed int64  `json:"failed" yaml:"failed"`
	Left   int64  `json:"left" yaml:"left"`
	P50    string `json:"p50" yaml:"p50"`
	P99    string `json:"p99" yaml:"p99"`
	Max    string `json:"max" yaml:"max"`
}

// finishReport returns nil for a lane without jobs, and in a replay, whose requests are not retried.
func (r *run) finishReport(ln *lane) *FinishReport {
	if r.playback != nil {
		return nil
	}
	var f FinishReport
	var times durations
	for _, s := range r.sources {
		if s.lane == ln {
			f.Jobs += s.jobs
			f.Left += s.jobs - s.done - s.dead
			times = append(times, s.finishTimes...)
		}
	}
	if f.Jobs == 0 {
		return nil
	}
	slices.Sort(times)
	done := int64(len(times))
	f.Failed = f.Jobs - f.Left - done
	quantile := func(q float64) string {
		switch i := quantileIndex(q, int(f.Jobs)); {
		case i < len(times):
			return shortSpan(times[i])
		case int64(i) < done+f.Left:
			return "unfinished"
		default:
			return "never"
		}
	}
	f.P50, f.P99, f.Max = quantile(0.5), quantile(0.99), quantile(1)
	return &f
}

func (p *PoolReport) writeFinishTimes(w io.Writer) {
	header := "\nLANE\tJOBS\tFAILED\tLEFT\tDUE TO DONE P50\tP99\tMAX\n"
	for _, l := range p.Lanes {
		if f := l.Finish; f != nil {
			fmt.Fprintf(w, "%s%s\t%d\t%d\t%d\t%s\t%s\t%s\n", header, l.Lane, f.Jobs, f.Failed, f.Left, f.P50, f.P99, f.Max)
			header = ""
		}
	}
}
