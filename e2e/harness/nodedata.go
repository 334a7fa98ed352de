package harness

import (
	"os"
	"path/filepath"
)

// Copy returns a node, not started, with a copy of this stopped node's data.
func (n *Node) Copy() *Node {
	n.t.Helper()
	c := NewNode(n.t, n.t.TempDir())
	if err := os.CopyFS(c.data, os.DirFS(n.data)); err != nil {
		n.t.Fatal(err)
	}
	return c
}

// HasUnfinishedSnapshot reports whether a partly written snapshot is on the node's disk.
func (n *Node) HasUnfinishedSnapshot() bool {
	n.t.Helper()
	found, err := filepath.Glob(filepath.Join(n.data, "snapshots", "*.tmp"))
	if err != nil {
		n.t.Fatal(err)
	}
	return len(found) > 0
}
