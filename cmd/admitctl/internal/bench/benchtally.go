package bench

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"go.yaml.in/yaml/v4"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

// tally counts responses in constant memory.
type tally struct {
	asked, granted, unreleased atomic.Int64

	mu           sync.Mutex
	latency      *hdrhistogram.Histogram // nanoseconds, to three significant digits
	shed, failed map[string]int64        // shed by reason, failed by gRPC code
	last         error
}

func newTally() *tally {
	return &tally{latency: hdrhistogram.New(1, math.MaxInt64, 3), shed: map[string]int64{}, failed: map[string]int64{}}
}

func (t *tally) count(d client.Decision, err error, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.failed[status.Code(err).String()]++
		t.last = err
		return
	}
	_ = t.latency.RecordValue(max(int64(took), 0)) // the histogram covers every duration
	if d.Permit != nil {
		t.granted.Add(1)
	} else {
		t.shed[cli.APIName(d.Shed.GetReason(), "REASON_")]++
	}
}

// responses returns the number of requests granted or shed so far.
func (t *tally) responses() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latency.TotalCount()
}

// benchReport is the result of a load test. Durations are in seconds.
type benchReport struct {
	Seconds    float64      `json:"seconds" yaml:"seconds"`
	Asked      int64        `json:"asked" yaml:"asked"`
	Unsent     int64        `json:"unsent" yaml:"unsent"`
	Unreleased int64        `json:"unreleased" yaml:"unreleased"`
	Outcomes   []benchCount `json:"outcomes" yaml:"outcomes"`
	Latency    benchLatency `json:"latency" yaml:"latency"`
}

// benchCount is the number of requests with one outcome: GRANTED, SHED with a reason, or ERROR with
// a gRPC code.
type benchCount struct {
	Outcome   string  `json:"outcome" yaml:"outcome"`
	Why       string  `json:"why,omitempty" yaml:"why,omitempty"`
	Count     int64   `json:"count" yaml:"count"`
	PerSecond float64 `json:"per_second" yaml:"per_second"`
}

// benchLatency holds latency percentiles, in seconds, of granted and shed requests. Errors are
// excluded.
type benchLatency struct {
	P50  float64 `json:"p50" yaml:"p50"`
	P99  float64 `json:"p99" yaml:"p99"`
	P999 float64 `json:"p99_9" yaml:"p99_9"`
	Max  float64 `json:"max" yaml:"max"`
}

// report summarizes a run that lasted for took. It does not lock, so call it only after all callers
// have returned.
func (t *tally) report(took time.Duration) *benchReport {
	percentile := func(p float64) float64 { return time.Duration(t.latency.ValueAtPercentile(p)).Seconds() }
	r := &benchReport{
		Seconds: took.Seconds(), Asked: t.asked.Load(), Unreleased: t.unreleased.Load(),
		Latency: benchLatency{P50: percentile(50), P99: percentile(99), P999: percentile(99.9), Max: percentile(100)},
	}
	add := func(outcome, why string, n int64) {
		r.Outcomes = append(r.Outcomes, benchCount{outcome, why, n, float64(n) / took.Seconds()})
	}
	add("GRANTED", "", t.granted.Load())
	for _, of := range []struct {
		outcome string
		by      map[string]int64
	}{{"SHED", t.shed}, {"ERROR", t.failed}} {
		most := func(a, b string) int { return cmp.Or(cmp.Compare(of.by[b], of.by[a]), cmp.Compare(a, b)) }
		for _, why := range slices.SortedFunc(maps.Keys(of.by), most) {
			add(of.outcome, why, of.by[why])
		}
	}
	return r
}

// printBench prints a report in the --output format.
func (a *app) printBench(r *benchReport) error {
	var data []byte
	var err error
	switch a.Output {
	case cli.OutputJSON:
		data, err = json.MarshalIndent(r, "", "  ")
		data = append(data, '\n')
	case cli.OutputYAML:
		data, err = yaml.Marshal(r)
	default:
		a.benchText(r)
		return nil
	}
	if err != nil {
		return fmt.Errorf("writing the report: %w", err)
	}
	_, err = a.Stdout.Write(data)
	return err
}

func (a *app) benchText(r *benchReport) {
	cli.Table(a.Stdout, "OUTCOME WHY COUNT PER_SECOND", func(row func(...any)) {
		for _, c := range r.Outcomes {
			row(c.Outcome, c.Why, c.Count, fmt.Sprintf("%.1f", c.PerSecond))
		}
	})
	if r.Unsent > 0 {
		fmt.Fprintf(a.Stdout, "unsent: %d were due and no caller was free\n", r.Unsent)
	}
	seconds := func(s float64) string { return cli.Rough(durationpb.New(time.Duration(s * float64(time.Second)))) }
	fmt.Fprintf(a.Stdout, "answers took: p50 %s, p99 %s, p99.9 %s, at most %s\n",
		seconds(r.Latency.P50), seconds(r.Latency.P99), seconds(r.Latency.P999), seconds(r.Latency.Max))
}
