package harness

import (
	"fmt"
	"os"
	"strings"
)

// ResidentBytes returns the node's resident set size, and the highest since it started. It needs Linux.
func (n *Node) ResidentBytes() (now, peak int64) {
	n.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.cmd.Process.Pid))
	if err != nil {
		n.t.Fatalf("read the node's memory: %v", err)
	}
	field := func(name string) (kibibytes int64) {
		_, value, _ := strings.Cut(string(status), name+":")
		if _, err := fmt.Sscan(value, &kibibytes); err != nil {
			n.t.Fatalf("read the node's %s: %v", name, err)
		}
		return kibibytes
	}
	return field("VmRSS") << 10, field("VmHWM") << 10
}

// ResetPeak makes ResidentBytes report the highest size from now on.
func (n *Node) ResetPeak() {
	n.t.Helper()
	const resetHighWaterMark = "5" // see proc_pid_clear_refs(5)
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.process.cmd.Process.Pid), []byte(resetHighWaterMark), 0); err != nil {
		n.t.Fatalf("reset the node's peak memory: %v", err)
	}
}
