package e2e

import (
	"os"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// TestWrongClock steps the leader's wall clock an hour either way. Another node takes
// over, no permit is lost, and no limit broken.
func TestWrongClock(t *testing.T) {
	mark.Slow(t, "builds admitd with an adjustable clock")
	t.Parallel()
	runWrongClock(t)
}

// runWrongClock returns the recovery time of each fault.
func runWrongClock(t testing.TB) []time.Duration {
	files := map[*harness.Node]string{}
	tr := startTrial(t, func(n *harness.Node) { files[n] = n.WrongClock() })
	set := func(leader int, text string) func() {
		return func() {
			file := files[tr.cluster.Nodes[leader]]
			if err := os.WriteFile(file+".new", []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(file+".new", file); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, wrong := range []string{"3600", "-3600"} {
		leader := tr.cluster.Leader()
		tr.fault("a step of the leader's clock by "+wrong+" s", set(leader, wrong))
		tr.work()
		for deadline := time.Now().Add(answerLimit); tr.cluster.Leader() == leader; tr.work() {
			if time.Now().After(deadline) {
				t.Fatalf("the node whose clock is off by %s s still leads", wrong)
			}
		}
		tr.fault("kill -9 of that node", tr.cluster.Nodes[leader].Kill)
		tr.restart(leader)
		tr.fault("a right clock again", set(leader, ""))
	}
	tr.finish()
	return tr.gaps
}
