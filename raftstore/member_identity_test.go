package raftstore

import (
	"strings"
	"testing"

	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/disk"
)

// Without the others a member's data is nobody's: alone it would wait for ever, and
// with another's certificate it would be somebody else.
func TestAMembersDataIsItsOwn(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	leader, n := c.leader(), c.follower()
	n.kill()
	_, err := Open(Config{Dir: n.cfg.Dir}, testLogger(t), newRegistry(), clock.System())
	if err == nil || !strings.Contains(err.Error(), "cannot be opened in single-node mode") || !strings.Contains(err.Error(), "admitd recover") {
		t.Errorf("opened alone: %v", err)
	}
	other := *n.cfg.Cluster
	other.TLS, other.Listener = leader.cfg.Cluster.TLS, listen(t, "127.0.0.1:0")
	defer other.Listener.Close()
	_, err = Open(Config{Dir: n.cfg.Dir, Cluster: &other}, testLogger(t), newRegistry(), clock.System())
	if err == nil || !strings.Contains(err.Error(), "the certificate is for node") {
		t.Errorf("opened with another's certificate: %v", err)
	}
}

// Whoever looks for a cluster, or has promised to be of one, would found another alone.
func TestWhoIsToBeOfAClusterIsNotOpenedAlone(t *testing.T) {
	t.Parallel()
	for _, standing := range []string{disk.Seeking, disk.Founding, disk.Joining} {
		dir := t.TempDir()
		if err := disk.WriteIdentity(dir, disk.Identity{Version: disk.DataVersion, NodeID: "n1-a", ClusterID: "c", Standing: standing}); err != nil {
			t.Fatal(err)
		}
		_, err := Open(Config{Dir: dir}, testLogger(t), newRegistry(), clock.System())
		if err == nil || !strings.Contains(err.Error(), "cannot be opened in single-node mode") {
			t.Errorf("%s: %v", standing, err)
		}
	}
}
