package envoy

import (
	"context"
	"errors"
	"slices"

	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// callers is the concurrency at which peak throughput is measured.
const callers = 256

// contender is one system with one kind of request.
type contender struct {
	name    string
	system  system.System
	open    system.Open
	samples []result.Sample
}

// compareLatency offers admit, with and without leased tokens, and its peer the same rate in
// alternating rounds: half of the peer's peak throughput, with evenly spaced calls.
func compareLatency(ctx context.Context, p *run.Plan, admit, peer Side) ([]result.Fact, error) {
	logged := &contender{name: admit.System.Name(), system: admit.System, open: Requests(admit.At)}
	leased := &contender{name: admit.System.Name() + ", leased tokens", system: admit.System, open: load.Warmed(LeasedRequests(admit.At), LeaseWarmUp)}
	reference := &contender{name: peer.System.Name(), system: peer.System, open: Requests(peer.At)}
	peak, err := reference.measure(ctx, p, load.Closed{Callers: callers, For: p.For})
	if err != nil {
		return nil, err
	}
	offered := load.Open{Rate: peak.Rate() / 2, Callers: callers, For: p.For}
	for range p.Rounds {
		for _, c := range []*contender{logged, leased, reference} {
			sample, err := c.measure(ctx, p, offered)
			if err != nil {
				return nil, err
			}
			c.samples = append(c.samples, sample)
		}
	}
	return slices.Concat(
		[]result.Fact{{What: "Offered rate, half of the reference's peak throughput", Unit: "/s", Rounds: []float64{offered.Rate}}},
		quantileFacts("p50", func(s result.Sample) float64 { return s.P50 / 1e3 }, logged, leased, reference),
		quantileFacts("p99", func(s result.Sample) float64 { return s.P99 / 1e3 }, logged, leased, reference),
	), nil
}

func quantileFacts(name string, millis func(result.Sample) float64, logged, leased, reference *contender) []result.Fact {
	about := name + " at that rate: "
	latency := func(c *contender) result.Fact {
		return result.Fact{What: about + c.name, Unit: "ms", Rounds: result.Of(c.samples, millis)}
	}
	ratio := func(of string, c *contender) result.Fact {
		f := result.Fact{What: about + "ratio of " + of + " to the reference"}
		for i, s := range c.samples {
			f.Rounds = append(f.Rounds, millis(s)/millis(reference.samples[i]))
		}
		return f
	}
	return []result.Fact{
		latency(logged), latency(leased), latency(reference),
		ratio("admit", logged), ratio("admit with leased tokens", leased),
	}
}

// measure runs a load on new connections, after a warm-up that keeps their setup out of the tail.
func (c *contender) measure(ctx context.Context, p *run.Plan, l load.Load) (result.Sample, error) {
	op, err := c.open(ctx, callers)
	if err != nil {
		return result.Sample{}, err
	}
	load.Closed{Callers: connections, For: p.For / 10}.Run(ctx, op)
	sample, err := run.Measure(ctx, c.system, op, l)
	if err == nil && sample.Failed > 0 {
		err = errors.New(c.name + ": a call failed: " + sample.Failure)
	}
	return sample, errors.Join(err, op.Close())
}
