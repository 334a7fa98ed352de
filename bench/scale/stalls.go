package scale

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
)

const (
	// rate is how often in a second a permit is asked for and given back.
	rate = 200
	// patience is how long that may take.
	patience = 20 * time.Second
	// eventful is for how long callers are asked while something large happens; waits and
	// permits end within it.
	eventful, waits, expiry = 3 * time.Second, time.Second, 2 * time.Second
)

// stalls measures what callers wait for while large things happen, by turns with what
// they wait for else.
func stalls(ctx context.Context, p *run.Plan, n Node) ([]result.Fact, error) {
	large, err := calls.NewLarge(n.Target)
	if err != nil {
		return nil, err
	}
	defer large.Close()
	what := []struct {
		name  string
		ready func() (calls.Event, error)
	}{
		{"10,000 requests are queued at once", func() (calls.Event, error) { return large.Wait(10, 1000, 0, waits) }},
		{"10,000 requests are queued over one second", func() (calls.Event, error) { return large.Wait(100, 100, time.Second, waits) }},
		{"10,000 permits expire at once", func() (calls.Event, error) { return large.Expire(ctx, 10_000, expiry) }},
		{"100,000 tenants are updated in batches of 1,000", func() (calls.Event, error) { return large.PutTenants(100_000) }},
	}
	alone := result.Fact{What: "baseline p99 of Acquire and Release at 200 per second", Unit: "ms"}
	during := make([]result.Fact, 2*len(what))
	for i, w := range what {
		during[2*i] = result.Fact{What: "p99 while " + w.name + ", relative to baseline"}
		during[2*i+1] = applyFact()
	}
	for range p.Rounds {
		usual, err := usualFor(ctx, n, eventful)
		if err != nil {
			return nil, err
		}
		alone.Rounds = append(alone.Rounds, usual.Seconds()*1e3)
		for i, w := range what {
			event, err := w.ready()
			if err != nil {
				return nil, fmt.Errorf("before %s: %w", w.name, err)
			}
			took, longest, err := beside(ctx, n, event, eventful)
			if err != nil {
				return nil, fmt.Errorf("while %s: %w", w.name, err)
			}
			p.Say("scale: p99 %v, and %v while %s", usual, took, w.name)
			stall, apply := &during[2*i], &during[2*i+1]
			stall.Rounds, apply.Rounds = append(stall.Rounds, took.Seconds()/usual.Seconds()), append(apply.Rounds, longest)
		}
	}
	return append([]result.Fact{alone}, during...), nil
}

func applyFact() result.Fact {
	return result.Fact{What: "longest apply in that period (upper bound)", Unit: "ms"}
}

// usualFor returns the 99th percentile of calls while nothing happens. It waits for what came
// before to be over for the disk as well: a halt here would flatter all that is compared to it.
func usualFor(ctx context.Context, n Node, long time.Duration) (time.Duration, error) {
	if err := machine.AwaitSteadyDisk(filepath.Dir(n.Data())); err != nil {
		return 0, err
	}
	p99, _, err := beside(ctx, n, calls.Nothing(), long)
	return p99, err
}

// beside returns the 99th percentile of calls while something happens, and the longest apply.
func beside(ctx context.Context, n Node, e calls.Event, long time.Duration) (p99 time.Duration, longest float64, err error) {
	longest, err = longestApplyOf(ctx, n, func() error {
		op, err := calls.Work(n.Target, "", 1, patience, &calls.Releases{})(ctx, rate)
		if err != nil {
			return err
		}
		happened := make(chan error, 1)
		go func() { happened <- e.Happen(ctx) }()
		o := load.Open{Rate: rate, Callers: rate, For: long}.Run(ctx, op)
		p99 = o.Quantile(0.99)
		return errors.Join(o.Failure, <-happened, e.Check(ctx), op.Close())
	})
	return p99, longest, err
}
