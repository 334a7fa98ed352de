package server

import (
	"testing"
	"time"

	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// It is the leader that logs, whoever is asked, and it stops with its lead.
func TestTheLeaderIsDebugged(t *testing.T) {
	p := startPair(t, inPlain)
	if _, err := p.Status.DebugPool(apitest.Soon(t), apitest.DebugOf("email", time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Acquire(apitest.Soon(t), apitest.OTP("acme")); err != nil {
		t.Fatal(err)
	}
	if there, here := p.leader.Log.With("msg=decided"), p.Log.With("msg=decided"); len(there) != 1 || len(here) != 0 {
		t.Errorf("the leader logs %v, the other %v", there, here)
	}
	p.lead.SetLeader(raftstore.Leader{NodeID: "n2"})
	apitest.Until(t, "the leader says that it stops", func() bool { return len(p.leader.Log.With("decision logging stopped", "does not lead")) == 1 })
	if p.leader.server.router.debug.Active() {
		t.Error("it goes on")
	}
}
