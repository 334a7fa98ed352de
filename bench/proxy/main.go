// Command proxy compares admitd proxy with a bare reverse proxy and LiteLLM's, on one loopback mock of OpenAI's chat
// completions. It prints the figures, and writes them to bench/README.md. It fails
// if a response is wrong, never because of a figure. Run it with make -C bench proxy, which installs LiteLLM.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/internal/pagepart"
	"github.com/admitd/admit/bench/machine"
)

type options struct {
	root, venv, page              string
	rounds, workers               int
	round, latency, hold, sustain time.Duration
	rate                          float64
}

func main() {
	if len(os.Args) == 4 && os.Args[1] == bareCommand {
		log.Fatal(serveBare(os.Args[2], os.Args[3]))
	}
	var o options
	flag.StringVar(&o.root, "root", "..", "path to the admit repository")
	flag.StringVar(&o.venv, "venv", "proxy/.venv", "virtual environment that has LiteLLM")
	flag.StringVar(&o.page, "page", "README.md", "the page to write; empty to only print")
	flag.IntVar(&o.workers, "workers", runtime.NumCPU(), "LiteLLM's worker processes")
	flag.IntVar(&o.rounds, "rounds", 3, "throughput rounds, after one of warm-up")
	flag.DurationVar(&o.round, "round", 2*time.Second, "duration of each throughput round")
	flag.DurationVar(&o.latency, "latency", 15*time.Second, "duration of each latency measurement")
	flag.DurationVar(&o.hold, "hold", 10*time.Second, "how long the concurrent streams keep sending")
	flag.DurationVar(&o.sustain, "sustain", 0, "only load admit for this long, and print its memory")
	flag.Float64Var(&o.rate, "rate", 1000, "requests a second with -sustain")
	flag.Parse()
	if err := o.run(); err != nil {
		fmt.Fprintln(os.Stderr, "proxy:", err)
		os.Exit(1)
	}
}

func (o options) run() error {
	if o.rounds < 1 || o.workers < 1 || min(o.round, o.latency, o.hold) < chunkInterval {
		return fmt.Errorf("-rounds and -workers must be at least 1, and each duration at least %v", chunkInterval)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "admit-bench-")
	if err != nil {
		return fmt.Errorf("make a directory: %w", err)
	}
	if o.sustain > 0 {
		return errors.Join(o.watchMemory(ctx, dir), os.RemoveAll(dir))
	}
	r, err := o.measure(ctx, dir)
	if err != nil {
		return fmt.Errorf("%w\nthe logs are in %s", err, dir)
	}
	text := r.markdown()
	fmt.Print(text)
	if o.page != "" {
		err = pagepart.Write(o.page, "proxy", []byte(text))
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func (o options) measure(ctx context.Context, dir string) (r report, err error) {
	r = report{options: o, machine: machine.This(), at: time.Now().UTC(), loadAverage: machine.LoadAverage()}
	programs, err := admitd.Build(ctx, o.root, dir)
	if err != nil {
		return r, err
	}
	if r.flush, err = machine.MeasureFlush(dir); err != nil {
		return r, err
	}
	m := new(mock)
	server := httptest.NewServer(m)
	defer server.Close()
	version := admitd.Commit(ctx, o.root)
	ours, fresh := admitd.NewProxy(programs, server.URL, version), admitd.NewProxy(programs, server.URL, version)
	theirs := &liteLLM{venv: o.venv, target: server.URL, workers: o.workers}
	plain := &bareProxy{target: server.URL}
	defer func() { err = errors.Join(err, plain.Stop(), ours.Stop(), fresh.Stop(), theirs.Stop()) }()

	if err := errors.Join(start(ctx, plain, dir, "bare"), start(ctx, ours, dir, "admit"), start(ctx, theirs, dir, "litellm")); err != nil {
		return r, err
	}
	r.versions = [sides]string{admit: ours.Version(), peer: theirs.Version()}
	for _, stream := range []bool{false, true} {
		c, err := m.compare(ctx, o, [sides]string{server.URL, plain.URL(), ours.URL(), theirs.URL()}, stream)
		if err != nil {
			return r, err
		}
		r.comparisons = append(r.comparisons, c)
	}
	if r.memory[admit], err = m.peakMemory(ctx, ours, o.hold); err != nil {
		return r, err
	}
	if err := start(ctx, fresh, dir, "fresh"); err != nil {
		return r, err
	}
	if r.freshMemory, err = m.peakMemory(ctx, fresh, o.hold); err != nil {
		return r, err
	}
	if r.memory[peer], err = m.peakMemory(ctx, theirs, o.hold); err != nil {
		log.Print(err) // the report shows the figure as missing
	}
	return r, ctx.Err()
}

func start(ctx context.Context, p proxy, dir, name string) error {
	log.Printf("starting %s", p.Name())
	dir = filepath.Join(dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("make a directory: %w", err)
	}
	return p.Start(ctx, dir)
}
