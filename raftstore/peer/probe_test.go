package peer

import (
	"testing"
	"time"
)

func TestDownNeedsARefusalAndNoConnection(t *testing.T) {
	ca := newAuthority(t, "n1", "n2")
	leader := open(t, ca.node("n1"), &fake{id: "n1-a", cluster: "c"})
	follower := open(t, ca.node("n2"), &fake{id: "n2-b", cluster: "c"})
	down := func() bool { return follower.Down(t.Context(), "n1-a", leader.addr()) }
	if down() {
		t.Error("a node that accepts connections is down")
	}
	if _, err := (&stream{port: leader}).Dial(Target("n2-b", follower.addr()), 10*time.Second); err != nil {
		t.Fatal(err)
	}
	conn := <-follower.raft
	leader.cfg.Listener.Close()
	if down() {
		t.Error("a node with an open connection is down")
	}
	conn.Close()
	if !down() {
		t.Error("a node with no connection and a closed port is not down")
	}
}
