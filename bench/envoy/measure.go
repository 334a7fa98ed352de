package envoy

import (
	"context"
	"fmt"

	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// Side is a system that is measured, admit or its peer.
type Side struct {
	System system.System
	At     Targets
	Store  Store
}

// Measure compares the latency of admit and its peer, and then how much each admits while
// its store fails.
func Measure(ctx context.Context, p *run.Plan, admit, peer Side, led func(context.Context) result.Check) ([]result.Fact, []result.Check, error) {
	facts, err := compareLatency(ctx, p, admit, peer)
	if err != nil {
		return nil, nil, err
	}
	checks := []result.Check{led(ctx)} // until here none was killed
	for _, s := range []Side{admit, peer} {
		var rounds []killed
		for round := range p.Rounds {
			k, err := s.Store.kill(ctx, round)
			if err != nil {
				return facts, checks, err
			}
			for i, l := range limits {
				p.Say("envoy: %s, %s killed: %d of %.0f at %.0f %s passed, %d calls failed, one with %v",
					s.System.Name(), s.Store.Killed, k[i].Requests, l.allows(k[i].Elapsed), l.tokens, l.per, k[i].Failed, k[i].Failure)
			}
			rounds = append(rounds, k)
		}
		facts = append(facts, s.report(rounds)...)
	}
	return facts, checks, nil
}

// report tells for each limit how much of what it allows has passed, and of both how
// many calls had no answer.
func (s Side) report(rounds []killed) []result.Fact {
	var facts []result.Fact
	about := fmt.Sprintf("%s, %s killed: ", s.System.Name(), s.Store.Killed)
	for i, l := range limits {
		f := result.Fact{What: about + fmt.Sprintf("ratio of admitted to allowed, %.0f %s", l.tokens, l.per)}
		for _, k := range rounds {
			f.Rounds = append(f.Rounds, float64(k[i].Requests)/l.allows(k[i].Elapsed))
		}
		facts = append(facts, f)
	}
	failed := result.Fact{What: about + "failed calls", Unit: "%"}
	for _, k := range rounds {
		var without, all int64
		for _, o := range k {
			without, all = without+o.Failed, all+o.Failed+o.Calls
		}
		failed.Rounds = append(failed.Rounds, 100*float64(without)/float64(all))
	}
	return append(facts, failed)
}
