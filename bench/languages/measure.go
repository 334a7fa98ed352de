package languages

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
)

const (
	callers = 64
	// warmUp lets Node.js compile the hot functions.
	warmUp = 2 * time.Second
)

// Measure compares the clients of each started language in alternating rounds.
func Measure(ctx context.Context, p *run.Plan, admitAddr, redisAddr string, languages ...*Language) ([]result.Fact, error) {
	s := settings{Callers: callers, Admit: admitAddr, Pool: calls.Wide, Redis: redisAddr}
	s.Lua, s.LuaArgs = redis.Bucket()
	var facts []result.Fact
	for _, l := range languages {
		rounds, err := l.measure(ctx, p, s)
		if err != nil {
			return facts, fmt.Errorf("%s: %w", l.name, err)
		}
		facts = append(facts, l.report(rounds)...)
	}
	return facts, nil
}

// measure returns the rounds of each side.
func (l *Language) measure(ctx context.Context, p *run.Plan, s settings) (rounds [][]round, err error) {
	drivers := make([]*driver, len(l.sides))
	for i, side := range l.sides {
		s.Side = side.id
		if drivers[i], err = l.startDriver(ctx, s, p.Log); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, drivers[i].stop()) }()
		if _, err := drivers[i].run(warmUp); err != nil {
			return nil, fmt.Errorf("%s: %w", side.name, err)
		}
	}
	rounds = make([][]round, len(drivers))
	for n := range p.Rounds {
		for turn := range drivers {
			i := (n + turn) % len(drivers)
			r, err := drivers[i].run(p.For)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", l.sides[i].name, err)
			}
			rounds[i] = append(rounds[i], r)
			p.Say("languages: %s %s: %.0f calls/s", l.name, l.sides[i].name, r.rate())
		}
	}
	return rounds, nil
}

func (r round) rate() float64 { return r.Calls / r.Seconds }

func (l *Language) report(rounds [][]round) []result.Fact {
	var ratios, figures []result.Fact
	for i, side := range l.sides {
		ratio := result.Fact{What: fmt.Sprintf("%s: ratio of %s to %s", l.name, l.sides[0].name, side.name)}
		rate := result.Fact{What: fmt.Sprintf("%s, %s: throughput", l.name, side.name), Unit: "/s"}
		cpu := result.Fact{What: fmt.Sprintf("%s, %s: client CPU per call", l.name, side.name), Unit: "µs"}
		for n, r := range rounds[i] {
			ratio.Rounds = append(ratio.Rounds, rounds[0][n].rate()/r.rate())
			rate.Rounds = append(rate.Rounds, r.rate())
			cpu.Rounds = append(cpu.Rounds, r.CPU*1e6/r.Calls)
		}
		ratios, figures = append(ratios, ratio), append(figures, rate, cpu)
	}
	return append(ratios[1:], figures...)
}
