package main

import (
	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/etcd"
	"github.com/admitd/admit/bench/gubernator"
	"github.com/admitd/admit/bench/rawraft"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/bench/system"
	"github.com/admitd/admit/client"
)

// What rows say that admit does.
const (
	permits = "Acquire, Release"
	tokens  = "rate-only Acquire"
	batches = "rate-only BatchAcquire"
	sdkTake = "Go SDK Take"
	sdkDo   = "Go SDK Do"
)

// withTake is the row with admit called through the Go SDK's Take, with default options.
func withTake(r run.Row, a *admitd.Admit) run.Row {
	r.ID += "-sdk"
	r.Admit = run.Side{System: a, Does: sdkTake, Open: sdk.Callers(a.Target, sdk.Take(calls.Wide))}
	return r
}

// withDo is the row with admit called through the Go SDK's Do, with default options.
func withDo(r run.Row, a *admitd.Admit) run.Row {
	r.ID += "-sdk"
	r.Admit = run.Side{System: a, Does: sdkDo, Open: sdk.Callers(a.Target, sdk.Do)}
	return r
}

func etcdGroup(a *admitd.Admit) run.Group {
	e := &etcd.Etcd{}
	swap, put := run.Side{System: e, Does: "compare-and-swap", Open: e.Swap}, run.Side{System: e, Does: "put", Open: e.Put}
	row := func(id, title string, callers int, peer run.Side) run.Row {
		return run.Row{
			ID: id, Title: title, Callers: callers,
			Admit: run.Side{System: a, Does: permits, Open: calls.Permits(a.Target)},
			Peer:  peer,
		}
	}
	return run.Group{
		ID: "etcd", Title: "etcd",
		Text: "etcd runs three members with default settings, each with fsync. One compare-and-swap is the minimum an\n" +
			"etcd-based limiter needs per Acquire or Release, and provides no limits, tenants or fairness. Each caller has\n" +
			"its own key, so there are no conflicts.",
		Systems: []system.System{a, e},
		Rows: []run.Row{
			row("etcd-swap-64", "64 callers", 64, swap),
			row("etcd-swap-256", "256 callers", 256, swap),
			row("etcd-put-256", "256 callers", 256, put),
			withDo(row("etcd-swap-256", "256 callers", 256, swap), a),
		},
		Check: a.Check,
	}
}

const redisText = "Redis runs one Lua token bucket per tenant with `appendfsync always` and one connection per caller. admit\n" +
	"charges a tenant bucket and a pool bucket, and also applies lane priority and tenant fairness.\n"

func redisGroup(a *admitd.Admit) run.Group {
	r := redis.New(2)
	row := func(id, title string, callers int) run.Row {
		return run.Row{
			ID: id, Title: title, Callers: callers,
			Admit: run.Side{System: a, Does: tokens, Open: calls.Tokens(a.Target)},
			Peer:  run.Side{System: r, Does: "Lua bucket, then WAIT 1", Open: r.Tokens(1)},
		}
	}
	return run.Group{
		ID: "redis", Title: "Redis with two replicas",
		Text:    redisText + "The replicas also fsync, but WAIT returns as soon as one has received the write.",
		Systems: []system.System{a, r},
		Rows: []run.Row{
			row("redis-64", "64 callers", 64),
			row("redis-256", "256 callers", 256),
			withTake(row("redis-256", "256 callers", 256), a),
		},
		Check: a.Check,
	}
}

func singleRedisGroup(a *admitd.Admit) run.Group {
	r, e := redis.New(0), bareEcho(a)
	alone := run.Row{
		ID: "redis-alone-256", Title: "256 callers", Callers: 256,
		Admit: run.Side{System: a, Does: tokens, Open: calls.Tokens(a.Target)},
		Peer:  run.Side{System: r, Does: "Lua bucket", Open: r.Tokens(1)},
	}
	echoed := alone
	echoed.ID, echoed.Admit = "redis-alone-echo", run.Side{System: e, Does: tokens, Open: calls.Tokens(e.Target)}
	return run.Group{
		ID: "redis-alone", Title: "Single-node Redis",
		Text: redisText + "Both systems run on one node. The [echo server](#grpc-overhead) decides nothing and writes nothing to disk, so its row\n" +
			"shows the most that unary calls can reach.",
		Systems: []system.System{a, r, e},
		Rows: []run.Row{echoed, alone, withTake(alone, a), {
			ID: "redis-alone-16x64", Title: "16 callers with 64 requests per call", Callers: 16,
			Admit: run.Side{System: a, Does: batches, Open: calls.TokenBatches(a.Target, 64)},
			Peer:  run.Side{System: r, Does: "Lua bucket, pipeline of 64", Open: r.Tokens(64)},
		}},
		Check: a.Check,
	}
}

func gubernatorGroup(a *admitd.Admit) run.Group {
	g := &gubernator.Gubernator{}
	row := func(id, title string, callers int) run.Row {
		return run.Row{
			ID: id, Title: title, Callers: callers,
			Admit: run.Side{System: a, Does: tokens, Open: calls.Tokens(a.Target)},
			Peer:  run.Side{System: g, Does: "GetRateLimits", Open: g.Tokens},
		}
	}
	return run.Group{
		ID: "gubernator", Title: "gubernator",
		Text: "gubernator shards in-memory token buckets over three nodes, without replication or persistence: a failed node\n" +
			"loses its buckets. admit replicates to three nodes with fsync. Read only the ratios here: admit's side repeats the loads of\n" +
			"[Redis with two replicas](#redis-with-two-replicas), whose throughput the manual quotes, and the VM's speed differs between runs.",
		Systems: []system.System{a, g},
		Rows: []run.Row{
			row("gubernator-64", "64 callers", 64),
			row("gubernator-256", "256 callers", 256),
			withTake(row("gubernator-256", "256 callers", 256), a),
		},
		Check: a.Check,
	}
}

func raftGroup(a *admitd.Admit) run.Group {
	r, take := &rawraft.Raft{}, sdk.Take(calls.Wide)
	return run.Group{
		ID: "raft", Title: "Single-caller latency",
		Text: "The baseline is a no-op commit in hashicorp/raft on three nodes with the same log store, submitted inside the\n" +
			"leader's process. Its CPU time therefore includes the load generator. The second row compares the Go SDK's\n" +
			"default options with `WithoutSession`, to show what the shared stream costs a caller that has no use for it.",
		Systems: []system.System{a, r},
		Rows: []run.Row{{
			ID: "one-caller", Title: "one caller", Callers: 1, CompareLatency: true,
			Admit: run.Side{System: a, Does: permits, Open: calls.Permits(a.Target)},
			Peer:  run.Side{System: r, Does: "commit", Open: r.Commit},
		}, {
			ID: "one-caller-sdk", Title: "one caller", Callers: 1, OpenCallers: 1, CompareLatency: true,
			Admit: run.Side{System: a, Does: sdkTake, Open: sdk.Callers(a.Target, take)},
			Peer:  run.Side{System: a, Does: sdkTake + ", WithoutSession", Open: sdk.Callers(a.Target, take, client.WithoutSession())},
		}},
		Check: a.Check,
	}
}
