package harness

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

// UseBinary sets the admitd binary that the node runs from its next start on.
func (n *Node) UseBinary(path string) { n.binary = path }

// Output returns what the node has logged since it was last started.
func (n *Node) Output() string {
	n.t.Helper()
	data, err := os.ReadFile(n.log)
	if err != nil {
		n.t.Fatalf("read the node's output: %v", err)
	}
	return string(data[n.logged:])
}

// AwaitExit waits until the node exits by itself and returns its exit code.
func (n *Node) AwaitExit(limit time.Duration) int {
	n.t.Helper()
	WaitFor(n.t, limit, "the node to exit", func() bool { return !n.Running() })
	return n.process.cmd.ProcessState.ExitCode()
}

// StartProcess starts a command and appends its output to the file log. The process
// is killed when the test ends.
func StartProcess(t testing.TB, log string, cmd *exec.Cmd) *Process {
	t.Helper()
	p := start(t, log, cmd)
	t.Cleanup(p.Kill)
	return p
}
