package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/echo"
	"github.com/admitd/admit/bench/overload"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/sdk"
	"github.com/admitd/admit/bench/system"
)

// groups are all that can be measured, in the order of the page: in rounds of that
// length, with a sustained run of that length, and with up to so many entries.
func groups(ctx context.Context, root, dir string, round, sustain time.Duration, entries int) ([]run.Group, error) {
	built := filepath.Join(dir, "bin")
	if err := os.MkdirAll(built, 0o755); err != nil {
		return nil, fmt.Errorf("make a directory: %w", err)
	}
	programs, err := admitd.Build(ctx, root, built)
	if err != nil {
		return nil, err
	}
	admit := func(nodes int) *admitd.Admit { return admitd.New(programs, nodes, admitd.Commit(ctx, root)) }
	return []run.Group{
		echoGroup(admit(3)),
		callStylesGroup(admit(3)),
		etcdGroup(admit(3)),
		slowDisksGroup(admit(3)),
		slowLeaderGroup(admit(3)),
		redisGroup(admit(3)),
		singleRedisGroup(admit(1)),
		leasedGroup(admit(3)),
		languagesGroup(admit(1), root),
		gubernatorGroup(admit(3)),
		envoyGroup(admit(3)),
		postgresGroup(admit(3), round),
		singlePostgresGroup(admit(1), round),
		raftGroup(admit(3)),
		shedGroup(admit(3)),
		sidecarGroup(admit(3)),
		scaleGroup(admit(1), entries),
		capacityGroup(admit(1)),
		spreadGroup(admit(1)),
		overloadGroup(admit(1).OnCore(overload.ServerCore)),
		sustainedGroup(admit(3), sustain),
	}, nil
}

// bareEcho answers as those nodes do.
func bareEcho(a *admitd.Admit) *echo.Echo {
	return echo.New(func(ctx context.Context) (echo.Answers, error) {
		acquired, released, err := a.Answers(ctx)
		return echo.Answers{Acquire: acquired, Release: released}, err
	})
}

func echoGroup(a *admitd.Admit) run.Group {
	e := bareEcho(a)
	row := func(id, title, does string, callers int, open func(calls.Target) system.Open) run.Row {
		return run.Row{
			ID: id, Title: title, Callers: callers,
			Admit: run.Side{System: a, Does: does, Open: open(a.Target)},
			Peer:  run.Side{System: e, Does: "the same messages", Open: open(e.Target)},
		}
	}
	inBatches := func(at calls.Target) system.Open { return calls.PermitBatches(at, 64) }
	unary := row("unary-256", "256 callers", permits, 256, calls.Permits)
	throughSDK := withDo(unary, a)
	throughSDK.Peer = run.Side{System: e, Does: sdkDo, Open: sdk.Callers(e.Target, sdk.Do)}
	return run.Group{
		ID: "echo", Title: "gRPC overhead",
		Text: "The echo server returns fixed responses of the same size, with admit's codec, window sizes and stream workers and\n" +
			"little garbage collection. It is an upper bound for this API on grpc-go. admit runs on three nodes that each\n" +
			"fsync their log. Callers reach the leader over two connections.",
		Systems: []system.System{a, e},
		Rows: []run.Row{
			throughSDK,
			unary,
			row("unary-64", "64 callers", permits, 64, calls.Permits),
			row("session-1024", "1,024 callers on one stream", "Session: "+permits, 1024, calls.SessionPermits),
			row("tokens-256", "256 callers", tokens, 256, calls.Tokens),
			row("batch-16x64", "16 callers with 64 requests per call", "BatchAcquire, BatchRelease", 16, inBatches),
		},
		Check: a.Check,
	}
}

func callStylesGroup(a *admitd.Admit) run.Group {
	const inFlight, batch = 256, 64
	unary := run.Side{System: a, Does: permits, Open: calls.Permits(a.Target)}
	return run.Group{
		ID: "styles", Title: "Unary calls, batches and a session",
		Text: "The same three nodes get the same requests from generated Go stubs, with 256 in flight. A session carries all\n" +
			"of them on one stream, and batches carry 64 in each of four calls.",
		Systems: []system.System{a},
		Rows: []run.Row{{
			ID: "session", Title: "a session", Callers: inFlight, Peer: unary,
			Admit: run.Side{System: a, Does: "Session: " + permits, Open: calls.SessionPermits(a.Target)},
		}, {
			ID: "batches", Title: "batches", Callers: inFlight, Peer: unary,
			Admit: run.Side{System: a, Does: "BatchAcquire, BatchRelease", Open: calls.PermitBatches(a.Target, batch), Callers: inFlight / batch},
		}},
		Check: a.Check,
	}
}

func overloadGroup(a *admitd.Admit) run.Group {
	return run.Group{
		ID: "overload", Title: "Overload",
		Text: "One node is pinned to one core and offered three times its peak throughput from another core. Each call\n" +
			"requests 64 permits with a 500 ms deadline. Meanwhile, a quiet tenant sends 50 requests per second.",
		Systems: []system.System{a},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			return overload.Measure(ctx, p, a, a.Target)
		},
		Check: a.Check,
	}
}
