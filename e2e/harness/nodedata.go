package harness

import "path/filepath"

// HasUnfinishedSnapshot reports whether a partly written snapshot is on the node's disk.
func (n *Node) HasUnfinishedSnapshot() bool {
	n.t.Helper()
	found, err := filepath.Glob(filepath.Join(n.data, "snapshots", "*.tmp"))
	if err != nil {
		n.t.Fatal(err)
	}
	return len(found) > 0
}
