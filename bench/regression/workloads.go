package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/client"
)

type workload struct {
	title string
	nodes int
	// turn is a count and not a duration, so that both builds end with the same state.
	turn load.Count
	open func(calls.Target) system.Open
}

var workloads = []workload{
	{"Go SDK Do, equal costs", 1, load.Count{Callers: 256, Calls: 2500}, throughSDK(sdk.Do)},
	{"Go SDK Do, varied costs", 1, load.Count{Callers: 256, Calls: 2500}, throughSDK(doWithVariedCost)},
	{"Rate-only Acquire", 1, load.Count{Callers: 256, Calls: 2000}, calls.Tokens},
	{"Acquire or Release", 1, load.Count{Callers: 256, Calls: 2000}, calls.Permits},
	{"Acquire or Release, three nodes", 3, load.Count{Callers: 256, Calls: 1500}, calls.Permits},
	{"Schedule 20 jobs, claim and release 10", 1, load.Count{Callers: 16, Calls: 200}, calls.Jobs},
	{"Schedule 20 jobs, claim and release 10, three nodes", 3, load.Count{Callers: 16, Calls: 150}, calls.Jobs},
}

func throughSDK(call sdk.Call) func(calls.Target) system.Open {
	return func(at calls.Target) system.Open { return sdk.Callers(at, call) }
}

// doWithVariedCost estimates one cost and settles another, as an LLM call does, so few permits end alike.
func doWithVariedCost(ctx context.Context, c *client.Client, tenant string) (int, error) {
	const maxCost = 10_000
	work := client.Work{Pool: calls.Wide, Tenant: tenant, Cost: 1 + rand.Int64N(maxCost)}
	return 2, c.Do(ctx, work, func(_ context.Context, p *client.Permit) error {
		p.SetActualCost(1 + rand.Int64N(maxCost))
		return nil
	})
}

// pick returns the workloads whose title contains part.
func pick(part string) ([]workload, error) {
	var picked []workload
	for _, w := range workloads {
		if strings.Contains(w.title, part) {
			picked = append(picked, w)
		}
	}
	if len(picked) == 0 {
		return nil, fmt.Errorf("-only %q matches no load: use a part of a title, such as %q", part, workloads[0].title)
	}
	return picked, nil
}
