package scale

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/admitd/admit/bench/calls"
	"github.com/admitd/admit/bench/load"
	"github.com/admitd/admit/bench/result"
	"github.com/admitd/admit/bench/run"
	"github.com/admitd/admit/bench/system"
)

// snapshotLimit is how long it may take until a snapshot begins, and until it is there.
const snapshotLimit = 5 * time.Minute

// snapshots measures what callers wait for while the node writes a snapshot, by turns
// with what they wait for else, and how long it takes to start from that snapshot. A
// node leaves time between two snapshots, but not after a start.
func snapshots(ctx context.Context, p *run.Plan, n Node, entries int) ([]result.Fact, error) {
	alone := result.Fact{What: "baseline p99 over the length of a snapshot", Unit: "ms"}
	during := result.Fact{What: "p99 while a snapshot is written, relative to baseline"}
	took := result.Fact{What: "snapshot duration", Unit: "s"}
	starts := result.Fact{What: fmt.Sprintf("restart from a fresh snapshot with %d entries", entries), Unit: "s"}
	applies := applyFact()
	if err := n.Restart(ctx); err != nil {
		return nil, fmt.Errorf("start again: %w", err)
	}
	for range p.Rounds {
		o, longest, err := besideSnapshot(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("while a snapshot is written: %w", err)
		}
		usual, err := usualFor(ctx, n, max(o.Elapsed, eventful))
		if err != nil {
			return nil, err
		}
		start := time.Now()
		if err := n.Restart(ctx); err != nil {
			return nil, fmt.Errorf("start again: %w", err)
		}
		starts.Rounds = append(starts.Rounds, time.Since(start).Seconds())
		alone.Rounds = append(alone.Rounds, usual.Seconds()*1e3)
		during.Rounds = append(during.Rounds, o.Quantile(0.99).Seconds()/usual.Seconds())
		took.Rounds = append(took.Rounds, o.Elapsed.Seconds())
		applies.Rounds = append(applies.Rounds, longest)
		p.Say("scale: p99 %v, and %v while a snapshot is written for %v; a start takes %v", usual, o.Quantile(0.99), o.Elapsed, time.Since(start))
	}
	return []result.Fact{alone, during, applies, took, starts}, nil
}

// besideSnapshot has the log grow until a snapshot begins, and then asks for permits
// until it is there. It tells the longest apply meanwhile, too.
func besideSnapshot(ctx context.Context, n Node) (o load.Outcome, longest float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotLimit)
	defer cancel()
	if err := growLog(ctx, n); err != nil {
		return o, 0, err
	}
	op, err := calls.Work(n.Target, "", 1, patience, &calls.Releases{})(ctx, rate)
	if err != nil {
		return o, 0, err
	}
	writing, written := context.WithCancel(ctx)
	defer written()
	watched := make(chan error, 1)
	go func() {
		defer written()
		watched <- awaitEnd(writing, n)
	}()
	longest, err = longestApplyOf(ctx, n, func() error {
		o = load.Open{Rate: rate, Callers: rate, For: snapshotLimit}.Run(writing, patient{op, ctx})
		return o.Failure
	})
	return o, longest, errors.Join(err, <-watched, op.Close())
}

// growLog returns when a snapshot begins.
func growLog(ctx context.Context, n Node) error {
	large, err := calls.NewLarge(n.Target)
	if err != nil {
		return err
	}
	defer large.Close()
	put, err := large.PutTenants(1000)
	if err != nil {
		return err
	}
	for {
		if writing, err := writes(n); err != nil || writing {
			return err
		}
		if err := put.Happen(ctx); err != nil {
			return err
		}
	}
}

// writes says whether the node writes a snapshot: it has another name until it is there.
func writes(n Node) (bool, error) {
	unfinished, err := filepath.Glob(filepath.Join(n.Data(), "snapshots", "*.tmp"))
	if err != nil {
		return false, fmt.Errorf("look for snapshots: %w", err)
	}
	return len(unfinished) > 0, nil
}

// awaitEnd returns when the node writes no snapshot any more.
func awaitEnd(ctx context.Context, n Node) error {
	again := time.NewTicker(5 * time.Millisecond)
	defer again.Stop()
	for {
		writing, err := writes(n)
		if err != nil || !writing {
			return err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("the snapshot is not there: %w", ctx.Err())
		}
	}
}

// patient finishes the calls that are under way when a load is ended before its time.
type patient struct {
	system.Operation
	ctx context.Context
}

func (o patient) Do(_ context.Context, caller int) (int, error) { return o.Operation.Do(o.ctx, caller) }
