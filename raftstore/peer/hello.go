package peer

import (
	"errors"
	"fmt"
	"io"
)

// magic starts every connection. One byte for the protocol version and one for
// the connection type follow it. The layout of these six bytes must never
// change.
var magic = [4]byte{'A', 'D', 'M', 'T'}

const (
	// version is the protocol version that this node sends. It refuses dialers
	// whose version is below oldestVersion.
	version       = 1
	oldestVersion = 1

	wantRaft = 1
	wantCall = 2
)

// Levels is a range of feature levels. Two nodes connect only if their ranges overlap.
type Levels struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

func (l Levels) overlap(m Levels) bool { return l.Min <= m.Max && m.Min <= l.Max }

// Hello is the handshake message in which a node identifies itself.
type Hello struct {
	// ClusterID is "" until the node belongs to a cluster.
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	// PeerAddr and GRPCAddr are the addresses of the node's peer port and API.
	PeerAddr string `json:"peer_addr"`
	GRPCAddr string `json:"grpc_addr"`
	// To is the ID of the node that the dialer expects, or "" for any node.
	To     string `json:"to,omitempty"`
	Levels Levels `json:"levels"`
}

// Welcome is the listener's response to a Hello.
type Welcome struct {
	Hello
	// Refused is the reason for rejecting the connection.
	Refused string `json:"refused,omitempty"`
}

// RefusedError reports that the other node rejected the handshake.
type RefusedError struct{ Reason string }

// Error gives the reason.
func (e *RefusedError) Error() string { return "refused: " + e.Reason }

// levelsError reports that two nodes serve no feature level in common.
type levelsError struct{ self, other Levels }

func (e *levelsError) Error() string {
	return fmt.Sprintf("feature levels %d to %d do not overlap this node's levels %d to %d; run the newer version on both nodes",
		e.other.Min, e.other.Max, e.self.Min, e.self.Max)
}

func writeHello(w io.Writer, want byte, h Hello) error {
	if _, err := w.Write([]byte{magic[0], magic[1], magic[2], magic[3], version, want}); err != nil {
		return err
	}
	return writeFrame(w, h)
}

func readHello(r io.Reader) (want byte, h Hello, err error) {
	var b [6]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return 0, Hello{}, err
	}
	if [4]byte(b[:]) != magic {
		return 0, Hello{}, errors.New("the remote end does not use the admit peer protocol")
	}
	if b[4] < oldestVersion {
		return 0, Hello{}, fmt.Errorf("peer protocol version %d is too old", b[4])
	}
	return b[5], h, readFrame(r, &h)
}

// fits returns an error if two nodes' handshakes are incompatible.
func fits(self, other Hello) error {
	switch {
	case other.To != "" && other.To != self.NodeID:
		return fmt.Errorf("this is node %s, not %s", self.NodeID, other.To)
	case differentClusters(self, other):
		return fmt.Errorf("this is cluster %s, not %s", self.ClusterID, other.ClusterID)
	case !self.Levels.overlap(other.Levels):
		return &levelsError{self.Levels, other.Levels}
	}
	return nil
}

func differentClusters(a, b Hello) bool {
	return a.ClusterID != "" && b.ClusterID != "" && a.ClusterID != b.ClusterID
}
