package main

import (
	"errors"
	"fmt"

	"github.com/admitd/admit/bench/internal/pagepart"
)

// maxRatio is the most that the current build may use, relative to the release.
const maxRatio = 1.10

// heapNoise is the growth in MB that never fails. Buffers and cached log entries make two nodes of
// one build differ by several percent of a nearly empty heap.
const heapNoise = 2

// The indexes of the two builds.
const (
	released = iota
	current
)

// pair is one figure for both builds.
type pair [2]float64

func (p pair) ratio() float64 { return p[current] / p[released] }

func (p pair) String() string {
	return fmt.Sprintf("%s → %s (**%.2f**)", pagepart.Thousands(p[released]), pagepart.Thousands(p[current]), p.ratio())
}

func (p pair) check(what string) error {
	if p.ratio() <= maxRatio {
		return nil
	}
	return fmt.Errorf("%s is %.3f times the release's; the limit is %.2f", what, p.ratio(), maxRatio)
}

// comparison is a workload's result, summed over its nodes, in the units of header.
type comparison struct {
	workload
	calls                 int
	rate, cpu, heap, peak pair
}

const header = "| Load | Callers | Calls | Calls/s | CPU µs/call | Live heap, MB | Peak RSS, MB |\n|---|---|---|---|---|---|---|"

func (c comparison) row() string {
	return fmt.Sprintf("| %s | %d | %s | %v | %v | %v | %v |", c.title, c.turn.Callers, pagepart.Thousands(float64(c.calls)), c.rate, c.cpu, c.heap, c.peak)
}

// check leaves out the peak, which depends on when the last garbage collection happened to start, and the
// throughput, which also depends on the disk.
func (c comparison) check() error {
	err := c.cpu.check(c.title + ": CPU time per call")
	if c.heap[current]-c.heap[released] > heapNoise {
		err = errors.Join(err, c.heap.check(c.title+": live heap"))
	}
	return err
}
