package main

import (
	"context"
	"fmt"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sustained"
	"github.com/admitd/admit/bench/system"
)

func sustainedGroup(a *admitd.Admit, length time.Duration) run.Group {
	return run.Group{
		ID: "sustained", Title: "Sustained load", OnRequest: true,
		Rounds: sustained.Intervals, For: length / sustained.Intervals,
		Text: fmt.Sprintf("One Go SDK client with default options and 256 callers runs `Do` against three nodes for %v. This is one run,\n"+
			"in %d intervals of %v instead of rounds. Latency is that of a whole `Do` at full load.",
			length, sustained.Intervals, length/sustained.Intervals),
		Systems: []system.System{a},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			return sustained.Measure(ctx, p, a, length)
		},
		Check: a.Check,
	}
}
