package peer

import "testing"

// A dial of a vanished host times out long after the node has announced its new address.
func TestFailureAtOldAddressKeepsNewOne(t *testing.T) {
	var b Book
	b.note(Hello{NodeID: "n1", PeerAddr: "new:7421"})
	b.doubt("n1", "old:7421")
	if got := b.peerAddr("n1", "old:7421"); got != "new:7421" {
		t.Errorf("address is %s, want new:7421", got)
	}
}
