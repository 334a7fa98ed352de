package main

import (
	"context"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/capacity"
	"github.com/admitd/admit/bench/postgres"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/scale"
	"github.com/admitd/admit/bench/system"
)

const (
	// claimSize is how many entries a call asks for.
	claimSize = 10
	// claimers is how many callers do.
	claimers = 16
	// dueTenants share the backlog.
	dueTenants = 100
	// backlogPerSecond is how much is due before a round of a second: more than anybody
	// claims in it.
	backlogPerSecond = 80_000
)

func postgresGroup(a *admitd.Admit, round time.Duration) run.Group {
	backlog := max(int(round.Seconds()*backlogPerSecond), backlogPerSecond)
	due, p := calls.NewBacklog(a.Target, calls.Due, dueTenants), &postgres.Postgres{}
	row := func(id, does string, open system.Open) run.Row {
		return run.Row{
			ID: id, Title: "16 workers", Callers: claimers, OpenCallers: claimers,
			Admit: run.Side{System: a, Does: "NextDue of 10", Open: due.Claims(claimSize), Before: due.Fill(backlog)},
			Peer:  run.Side{System: p, Does: does, Open: open, Before: p.Fill(backlog)},
		}
	}
	return run.Group{
		ID: "postgres", Title: "PostgreSQL job queue",
		Text: "Workers claim ten due entries at a time from 100 tenants whose concurrency limits are never reached. admit\n" +
			"claims in fair order on three nodes. One PostgreSQL server, with fsync on every commit, claims with `SKIP\n" +
			"LOCKED` and updates per-tenant counts in the same transaction. It takes either one entry from each of the ten\n" +
			"least busy tenants (fair, but without weights, lanes or buckets) or ten from one tenant, with workers rotating\n" +
			"through tenants. Each entry counts as one request.",
		Systems: []system.System{a, p},
		Rows: []run.Row{
			row("deals", "1 each from the 10 least busy tenants", p.Deals(claimSize)),
			row("claims", "10 from the next tenant", p.Claims(claimSize)),
		},
		Check: a.Check,
	}
}

func singlePostgresGroup(a *admitd.Admit, round time.Duration) run.Group {
	g := postgresGroup(a, round)
	g.ID, g.Title = "postgres-alone", "Single-node job queue"
	g.Text = "The loads of the [PostgreSQL job queue](#postgresql-job-queue) with one admit node, so neither system replicates."
	return g
}

func scaleGroup(a *admitd.Admit, entries int) run.Group {
	return run.Group{
		ID: "scale", Title: "Large backlogs",
		Text: "One node holds a growing backlog of due entries for 100 tenants, and one gRPC caller claims ten at a time. The\n" +
			"later rows show how bulk operations affect other callers at the largest backlog.",
		Systems: []system.System{a},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			facts, err := scale.Measure(ctx, p, a, entries)
			return facts, nil, err
		},
		Check: a.Check,
	}
}

func capacityGroup(a *admitd.Admit) run.Group {
	a.WithMemory(capacity.Memory).WithPolicy([]byte(capacity.Policy))
	r, bull := redis.NewInMemory(), &capacity.BullMQ{}
	return run.Group{
		ID: "capacity", Title: "Jobs in a GiB", Rounds: 1,
		Text: "One tenant schedules jobs in the lowest lane of one admit node until it is refused for lack of memory. The node has the\n" +
			"`GOMEMLIMIT` that it chooses in a container of 1 GiB. The jobs are those of the [campaigns page](../docs/guides/campaigns.md), with keys such as\n" +
			"`june/123456`, a category, a group, a route and `dedupe`, or plain jobs whose keys are UUIDs.\n\n" +
			"BullMQ gets 250,000 jobs with such keys as their IDs, no data and no other options. Redis runs without an append-only file or a replica, and\n" +
			"starts a background save before the last tenth of the jobs. BullMQ's figure is calculated: 1 GiB, divided by what each job adds\n" +
			"to Redis's resident memory and to the pages that it copies during that save. A save while workers are busy can copy more.\n\n" +
			"The two figures are different kinds of limit. BullMQ's fills the whole GiB: it keeps no room for other tenants or for failures.\n" +
			"At admit's, the node still has room for other tenants' jobs, for failed attempts and for snapshots.",
		Systems: []system.System{a, r, bull},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			facts, err := capacity.Measure(ctx, p, a, r, bull)
			return facts, nil, err
		},
		Check: a.Check,
	}
}

func spreadGroup(a *admitd.Admit) run.Group {
	return run.Group{
		ID: "spread", Title: "Many tenants",
		Text: "One gRPC caller claims ten due entries at a time from one node, alternating between pools with the same\n" +
			"backlog and different numbers of tenants.",
		Systems: []system.System{a},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			facts, err := scale.MeasureSpread(ctx, p, a)
			return facts, nil, err
		},
		Check: a.Check,
	}
}
