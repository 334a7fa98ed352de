package main

import (
	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/bench/system"
)

// summaryGroup is short enough to rerun after any change to the request path.
func summaryGroup(a *admitd.Admit) run.Group {
	e, r := bareEcho(a), redis.New(2)
	echoed := run.Row{
		ID: "echo-256", Title: "256 callers", Callers: 256,
		Admit: run.Side{System: a, Does: permits, Open: calls.Permits(a.Target)},
		Peer:  run.Side{System: e, Does: "the same messages", Open: calls.Permits(e.Target)},
	}
	echoedSDK := withDo(echoed, a)
	echoedSDK.Peer = run.Side{System: e, Does: sdkDo, Open: sdk.Callers(e.Target, sdk.Do)}
	replicated := run.Row{
		ID: "redis-256", Title: "256 callers", Callers: 256,
		Admit: run.Side{System: a, Does: tokens, Open: calls.Tokens(a.Target)},
		Peer:  run.Side{System: r, Does: "Lua bucket, then WAIT 1", Open: r.Tokens(1)},
	}
	return run.Group{
		ID: "summary", Title: "Summary",
		Text: "Three admit nodes with fsync, compared with a [gRPC server that does no work](#grpc-overhead) and with\n" +
			"[replicated Redis](#redis-with-two-replicas). The Go SDK has default options, so concurrent calls share one\n" +
			"stream. The other rows use the generated stubs, with one unary call per request.",
		Systems: []system.System{a, e, r},
		Rows:    []run.Row{withTake(replicated, a), replicated, echoedSDK, echoed},
		Check:   a.Check,
	}
}
