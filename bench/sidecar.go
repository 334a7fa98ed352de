package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/echo"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// sidecarGroup compares calls by way of a sidecar with the same calls to the leader.
func sidecarGroup(a *admitd.Admit) run.Group {
	s, e := admitd.NewSidecar(a), bareEcho(a)
	row := func(id, title, does string, callers int, open func(calls.Target) system.Open) run.Row {
		return run.Row{
			ID: id, Title: title, Callers: callers,
			Admit: run.Side{System: s, Does: does, Open: open(s.Target)},
			Peer:  run.Side{System: a, Does: does, Open: open(a.Target)},
		}
	}
	onSession := func(r run.Row, open func(calls.Target) system.Open) run.Row {
		r.ID += "-session"
		r.Title += " on one session"
		r.Admit.Does, r.Admit.Open = "Session: "+r.Admit.Does, open(s.Target)
		return r
	}
	lent := func(callers int, title string) run.Row {
		return row(fmt.Sprint("lent-", callers), title, tokens, callers, calls.LentTokens)
	}
	coalesced := row("coalesced-256", "256 callers", permits, 256, calls.Permits)
	inBatches := func(at calls.Target) system.Open { return calls.LentTokenBatches(at, 64) }
	return run.Group{
		ID: "sidecar", Title: "Sidecar",
		Text: "Calls to a sidecar on a Unix socket are compared with direct calls to the leader of three nodes. The sidecar\n" +
			"grants leased tokens locally and forwards permit requests to the cluster on one stream.",
		Systems: []system.System{a, s, e},
		Rows: []run.Row{
			lent(1, "one caller"), onSession(lent(1, "one caller"), calls.LentSessionTokens),
			lent(64, "64 callers"), onSession(lent(64, "64 callers"), calls.LentSessionTokens),
			lent(256, "256 callers"), onSession(lent(256, "256 callers"), calls.LentSessionTokens),
			row("lent-batch", "16 callers with 64 requests per call", "rate-only BatchAcquire", 16, inBatches),
			coalesced, onSession(coalesced, calls.SessionPermits),
		},
		Measure: func(ctx context.Context, p *run.Plan) ([]result.Fact, []result.Check, error) {
			return lentWaits(ctx, p, s, e)
		},
		Check: a.Check,
	}
}

// lentRate is the request rate, per second, at which latency is measured.
const lentRate = 20_000

// lentWaits measures what callers wait for that a sidecar grants from a share, by turns
// with what the wire and gRPC take of that.
func lentWaits(ctx context.Context, p *run.Plan, s *admitd.Sidecar, e *echo.Echo) ([]result.Fact, []result.Check, error) {
	const callers = 256
	ways := []struct {
		name   string
		system system.System
		open   system.Open
	}{
		{"leased-token grants", s, calls.LentSessionTokens(s.Target)},
		{"gRPC echo responses", e, calls.LentSessionTokens(e.Target)},
	}
	facts := make([]result.Fact, 0, 2*len(ways))
	for _, way := range ways {
		p50 := fact(fmt.Sprintf("p50 of %s at %d per second, on one session", way.name, lentRate), "µs")
		p99 := fact(fmt.Sprintf("p99 of %s at %d per second, on one session", way.name, lentRate), "µs")
		facts = append(facts, p50, p99)
	}
	done := result.Check{What: "every fixed-rate request was granted"}
	for range p.Rounds {
		for i, way := range ways {
			op, err := way.open(ctx, callers)
			if err != nil {
				return facts, nil, err
			}
			sample, err := run.Measure(ctx, way.system, op, load.Paced{Rate: lentRate, Callers: callers, For: p.For})
			if err := errors.Join(err, op.Close()); err != nil {
				return facts, nil, err
			}
			if sample.Failed > 0 {
				done.Wrong = fmt.Sprintf("%s: %d were not, one for %s", way.name, sample.Failed, sample.Failure)
			}
			p50, p99 := &facts[2*i], &facts[2*i+1]
			p50.Rounds, p99.Rounds = append(p50.Rounds, sample.P50), append(p99.Rounds, sample.P99)
			p.Say("sidecar: %s at %d/s: p50 %.0f µs, p99 %.0f µs", way.name, lentRate, sample.P50, sample.P99)
		}
	}
	return facts, []result.Check{done}, nil
}
