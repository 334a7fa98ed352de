package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Stalls is what a flush probe saw of the machine. A latency of the same size is the machine's, and not admit's.
type Stalls struct {
	Flushes int
	// LongestFlush measures the disk, and LatestWake the CPU.
	LongestFlush, LatestWake time.Duration
}

func (s Stalls) String() string {
	return fmt.Sprintf("the longest of %d independent flushes took %v, and a timer was at most %v late",
		s.Flushes, s.LongestFlush.Round(time.Microsecond), s.LatestWake.Round(time.Microsecond))
}

// ProbeFlushes flushes a file of its own in dir, 50 times a second, until stop is called.
func ProbeFlushes(t testing.TB, dir string) (stop func() Stalls) {
	const interval = 20 * time.Millisecond
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "flush-probe"))
	if err != nil {
		t.Fatal(err)
	}
	var seen Stalls
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		var err error
		for ; ctx.Err() == nil && err == nil; seen.Flushes++ {
			due := time.Now().Add(interval)
			time.Sleep(interval)
			woke := time.Now()
			_, err = f.WriteAt([]byte{0}, 0)
			err = errors.Join(err, f.Sync())
			seen.LongestFlush, seen.LatestWake = max(seen.LongestFlush, time.Since(woke)), max(seen.LatestWake, woke.Sub(due))
		}
		done <- errors.Join(err, f.Close())
	}()
	return func() Stalls {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("probe the disk: %v", err)
		}
		return seen
	}
}
