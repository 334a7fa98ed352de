package harness

import (
	"os"
	"os/exec"
)

// Wipe deletes the data directory of a node that is not running.
func (n *Node) Wipe() {
	n.t.Helper()
	if err := os.RemoveAll(n.data); err != nil {
		n.t.Fatal(err)
	}
}

// RestartAlone is Restart without the node's cluster settings.
func (n *Node) RestartAlone() {
	n.t.Helper()
	settings := n.settings
	defer func() { n.settings = settings }()
	n.settings = nil
	n.Restart()
}

// RunOffline runs an admitd command, such as restore, on the node's data directory and
// returns its output.
func (n *Node) RunOffline(args ...string) string {
	n.t.Helper()
	return n.run(n.binary, append(args, "--data", n.data))
}

// Admitctl runs an admitctl command against the node and returns its output.
func (n *Node) Admitctl(args ...string) string {
	n.t.Helper()
	return n.run(Binary(n.t, "admitctl"), append(args, "--addr", n.Addr()))
}

func (n *Node) run(program string, args []string) string {
	n.t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return string(out)
}
