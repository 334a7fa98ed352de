package leased

import (
	"context"
	"errors"
	"fmt"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/internal/pagepart"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/client"
)

// callers is a multiple of every client count, so that all clients have the same load.
const callers = 200

// Measure reports the log's growth for each number of clients at two request rates, and
// then checks a limit that the clients exhaust.
func Measure(ctx context.Context, p *run.Plan, a *admitd.Admit) ([]result.Fact, []result.Check, error) {
	var facts []result.Fact
	for _, clients := range []int{1, 10, 100} {
		for _, rate := range []float64{10_000, 100_000} {
			measured, err := logGrowth(ctx, p, a, clients, rate)
			if err != nil {
				return facts, nil, fmt.Errorf("%d clients at %.0f per second: %w", clients, rate, err)
			}
			facts = append(facts, measured...)
		}
	}
	used, within, err := exhaust(ctx, p, a)
	if err != nil {
		return facts, nil, fmt.Errorf("exhaust a limit: %w", err)
	}
	return append(facts, used), []result.Check{within}, nil
}

// takeOneTenant ignores the caller's tenant. A client has a lease per tenant, so this
// makes the number of leases equal to the number of clients.
func takeOneTenant(ctx context.Context, c *client.Client, _ string) (int, error) {
	return 1, c.Take(ctx, client.Work{Pool: calls.Lent, Tenant: "shared"})
}

func logGrowth(ctx context.Context, p *run.Plan, a *admitd.Admit, clients int, rate float64) (facts []result.Fact, err error) {
	op, err := sdk.Clients(a.Target, clients, takeOneTenant, client.WithShares())(ctx, callers)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, op.Close()) }()
	about := fmt.Sprintf("%d clients", clients)
	if clients == 1 {
		about = "1 client"
	}
	about += ", " + pagepart.Thousands(rate) + " offered per second: "
	checks := result.Fact{What: about + "checks", Unit: "/s"}
	commands := result.Fact{What: about + "log commands", Unit: "/s"}
	// A lease is sized to last about two seconds, which a one-second round could miss.
	offered := load.Open{Rate: rate, Callers: callers, For: 2 * p.For}
	offered.Run(ctx, op) // leases grow to fit the rate
	for range p.Rounds {
		before, err := logCommands(ctx, a)
		if err != nil {
			return nil, err
		}
		o := offered.Run(ctx, op)
		after, err := logCommands(ctx, a)
		if err := errors.Join(err, o.Failure); err != nil {
			return nil, err
		}
		logged := (after - before) / o.Elapsed.Seconds()
		checks.Rounds, commands.Rounds = append(checks.Rounds, o.Rate()), append(commands.Rounds, logged)
		p.Say("leased: %s%.0f checks/s, %.1f log commands/s", about, o.Rate(), logged)
	}
	return []result.Fact{checks, commands}, nil
}

// logCommands counts commands and not entries, because batching would hide growth in entries.
func logCommands(ctx context.Context, a *admitd.Admit) (float64, error) {
	values, err := a.LeaderMetrics(ctx, "admit_batch_size_sum")
	if err != nil {
		return 0, err
	}
	return values[0], nil
}
