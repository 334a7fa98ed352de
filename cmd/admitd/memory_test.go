package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"time"
)

func TestHeapsGrowByPercentAndLargeOnesByBytes(t *testing.T) {
	const mb, gb = 1_000_000, 1_000_000_000
	for name, c := range map[string]struct {
		heap    heap
		limit   int64
		percent int
		bytes   int64
	}{
		"before any collection":          {heap{}, 16 * gb, 1000, 16 * gb},
		"small":                          {heap{live: 8 << 20}, 16 * gb, 800, 16 * gb},
		"small, in little memory":        {heap{live: 8 * mb}, 64 * mb, 200, 64 * mb},
		"usual":                          {heap{live: 100 * mb}, 16 * gb, 400, 16 * gb},
		"large":                          {heap{live: 500 * mb}, 16 * gb, -1, 2500 * mb},
		"a quarter of the limit at most": {heap{live: 3 * gb}, 16 * gb, -1, 7 * gb},
		"full of gaps":                   {heap{live: gb, overhead: 8 * gb}, 16 * gb, -1, 13 * gb},
		"shrunk a little":                {heap{live: gb, held: 6 * gb}, 16 * gb, -1, 6 * gb},
		"shrunk much":                    {heap{live: 400 * mb, held: 7 * gb}, 16 * gb, 400, 16 * gb},
		"near the limit":                 {heap{live: 15 * gb}, 16 * gb, -1, 16 * gb},
	} {
		if percent, bytes := c.heap.nextCollection(c.limit); percent != c.percent || bytes != c.bytes {
			t.Errorf("%s: by %d %% up to %d bytes, want %d and %d", name, percent, bytes, c.percent, c.bytes)
		}
	}
}

func TestGoAimsAtTheBoundOfALargeHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer runtime.KeepAlive(make([]byte, largeHeap))
	runtime.GC()
	boundGarbage(1 << 40)
	goal := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	metrics.Read(goal)
	if times := float64(goal[0].Value.Uint64()) / float64(readHeap().live); times < 4.5 || times > 5.5 {
		t.Errorf("the heap may grow to %.1f times what is in use, want 5", times)
	}
}

func TestEachCollectionIsFollowedUp(t *testing.T) {
	var calls atomic.Int64
	withEachCollection(func() { calls.Add(1) })
	for end := time.Now().Add(10 * time.Second); calls.Load() < 3; runtime.GC() {
		if time.Now().After(end) {
			t.Fatalf("called %d times, want more with each collection", calls.Load())
		}
	}
}
