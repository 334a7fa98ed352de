package main

import (
	"context"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/leased"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/client"
)

func leasedGroup(a *admitd.Admit) run.Group {
	r, leasing := redis.New(0), sdk.Callers(a.Target, sdk.Take(calls.Lent), client.WithShares())
	return run.Group{
		ID: "leased", Title: "Leased tokens in process",
		Text: "With `WithShares`, the Go SDK leases tokens from three nodes and decides `Take` in process. Leases start small, so\n" +
			"each round follows two seconds of load. Redis runs with `appendfsync always` and gets one call per check. The CPU\n" +
			"columns exclude the client, where admit does nearly all of this work, and admit's latency includes waiting in the\n" +
			"load generator, which shares its CPU. The second table counts Raft log commands for separate clients of one tenant, in rounds\n" +
			"of twice the length. A client has one lease per active tenant.",
		Systems: []system.System{a, r},
		Rows: []run.Row{{
			ID: "leased-256", Title: "256 callers, 100 tenants", Callers: 256,
			Admit: run.Side{System: a, Does: sdkTake + ", WithShares", Open: load.Warmed(leasing, 2*time.Second)},
			Peer:  run.Side{System: r, Does: "Lua bucket", Open: r.Tokens(1)},
		}},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			return leased.Measure(ctx, p, a)
		},
		Check: a.Check,
	}
}
