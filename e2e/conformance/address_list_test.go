package conformance

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// splitCluster lists a node and a frozen address. The fault starts a restored copy of the node at that address.
func splitCluster(t *testing.T) deployment {
	node, other := harness.StartNode(t, harness.Folder(t)), harness.StartNode(t, harness.Folder(t))
	other.Freeze() // keeps its port
	harness.With("--grpc-addr", other.Addr())(other)
	return deployment{node: node.Addr(), addr: node.Addr() + "," + other.Addr(), admin: node.Dial(), fault: func() {
		restore(other, backUp(t, node))
		other.Restart()
	}}
}

// restoredCluster lists three members. The fault restores the first as a new cluster and kills the second. The third
// stays up with the old ID and no leader.
func restoredCluster(t *testing.T) deployment {
	nodes := harness.StartCluster(t, harness.Folder(t), 3).Nodes
	addr := nodes[0].Addr() + "," + nodes[1].Addr() + "," + nodes[2].Addr()
	return deployment{node: nodes[0].Addr(), addr: addr, admin: nodes[0].Dial(), fault: func() {
		backup := backUp(t, nodes[0])
		nodes[1].Kill()
		restore(nodes[0], backup)
		harness.WaitFor(t, hangLimit, "the old member to lose its leader", func() bool { return !nodes[2].Serves() })
		nodes[0].RestartAlone()
	}}
}

func backUp(t *testing.T, node *harness.Node) string {
	file := filepath.Join(t.TempDir(), "admit.backup")
	node.Admitctl("cluster", "backup", file)
	return file
}

func restore(node *harness.Node, backup string) {
	node.Kill()
	node.Wipe()
	node.RunOffline("restore", backup)
}

// New work is refused and does not fail open, but running work is released.
func refusesTwoClusters(f *fixture) {
	addrs := slices.Sorted(strings.SplitSeq(f.addr, ","))
	want := strings.Join(addrs, " and ") + " belong to different clusters; list the nodes of only one cluster"
	f.do(command{Op: "middleware", FailOpen: true, Timeout: patientTimeout})
	f.do(command{Op: "permit", ID: "held"}, "held started")
	f.injectFault()
	for _, c := range []command{{Op: "take", ID: "take"}, scheduleNow("job"), {Op: "watch", ID: "watch", Type: "test"}} {
		harness.WaitFor(f.t, hangLimit, "the refusal of "+c.Op, func() bool { return strings.Contains(f.ask(c), want) })
	}
	harness.WaitFor(f.t, hangLimit, "a 500", func() bool { return f.ask(command{Op: "request", ID: "web"}) == "web 500" })
	f.do(command{Op: "stats", ID: "stats"}, "stats failed_open=0 failed_closed=0 breaker=closed")
	f.finish("held", "done", "held ok")
}

func survivesRestore(f *fixture) {
	take := command{Op: "take", ID: "take"}
	f.do(take, "take ok")
	f.injectFault()
	for range 14 { // longer than the interval between two comparisons
		f.do(take, "take ok")
		time.Sleep(time.Second / 2)
	}
}
