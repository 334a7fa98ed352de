// Package sustained keeps a cluster at full load for long enough to include snapshots, log
// compaction and the expiry of request IDs, which short rounds miss.
package sustained

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
)

// Intervals is the number of equal parts in which a run is measured.
const Intervals = 15

const callers = 256

// Measure runs the Go SDK's Do for the given time. A run that fails reports the intervals it completed.
func Measure(ctx context.Context, p *run.Plan, a *admitd.Admit, length time.Duration) ([]result.Fact, []result.Check, error) {
	var r record
	err := r.measure(ctx, p, a, length)
	if len(r.samples) == 0 {
		return nil, nil, err
	}
	return r.facts(), []result.Check{r.check()}, err
}

// record has a sample per interval, and the leader's resident memory in MB at the start and after each.
type record struct {
	samples []result.Sample
	memory  []float64
}

func (r *record) measure(ctx context.Context, p *run.Plan, a *admitd.Admit, length time.Duration) (err error) {
	if err := r.readMemory(ctx, a); err != nil {
		return err
	}
	op, err := sdk.Callers(a.Target, sdk.Do)(ctx, callers)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, op.Close()) }()
	for i := range Intervals {
		s, err := run.Measure(ctx, a, op, load.Closed{Callers: callers, For: length / Intervals})
		if err != nil {
			return err
		}
		if err := r.readMemory(ctx, a); err != nil {
			return err
		}
		r.samples = append(r.samples, s)
		p.Say("sustained: %d of %d: %.0f requests/s, p99 %.0f µs, %d failed, leader %.0f MB",
			i+1, Intervals, s.Rate(), s.P99, s.Failed, r.memory[i+1])
	}
	return nil
}

func (r *record) readMemory(ctx context.Context, a *admitd.Admit) error {
	bytes, err := a.LeaderMetrics(ctx, "process_resident_memory_bytes")
	if err != nil {
		return err
	}
	r.memory = append(r.memory, bytes[0]/1e6)
	return nil
}

func (r *record) facts() []result.Fact {
	fact := func(what, unit string, values ...float64) result.Fact {
		return result.Fact{What: what, Unit: unit, Rounds: values}
	}
	rates, last := result.Of(r.samples, result.Sample.Rate), len(r.samples)-1
	failed, _ := r.failures()
	return []result.Fact{
		fact("Requests, all intervals", "/s", rates...),
		fact("Requests, first interval", "/s", rates[0]),
		fact("Requests, last interval", "/s", rates[last]),
		fact("Requests, slowest interval", "/s", slices.Min(rates)),
		fact("p99, all intervals", "ms", result.Of(r.samples, func(s result.Sample) float64 { return s.P99 / 1e3 })...),
		fact("Leader's resident memory at the start", "MB", r.memory[0]),
		fact("Leader's resident memory after the first interval", "MB", r.memory[1]),
		fact("Leader's resident memory halfway", "MB", r.memory[len(r.memory)/2]),
		fact("Leader's resident memory at the end", "MB", r.memory[last+1]),
		fact("Failed calls", "", float64(failed)),
	}
}

func (r *record) check() result.Check {
	c := result.Check{What: "no call failed"}
	if failed, example := r.failures(); failed > 0 {
		c.Wrong = fmt.Sprintf("%d failed, one with %s", failed, example)
	}
	return c
}

func (r *record) failures() (count int64, example string) {
	for _, s := range r.samples {
		if s.Failed > 0 {
			count, example = count+s.Failed, s.Failure
		}
	}
	return count, example
}
