// Command regression compares the server's CPU time and live heap with those of a release, and fails if
// either has grown by more than 10%. `make -C bench regression` runs it for the last release.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/internal/pagepart"
	"github.com/admitd/admit/bench/machine"
)

// fullTurns is the number of turns in a full run. Fewer do not fill a pool's table of ended permits.
const fullTurns = 60

func main() {
	only := flag.String("only", "", "measure only the loads whose title contains this, and write no page")
	turns := flag.Int("turns", fullTurns, "turns for each build and load; another number writes no page")
	page := flag.String("page", "README.md", "the page to write; empty only prints")
	flag.Parse()
	if *only != "" || *turns != fullTurns {
		*page = ""
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := compareAll(ctx, *only, *turns, *page); err != nil {
		fmt.Fprintln(os.Stderr, "regression:", err)
		os.Exit(1)
	}
}

func compareAll(ctx context.Context, only string, turns int, page string) error {
	release, source := os.Getenv("RELEASE"), os.Getenv("RELEASE_DIR")
	if source == "" {
		return errors.New("RELEASE_DIR is not set: run make -C bench regression")
	}
	if turns < 1 {
		return fmt.Errorf("-turns is %d: use 1 or more", turns)
	}
	picked, err := pick(only)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "admit-regression-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var builds [2]admitd.Programs
	for i, root := range [2]string{released: source, current: ".."} {
		builds[i], err = admitd.Build(ctx, root, filepath.Join(dir, fmt.Sprint("bin", i)))
		if err != nil {
			return err
		}
	}

	var text strings.Builder
	out, m := io.MultiWriter(os.Stdout, &text), machine.This()
	fmt.Fprintf(out, "Measured %s on %s (%d cores). Versions: %s → %s. Load average before the run: %.1f.\n\n%s\n",
		time.Now().Format(time.DateOnly), m.CPU, m.Cores, release, admitd.Commit(ctx, ".."), machine.LoadAverage(), header)
	var failed error
	for _, w := range picked {
		c, err := compare(ctx, w, builds, turns, dir)
		if err != nil {
			return errors.Join(failed, fmt.Errorf("%s: %w", w.title, err))
		}
		fmt.Fprintln(out, c.row())
		failed = errors.Join(failed, c.check())
	}
	if page == "" {
		return failed
	}
	return errors.Join(failed, pagepart.Write(page, "regression", []byte(text.String())))
}
