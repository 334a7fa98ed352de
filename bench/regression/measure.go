package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/machine"
	"github.com/admitd/admit/bench/system"
)

// compare runs a workload on fresh nodes of both builds.
//
// A shared machine's speed drifts by far more than 10% within a minute, so the builds take turns
// of a fraction of a second, in the order AB BA AB. The figures are totals of all turns: a median
// would leave out garbage collection, which falls into few of them.
func compare(ctx context.Context, w workload, builds [2]admitd.Programs, turns int, dir string) (c comparison, err error) {
	c = comparison{workload: w, calls: turns * w.turn.Calls}
	var sides [2]*side
	for i, programs := range builds {
		sides[i] = &side{admit: admitd.New(programs, w.nodes, "")}
		defer func() { err = errors.Join(err, sides[i].stop()) }()
		if err := sides[i].start(ctx, w, dir); err != nil {
			return c, err
		}
	}
	for turn := range turns {
		for i := range sides {
			s := sides[(turn+i)%2]
			outcome := w.turn.Run(ctx, s.op)
			if err := cmp.Or(ctx.Err(), outcome.Failure); err != nil {
				return c, err
			}
			s.elapsed += outcome.Elapsed
		}
	}
	for i, s := range sides {
		cpu, cpuErr := machine.Used(s.admit.Processes())
		peak, peakErr := machine.PeakResident(s.admit.Processes())
		heap, heapErr := s.admit.LiveHeap(ctx)
		if err := errors.Join(cpuErr, peakErr, heapErr); err != nil {
			return c, err
		}
		c.cpu[i] = float64((cpu - s.startupCPU).Microseconds()) / float64(c.calls)
		c.rate[i] = float64(c.calls) / s.elapsed.Seconds()
		c.heap[i], c.peak[i] = heap/1e6, float64(peak)/1e6
	}
	return c, nil
}

// side is one build's nodes and their callers.
type side struct {
	admit      *admitd.Admit
	op         system.Operation
	startupCPU time.Duration
	// elapsed is the length of its turns.
	elapsed time.Duration
}

func (s *side) start(ctx context.Context, w workload, dir string) error {
	home, err := os.MkdirTemp(dir, "nodes")
	if err != nil {
		return err
	}
	if err := s.admit.Start(ctx, home); err != nil {
		return err
	}
	op, err := w.open(s.admit.Target)(ctx, w.turn.Callers)
	if err != nil {
		return err
	}
	s.op = op
	s.startupCPU, err = machine.Used(s.admit.Processes())
	return err
}

func (s *side) stop() (err error) {
	if s.op != nil {
		err = s.op.Close()
	}
	return errors.Join(err, s.admit.Stop())
}
