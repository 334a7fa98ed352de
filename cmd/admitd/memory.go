package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// The heap may grow to five times what is in use before it is collected, which takes
// memory for processor time, but by no more than a quarter of its limit, so that a node
// that knows much leaves room for others. The limit is three quarters of what the
// machine, or the node's cgroup, has. GOMEMLIMIT is another limit, GOGC another growth.
const (
	heapGrowth   = 400
	memoryShare  = 0.75
	garbageShare = 0.25
)

// A small heap may grow by leastGarbage, and smallGrowth percent at most: however little is
// in use, each collection goes through the stacks of all calls, and shrinks them.
const (
	leastGarbage = 64 << 20
	smallGrowth  = 1000
)

// largeHeap takes so long to collect that callers notice. Go collects every two minutes,
// garbage or not, unless it is told to go by bytes in place of percent.
const largeHeap = 256 << 20

// manageMemory returns the heap's limit in bytes. Where that can't be found out the
// heap grows as Go has it grow by itself.
func manageMemory(lookup func(string) (string, bool)) (limit int64, err error) {
	limit, err = memlimit.Set(
		memlimit.WithRatio(memoryShare),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	)
	if err != nil {
		return 0, fmt.Errorf("find out how much memory there is: %w", err)
	}
	if _, set := lookup("GOGC"); !set {
		most := debug.SetMemoryLimit(-1) // which may be GOMEMLIMIT
		withEachCollection(func() { boundGarbage(most) })
	}
	return limit, nil
}

// withEachCollection calls do now and after each collection: by then nothing is left of an
// object that nobody holds.
func withEachCollection(do func()) {
	do()
	// A pointer: what is small and has none may share its memory, and the fate, of others.
	runtime.AddCleanup(new(*byte), withEachCollection, do)
}

// boundGarbage sets when to collect next.
func boundGarbage(limit int64) {
	percent, bytes := readHeap().nextCollection(limit)
	debug.SetGCPercent(percent)
	debug.SetMemoryLimit(bytes)
}

// heap is in bytes what the last collection left; what counts for Go's limit beside objects,
// as stacks and gaps do; and all that the process holds.
type heap struct{ live, overhead, held int64 }

func readHeap() heap {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	read := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	live, total, released, objects, free := read(0), read(1), read(2), read(3), read(4)
	return heap{live: live, overhead: total - released - objects - free, held: total - released}
}

// nextCollection returns by how many percent the heap may grow, or -1 for any, and up to
// how many bytes.
func (h heap) nextCollection(limit int64) (percent int, bytes int64) {
	hundredth := max(h.live/100, 1)
	garbage := min(max(heapGrowth*hundredth, leastGarbage), int64(garbageShare*float64(limit)))
	bytes = h.live + h.overhead + garbage
	// What is held beyond a limit is given back by whoever allocates next, all at once. A heap
	// that has shrunk goes by percent, until Go has given it back aside.
	if shrunk := h.held > bytes+bytes/4; shrunk || h.live < largeHeap {
		return int(min(garbage/hundredth, smallGrowth)), limit
	}
	return -1, min(max(bytes, h.held), limit)
}
