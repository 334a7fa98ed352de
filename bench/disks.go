package main

import (
	"context"
	"fmt"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/etcd"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

const (
	cloudFlush    = 4 * time.Millisecond
	degradedFlush = 200 * time.Millisecond
	// reactionTime is the traffic that a cluster gets to notice a degraded disk before it is measured.
	reactionTime = 20 * time.Second
)

func slowDisksGroup(a *admitd.Admit) run.Group {
	admit, peer := withFlushDelays(a, cloudFlush, cloudFlush, cloudFlush)
	return run.Group{
		ID: "slow-disks", Title: "Slow disks",
		Text: "strace adds 4 ms to every flush of both systems, as on a cloud volume. The fsync latency below is without that\n" +
			"delay, and the CPU columns exclude strace.",
		Systems: []system.System{a, peer.System},
		Rows: []run.Row{
			{ID: "slow-disks-1", Title: "one caller", Callers: 1, CompareLatency: true, Admit: admit, Peer: peer},
			{ID: "slow-disks-256", Title: "256 callers", Callers: 256, Admit: admit, Peer: peer},
		},
		Check: a.Check,
	}
}

func slowLeaderGroup(a *admitd.Admit) run.Group {
	admit, peer := withFlushDelays(a, degradedFlush, cloudFlush, cloudFlush)
	admit.Open, peer.Open = afterReactionTime(admit.Open), afterReactionTime(peer.Open)
	return run.Group{
		ID: "slow-leader", Title: "A degraded disk on the leader",
		Text: fmt.Sprintf("strace adds 200 ms to each flush of the first leader, and 4 ms on the other nodes. Each system gets %v of\n"+
			"unmeasured traffic, in which it may transfer leadership. Callers stay connected to the degraded node.", reactionTime),
		Systems: []system.System{a, peer.System},
		Rows:    []run.Row{{ID: "slow-leader-16", Title: "16 callers", Callers: 16, CompareLatency: true, Admit: admit, Peer: peer}},
		Check:   a.CheckDecisions,
	}
}

// withFlushDelays returns admit's rate check and etcd's put on equally slow disks. The first delay is the leader's.
func withFlushDelays(a *admitd.Admit, delays ...time.Duration) (admit, peer run.Side) {
	e := &etcd.Etcd{FlushDelays: delays}
	return run.Side{System: a.WithFlushDelays(delays), Does: tokens, Open: calls.Tokens(a.Target)},
		run.Side{System: e, Does: "put", Open: e.Put}
}

// afterReactionTime puts reactionTime of traffic before the first round. Calls may fail during a transfer.
func afterReactionTime(open system.Open) system.Open {
	first := true
	return func(ctx context.Context, callers int) (system.Operation, error) {
		op, err := open(ctx, callers)
		if err == nil && first {
			first = false
			load.Closed{Callers: callers, For: reactionTime}.Run(ctx, op)
		}
		return op, err
	}
}
