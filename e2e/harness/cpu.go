package harness

import (
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/admitd/admit/internal/dev/mark"
)

// CPUTime returns the CPU time that a process has used. It skips the test where there is no /proc.
func CPUTime(t testing.TB, pid int) time.Duration {
	process, err := procfs.NewProc(pid)
	if err != nil {
		mark.Missing(t, "the CPU time: %v", err)
	}
	stat, err := process.Stat()
	if err != nil {
		t.Fatalf("read the CPU time: %v", err)
	}
	return time.Duration(stat.CPUTime() * float64(time.Second))
}

// CPUTime returns the CPU time that the node's process has used.
func (n *Node) CPUTime() time.Duration { return CPUTime(n.t, n.process.cmd.Process.Pid) }
