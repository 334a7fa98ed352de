package main

import (
	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// summaryGroup is short enough to rerun after any change to the request path.
func summaryGroup(a *admitd.Admit) run.Group {
	e, r := bareEcho(a), redis.New(2)
	return run.Group{
		ID: "summary", Title: "Summary",
		Text: "Three admit nodes with fsync, one unary call per request, compared with a [gRPC server that does no\n" +
			"work](#grpc-overhead) and with [replicated Redis](#redis-with-two-replicas).",
		Systems: []system.System{a, e, r},
		Rows: []run.Row{{
			ID: "echo-256", Title: "256 callers", Callers: 256,
			Admit: run.Side{System: a, Does: permits, Open: calls.Permits(a.Target)},
			Peer:  run.Side{System: e, Does: "the same messages", Open: calls.Permits(e.Target)},
		}, {
			ID: "redis-256", Title: "256 callers", Callers: 256,
			Admit: run.Side{System: a, Does: tokens, Open: calls.Tokens(a.Target)},
			Peer:  run.Side{System: r, Does: "Lua bucket, then WAIT 1", Open: r.Tokens(1)},
		}},
		Check: a.Check,
	}
}
