package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/echo"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// shedCallers is how many callers ask for more than there is.
const shedCallers = 256

func shedGroup(a *admitd.Admit) run.Group {
	e := echo.New(func(ctx context.Context) (echo.Answers, error) {
		shed, err := a.Fill(ctx)
		if err != nil {
			return echo.Answers{}, err
		}
		_, released, err := a.Answers(ctx)
		return echo.Answers{Acquire: shed, Release: released}, err
	})
	ledger := calls.NewLedger()
	return run.Group{
		ID: "shed", Title: "Load shedding",
		Text: fmt.Sprintf("%d callers compete for a pool with %d permits and %d grants per second. The echo server returns a denial of\n"+
			"the same size. The leader denies requests without writing to the log; grants and releases are still logged.",
			shedCallers, calls.NarrowActive, calls.NarrowRefill),
		Systems: []system.System{a, e},
		Rows: []run.Row{{
			ID: "shed-256", Title: "256 callers", Callers: shedCallers,
			Admit: run.Side{System: a, Does: "Acquire, almost all shed", Open: calls.Contended(a.Target, calls.Narrow, ledger)},
			Peer:  run.Side{System: e, Does: "the same messages", Open: calls.Contended(e.Target, calls.Narrow, calls.NewLedger())},
		}},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			over := result.Check{What: "grants stayed within the rate and concurrency limits"}
			if err := ledger.Check(calls.NarrowCapacity, calls.NarrowRefill, calls.NarrowActive); err != nil {
				over.Wrong = err.Error()
			}
			part := fact("fraction of requests shed", "", ledger.ShedPart())
			all, err := logGrowth(ctx, a, p, calls.Full, "that are all shed")
			if err != nil {
				return nil, nil, err
			}
			most, err := logGrowth(ctx, a, p, calls.Narrow, "of which some are granted and released")
			return slices.Concat([]result.Fact{part}, all, most), []result.Check{over}, err
		},
		Check: a.Check,
	}
}

// logGrowth measures what of the log comes of requests to a pool: entries, bytes, and refusals in it.
func logGrowth(ctx context.Context, a *admitd.Admit, p *run.Plan, pool, which string) ([]result.Fact, error) {
	entries := fact("log entries per 1,000 requests "+which, "")
	written := fact("disk bytes written per request, all nodes", "")
	logged := fact("denials logged per 1,000", "")
	for range p.Rounds {
		ledger := calls.NewLedger()
		op, err := calls.Contended(a.Target, pool, ledger)(ctx, shedCallers)
		if err != nil {
			return nil, err
		}
		index, err1 := a.LogIndex(ctx)
		bytes, err2 := machine.Written(a.Processes())
		s, err3 := run.Measure(ctx, a, op, load.Closed{Callers: shedCallers, For: p.For})
		indexAfter, err4 := a.LogIndex(ctx)
		bytesAfter, err5 := machine.Written(a.Processes())
		if err := errors.Join(err1, err2, err3, err4, err5, op.Close()); err != nil {
			return nil, fmt.Errorf("measure the growth of the log: %w", err)
		}
		entries.Rounds = append(entries.Rounds, float64(indexAfter-index)*1e3/float64(s.Requests))
		written.Rounds = append(written.Rounds, float64(bytesAfter-bytes)/float64(s.Requests))
		logged.Rounds = append(logged.Rounds, ledger.LoggedPart()*1e3)
	}
	return []result.Fact{entries, written, logged}, nil
}

func fact(what, unit string, rounds ...float64) result.Fact {
	return result.Fact{What: what, Unit: unit, Rounds: rounds}
}
