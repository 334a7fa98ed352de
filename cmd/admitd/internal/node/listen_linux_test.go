package node

import (
	"testing"

	"github.com/admitd/admit/internal/rpc/sockopt/sockopttest"
)

func TestEveryListenerSetsSocketOptions(t *testing.T) {
	n := &Node{cfg: testConfig(t)}
	n.cfg.PeerAddr = "127.0.0.1:0"
	if err := n.listen(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, cleanup := range n.cleanups {
		defer cleanup(t.Context())
	}
	sockopttest.Expect(t, n.grpcListener, 10, 20_000)
	sockopttest.Expect(t, n.httpListener, 10, 20_000)
	sockopttest.Expect(t, n.peerListener, 5, 10_000)
}
