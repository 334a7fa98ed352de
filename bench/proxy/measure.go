package main

import (
	"context"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/system"
)

const (
	callers = 64
	// The pauses let a proxy finish the work that follows a response before the next side is timed.
	roundPause = 300 * time.Millisecond
	callPause  = 5 * time.Millisecond

	streams       = 1000
	chunkInterval = 200 * time.Millisecond
)

// The sides of a comparison, as indexes.
const (
	direct = iota
	bare
	admit
	peer
	sides
)

var sideNames = [sides]string{"the mock", "ReverseProxy", "admit", "LiteLLM"}

// proxy is a system that takes chat completions.
type proxy interface {
	system.System
	URL() string
}

// comparison has the figures of one kind of call.
type comparison struct {
	stream bool
	// rates are the requests a second in each round.
	rates   [sides][]float64
	latency [sides]load.Outcome
}

// checked runs a load. It fails unless every call succeeded and reached the mock once.
func (m *mock) checked(ctx context.Context, l load.Load, op system.Operation) (load.Outcome, error) {
	before := m.calls.Load()
	o := l.Run(ctx, op)
	if o.Failed > 0 {
		return o, fmt.Errorf("%d of %d calls failed, one with: %w", o.Failed, o.Failed+o.Calls, o.Failure)
	}
	if got := m.calls.Load() - before; got != o.Calls {
		return o, fmt.Errorf("the mock received %d calls for %d responses", got, o.Calls)
	}
	return o, ctx.Err()
}

// compare measures throughput in alternating rounds, and then latency in alternating calls.
func (m *mock) compare(ctx context.Context, o options, urls [sides]string, stream bool) (comparison, error) {
	c := comparison{stream: stream}
	var ops [sides]*chat
	for side, url := range urls {
		ops[side] = newChat(url, stream, shortWords)
		defer ops[side].Close()
	}
	for round := range o.rounds + 1 {
		for side, op := range ops {
			l := load.Closed{Callers: callers, For: o.round}
			if side == direct { // it only shows the load generator's limit
				l.For /= 4
			}
			out, err := m.checked(ctx, l, op)
			if err != nil {
				return c, fmt.Errorf("throughput of %s: %w", sideNames[side], err)
			}
			log.Printf("stream=%t, round %d: %s: %.0f requests/s", stream, round, sideNames[side], out.Rate())
			if round > 0 { // round 0 is the warm-up
				c.rates[side] = append(c.rates[side], out.Rate())
			}
			time.Sleep(roundPause)
		}
	}
	for end := time.Now().Add(o.latency); time.Now().Before(end); {
		for side, op := range ops {
			out, err := m.checked(ctx, load.Count{Calls: 1}, op)
			if err != nil {
				return c, fmt.Errorf("latency of %s: %w", sideNames[side], err)
			}
			c.latency[side].Took = append(c.latency[side].Took, out.Took...)
			time.Sleep(callPause)
		}
	}
	for side := range c.latency {
		c.latency[side].Sort()
	}
	return c, nil
}

// peakMemory holds long streams open through a proxy, and returns its peak resident bytes since it started.
func (m *mock) peakMemory(ctx context.Context, p proxy, hold time.Duration) (int64, error) {
	log.Printf("%d streams through %s", streams, p.Name())
	if err := m.holdStreams(ctx, p.URL(), streams, hold); err != nil {
		return 0, fmt.Errorf("%d streams through %s: %w", streams, p.Name(), err)
	}
	return machine.PeakResident(p.Processes())
}

// holdStreams opens n streams at once. None continues until all have a chunk, so success means that all were open together.
func (m *mock) holdStreams(ctx context.Context, url string, n int, hold time.Duration) error {
	long := &longStreams{words: 1 + int(hold/chunkInterval), interval: chunkInterval, resume: make(chan struct{})}
	m.long.Store(long)
	defer m.long.Store(nil)
	op := newChat(url, true, long.words)
	defer op.Close()
	op.client.Timeout += hold
	var open atomic.Int64
	op.opened = func() {
		if open.Add(1) == int64(n) {
			close(long.resume)
		}
	}
	if _, err := m.checked(ctx, burst(n), op); err != nil {
		return fmt.Errorf("%d opened: %w", open.Load(), err)
	}
	return nil
}

// burst is a load of that many callers, each with one call.
type burst int

func (b burst) Run(ctx context.Context, op system.Operation) (o load.Outcome) {
	errs := make(chan error)
	for caller := range int(b) {
		go func() {
			_, err := op.Do(ctx, caller)
			errs <- err
		}()
	}
	for range int(b) {
		if err := <-errs; err == nil {
			o.Calls++
		} else if o.Failed++; o.Failure == nil {
			o.Failure = err
		}
	}
	return o
}
