// Command isolation measures how much a flood delays the decisions of light callers, and writes the table to
// bench/README.md. A flood also takes CPU time from everyone, so its control is the same flood on a second cluster.
// Run it with make -C bench isolation.
package main

import (
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/internal/pagepart"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/client"
)

//go:embed policy.yaml
var policy []byte

type options struct {
	root, page, only string
	rounds           int
	round            time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.root, "root", "..", "path to the admit repository")
	flag.StringVar(&o.page, "page", "README.md", "the page to write; empty to only print")
	flag.StringVar(&o.only, "only", "", "only print these floods, from take,do,schedule,expiry,reports")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds of each flood")
	flag.DurationVar(&o.round, "round", 3*time.Second, "duration of each measurement")
	flag.Parse()
	run := o.run
	if i := slices.IndexFunc(floods, func(f flood) bool { return f.id == flag.Arg(1) }); i >= 0 { // from system.Self
		run = func() error { return floods[i].run(flag.Arg(2)) }
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func (o options) run() error {
	if o.rounds < 1 || o.round < time.Second {
		return errors.New("-rounds must be at least 1, and -round at least 1s")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "admit-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var text strings.Builder
	if err := o.table(ctx, dir, io.MultiWriter(&text, os.Stdout)); err != nil || o.page == "" || o.only != "" {
		return err
	}
	return pagepart.Write(o.page, "isolation", []byte(text.String()))
}

func (o options) table(ctx context.Context, dir string, w io.Writer) error {
	m, load := machine.This(), machine.LoadAverage()
	programs, err := admitd.Build(ctx, o.root, dir)
	if err != nil {
		return err
	}
	flush, err := machine.MeasureFlush(dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "Measured %s on %s (%d cores), medians of %d rounds of %v. Version: admit, 3 nodes (%s).\n",
		time.Now().UTC().Format(time.DateOnly), m.CPU, m.Cores, o.rounds, o.round, admitd.Commit(ctx, o.root))
	fmt.Fprintf(w, "Disk fsync: p50 %v. Load average before the run: %.1f.\n\n", flush.P50.Round(time.Microsecond), load)
	fmt.Fprint(w, "| Flood | Light callers | Their p50 (ratio to the control) | Their p99 | The flood's requests/s |\n|---|---|---|---|---|\n")
	for _, f := range floods {
		if o.only != "" && !strings.Contains(o.only, f.id) {
			continue
		}
		rounds := make([]round, o.rounds)
		for i := range rounds {
			if rounds[i], err = o.measureRound(ctx, programs, dir, f); err != nil {
				return fmt.Errorf("%s: %w", f.id, err)
			}
		}
		writeRows(w, f, rounds)
	}
	return nil
}

// round has a sample for each of a flood's probes, and one with the flood on the other cluster.
type round struct {
	probes  []sample
	control sample
}

// measureRound starts new clusters, because some floods leave much state behind.
func (o options) measureRound(ctx context.Context, programs admitd.Programs, dir string, f flood) (r round, err error) {
	same, other := admitd.New(programs, 3, "").WithPolicy(policy), admitd.New(programs, 3, "").WithPolicy(policy)
	defer func() { err = errors.Join(err, same.Stop(), other.Stop()) }()
	for _, cluster := range []*admitd.Admit{same, other} {
		data, err := os.MkdirTemp(dir, "")
		if err == nil {
			err = cluster.Start(ctx, data)
		}
		if err != nil {
			return r, err
		}
	}
	c, err := client.Dial(same.Target())
	if err != nil {
		return r, err
	}
	defer c.Close()
	if _, err := probes[0].run(ctx, c, 200*time.Millisecond); err != nil { // opens the connection
		return r, err
	}
	if r.control, err = measure(ctx, c, probes[0], f, other.Target(), o.round); err != nil {
		return r, err
	}
	for _, p := range f.probes {
		s, err := measure(ctx, c, p, f, same.Target(), o.round)
		if err != nil {
			return r, err
		}
		r.probes = append(r.probes, s)
	}
	return r, nil
}

func writeRows(w io.Writer, f flood, rounds []round) {
	title := f.title
	for i, p := range f.probes {
		medians := func(figure func(sample) float64) (value, ratio string) {
			var values, ratios []float64
			for _, r := range rounds {
				values, ratios = append(values, figure(r.probes[i])), append(ratios, figure(r.probes[i])/figure(r.control))
			}
			return pagepart.Figure(result.Median(values)), pagepart.Figure(result.Median(ratios))
		}
		p50, p50Ratio := medians(func(s sample) float64 { return s.p50 })
		p99, p99Ratio := medians(func(s sample) float64 { return s.p99 })
		fmt.Fprintf(w, "| %s | %s | %s ms (**%s**) | %s ms (**%s**) | ", title, p.title, p50, p50Ratio, p99, p99Ratio)
		if f.callers > 0 {
			rate, ratio := medians(func(s sample) float64 { return s.rate })
			fmt.Fprintf(w, "%s (%s) ", rate, ratio)
		}
		fmt.Fprintln(w, "|")
		title = ""
	}
}
