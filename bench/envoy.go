package main

import (
	"context"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/envoy"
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
			"decides both descriptors atomically on three nodes with fsync. The failover test calls two limits 300 times\n" +
			"per second each for 8 seconds. After 3 seconds, either Redis is killed and restarted a second later, or the\n" +
			"admit leader is killed and callers use the other two nodes. *Allowed* is the limit for that period plus one\n" +
			"burst. Failed calls count as not admitted.",
		Systems: []system.System{a, r},
		Rows: []run.Row{{
			ID: "envoy-256", Title: "256 callers", Callers: 256,
			Admit: run.Side{System: a, Does: "ShouldRateLimit", Open: envoy.Requests(leader)},
			Peer:  run.Side{System: r, Does: "the same messages", Open: envoy.Requests(r.Targets)},
		}},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			return envoy.Measure(ctx, p, admit, reference, a.CheckLeader)
		},
		Check: a.CheckDecisions,
	}
}
