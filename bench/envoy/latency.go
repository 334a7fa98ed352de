package envoy

import (
	"context"
	"errors"

	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
)

// callers is the concurrency at which peak throughput is measured.
const callers = 256

// compareLatency offers both systems the same rate in alternating rounds: half of the
// peer's peak throughput, with evenly spaced calls.
func compareLatency(ctx context.Context, p *run.Plan, admit, peer Side) ([]result.Fact, error) {
	peak, err := peer.measure(ctx, p, load.Closed{Callers: callers, For: p.For})
	if err != nil {
		return nil, err
	}
	offered := load.Open{Rate: peak.Rate() / 2, Callers: callers, For: p.For}
	var ours, theirs []result.Sample
	for range p.Rounds {
		a, err := admit.measure(ctx, p, offered)
		if err != nil {
			return nil, err
		}
		b, err := peer.measure(ctx, p, offered)
		if err != nil {
			return nil, err
		}
		ours, theirs = append(ours, a), append(theirs, b)
	}
	facts := []result.Fact{{What: "Offered rate, half of the reference's peak throughput", Unit: "/s", Rounds: []float64{offered.Rate}}}
	for _, q := range []struct {
		name string
		of   func(result.Sample) float64
	}{
		{"p50", func(s result.Sample) float64 { return s.P50 / 1e3 }},
		{"p99", func(s result.Sample) float64 { return s.P99 / 1e3 }},
	} {
		a := result.Fact{What: q.name + " at that rate: " + admit.System.Name(), Unit: "ms"}
		b := result.Fact{What: q.name + " at that rate: " + peer.System.Name(), Unit: "ms"}
		ratio := result.Fact{What: q.name + " at that rate: ratio of admit to the reference"}
		for i := range ours {
			a.Rounds = append(a.Rounds, q.of(ours[i]))
			b.Rounds = append(b.Rounds, q.of(theirs[i]))
			ratio.Rounds = append(ratio.Rounds, q.of(ours[i])/q.of(theirs[i]))
		}
		facts = append(facts, a, b, ratio)
	}
	return facts, nil
}

// measure runs a load on new connections, after a warm-up that keeps their setup out of the tail.
func (s Side) measure(ctx context.Context, p *run.Plan, l load.Load) (result.Sample, error) {
	op, err := Requests(s.At)(ctx, callers)
	if err != nil {
		return result.Sample{}, err
	}
	load.Closed{Callers: connections, For: p.For / 10}.Run(ctx, op)
	sample, err := run.Measure(ctx, s.System, op, l)
	if err == nil && sample.Failed > 0 {
		err = errors.New(s.System.Name() + ": a call failed: " + sample.Failure)
	}
	return sample, errors.Join(err, op.Close())
}
