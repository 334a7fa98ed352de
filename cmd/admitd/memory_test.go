package main

import "testing"

func TestHeapTargetByLiveSize(t *testing.T) {
	const mebibyte = 1 << 20
	for live, want := range map[int64]int64{0: 0, 20: 100, 100: 280, 220: 279, 230: 287, 400: 1100, 3000: 14100} {
		if got := live + live*int64(gcPercent(baseTarget, live*mebibyte))/100; got != want {
			t.Errorf("a live heap of %d MiB may grow to %d MiB, want %d", live, got, want)
		}
	}
}

func TestHeapTargetOfAStartingNode(t *testing.T) {
	const mebibyte = 1 << 20
	for live, want := range map[int64]int64{4: 512, 64: 512, 400: 2000} {
		if got := live + live*int64(startGCPercent(live*mebibyte))/100; got != want {
			t.Errorf("a live heap of %d MiB may grow to %d MiB, want %d", live, got, want)
		}
	}
}
