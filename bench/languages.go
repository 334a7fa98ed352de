package main

import (
	"context"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/languages"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

func languagesGroup(a *admitd.Admit, root string) run.Group {
	r, python, node := redis.New(0), languages.Python(root), languages.TypeScript(root)
	return run.Group{
		ID: "languages", Title: "Python and TypeScript",
		Text: "One process with 64 concurrent callers takes tokens through the SDK with default options, or runs the Lua token\n" +
			"bucket through that language's Redis client. Both servers run on one node with fsync. `redis.asyncio` has one\n" +
			"connection per caller and uses hiredis. ioredis sends all calls on one connection, which is its default.",
		Systems: []system.System{a, r, python, node},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			facts, err := languages.Measure(ctx, p, a.Target(), r.Addr(), python, node)
			return facts, nil, err
		},
		Check: a.Check,
	}
}
