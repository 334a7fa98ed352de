package main

import (
	"context"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/envoy"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/ratelimit"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

func envoyGroup(a *admitd.Admit) run.Group {
	r := ratelimit.New()
	leader := func() []string { return []string{a.Target()} }
	admit := envoy.Side{System: a, At: leader, Store: envoy.Store{
		Killed: "the leader", At: a.Followers, Kill: a.KillLeader, Revive: a.Revive,
	}}
	reference := envoy.Side{System: r, At: r.Targets, Store: envoy.Store{
		Killed: "Redis", At: r.Targets, Kill: r.KillRedis, Revive: r.ReviveRedis, Down: time.Second,
	}}
	return run.Group{
		ID: "envoy", Title: "Envoy rate limit service",
		Text: "Each request has two descriptors: one global and one per client address. Envoy's reference service uses one\n" +
			"Redis without persistence, a 150 µs pipeline window as its documentation advises, and no local cache. admit\n" +
			"decides both descriptors atomically on three nodes with fsync. In the *leased tokens* rows both buckets have a\n" +
			"`share`, so the node grants from tokens that it has leased, and each round follows a second of load.\n\n" +
			"The failover test calls two limits without a `share` 300 times per second each for 8 seconds. After 3 seconds,\n" +
			"either Redis is killed and restarted a second later, or the admit leader is killed and callers use the other two\n" +
			"nodes. *Allowed* is the limit for that period plus one burst. Failed calls count as not admitted.",
		Systems: []system.System{a, r},
		Rows: []run.Row{{
			ID: "envoy-256", Title: "256 callers", Callers: 256,
			Admit: run.Side{System: a, Does: "ShouldRateLimit", Open: envoy.Requests(leader)},
			Peer:  run.Side{System: r, Does: "the same messages", Open: envoy.Requests(r.Targets)},
		}, {
			ID: "envoy-256-leased", Title: "256 callers", Callers: 256,
			Admit: run.Side{System: a, Does: "ShouldRateLimit, leased tokens", Open: load.Warmed(envoy.LeasedRequests(leader), envoy.LeaseWarmUp)},
			Peer:  run.Side{System: r, Does: "the same messages", Open: envoy.LeasedRequests(r.Targets)},
		}},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			local := grantedLocally(ctx, a) // before a kill resets the metrics
			facts, checks, err := envoy.Measure(ctx, p, admit, reference, a.CheckLeader)
			return facts, append(checks, local), err
		},
		Check: a.CheckDecisions,
	}
}

// grantedLocally fails if the leased-token row measured the ordinary path.
func grantedLocally(ctx context.Context, a *admitd.Admit) result.Check {
	c := result.Check{What: "the leader granted requests from leased tokens"}
	switch grants, err := a.LeaderMetrics(ctx, "admit_envoy_share_grants_total"); {
	case err != nil:
		c.Wrong = err.Error()
	case grants[0] == 0:
		c.Wrong = "it granted none"
	}
	return c
}
