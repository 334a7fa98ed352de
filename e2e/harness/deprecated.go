package harness

import (
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// Missing skips a test that needs a program which the machine lacks, or fails it in CI.
//
// Deprecated: admit's own tests use mark.Missing.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	mark.Missing(t, format, args...)
}

// Neighbours remains so that tests written against the first release compile.
//
// Deprecated: it detects nothing. Assert counts in tests and measure latency in benchmarks.
type Neighbours struct{}

// WatchNeighbours returns a Neighbours.
//
// Deprecated: see [Neighbours].
func WatchNeighbours(testing.TB, string) *Neighbours { return &Neighbours{} }

// Stop returns n.
func (n *Neighbours) Stop() *Neighbours { return n }

// InTheWay returns false, so a caller never discards a result.
func (n *Neighbours) InTheWay() bool { return false }

// String says that nothing was measured.
func (n *Neighbours) String() string { return "the load of other programs is not measured" }
