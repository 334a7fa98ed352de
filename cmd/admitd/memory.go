package main

import (
	"context"
	"fmt"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// The heap may grow to five times its live size between collections, which trades memory for
// CPU time, up to three quarters of the machine's or cgroup's memory. GOGC and GOMEMLIMIT
// override these defaults.
const (
	heapGrowth  = 400
	memoryShare = 0.75
)

// Load alone, without any backlog, can keep about baseHeap live: a pool's request IDs and ended
// permits at their default limits. To stay small under load, the heap grows beyond a base target
// only by minGrowth, or for what is live beyond baseHeap.
const (
	baseHeap   = 180 << 20
	baseTarget = 280 << 20
	// proxyTarget leaves room for the stacks of many streams, which also count towards growth.
	proxyTarget  = 110 << 20
	minGrowth    = 25
	tuneInterval = 250 * time.Millisecond
)

// startTarget is the heap of a node that is still starting. Nearly all that a restore allocates
// stays live, so collecting would only delay it.
const startTarget = 512 << 20

// manageMemory returns the heap's limit in bytes. Where that can't be found out the
// heap grows as Go has it grow by itself. started, if not nil, is closed when the node is ready.
func manageMemory(ctx context.Context, base int64, started <-chan struct{}, lookup func(string) (string, bool)) (limit int64, err error) {
	limit, err = memlimit.Set(
		memlimit.WithRatio(memoryShare),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	)
	if err != nil {
		return 0, fmt.Errorf("find out how much memory there is: %w", err)
	}
	if _, set := lookup("GOGC"); !set {
		go tuneCollector(ctx, base, started)
	}
	return limit, nil
}

// gcPercent returns the GOGC for a live heap of that many bytes.
func gcPercent(base, live int64) int {
	target := max(base, (live-baseHeap)*(100+heapGrowth)/100)
	return int(min(max((target-live)*100/max(live, 1), minGrowth), heapGrowth))
}

// startGCPercent is gcPercent for a node that is still starting.
func startGCPercent(live int64) int {
	const leastHeap = 4 << 20 // Go scales this by GOGC for its first collection
	return int(max((startTarget-live)*100/max(live, leastHeap), heapGrowth))
}

// tuneCollector keeps GOGC at startGCPercent until started is closed, and then at gcPercent until ctx ends.
func tuneCollector(ctx context.Context, base int64, started <-chan struct{}) {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	ticker := time.NewTicker(tuneInterval)
	defer ticker.Stop()
	for current := 0; ; {
		metrics.Read(sample)
		live := int64(sample[0].Value.Uint64())
		next := gcPercent(base, live)
		if started != nil {
			next = startGCPercent(live)
		}
		if next != current { // a change stops the world briefly
			debug.SetGCPercent(next)
			current = next
		}
		select {
		case <-ctx.Done():
			return
		case <-started:
			started = nil
		case <-ticker.C:
		}
	}
}
