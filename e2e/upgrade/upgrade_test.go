// Package upgrade tests rolling upgrades from the last release with real binaries, as docs/operate/upgrade.md describes
// them. Run it with `.ci/nightly upgrade`.
package upgrade

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// timeout bounds every wait. It is long enough for a busy machine, and for a claim
// whose response was lost to expire.
const timeout = 3 * time.Minute

var latest = int(admission.LatestLevel())

// version is one build of the programs.
type version struct{ name, admitd, admitctl string }

// releaseSource returns the release's source tree, in which its programs and its TypeScript SDK are built.
func releaseSource(t *testing.T) string {
	t.Helper()
	return mark.Prepared(t, "ADMIT_E2E_RELEASE", "upgrade", "building and upgrading a release takes minutes of CPU")
}

func versions(t *testing.T) (release, current version) {
	t.Helper()
	bin := filepath.Join(releaseSource(t), "bin")
	release = version{"release", filepath.Join(bin, "admitd"), filepath.Join(bin, "admitctl")}
	current = version{"current", harness.Binary(t, "admitd"), harness.Binary(t, "admitctl")}
	return release, current
}

func TestMain(m *testing.M) {
	defer harness.RemoveBinaries()
	m.Run()
}

// rollout is a cluster under load, with data that must survive every step.
type rollout struct {
	*load
	checkStored func()
}

func startRollout(t *testing.T) rollout {
	t.Helper()
	c := startCluster(t)
	t.Logf("the release is at feature level %d of %d", c.released, latest)
	checkStored := c.storeData()
	return rollout{startLoad(c), checkStored}
}

// behind reports whether there is a level to raise. Right after a release there is none.
func (r rollout) behind() bool { return r.released < latest }

func (r rollout) checkHealthy() {
	r.t.Helper()
	r.awaitProgress()
	r.checkDigests()
	r.checkStored()
}

// roll restarts the nodes with a version, one at a time.
func (r rollout) roll(v version, nodes ...int) {
	r.t.Helper()
	for _, node := range nodes {
		r.restart(node, v)
		r.checkHealthy()
	}
}

// With default settings, the level rises once the last node is upgraded, and the release can restore the backup.
func TestRollingUpgradeRaisesTheLevel(t *testing.T) {
	r := startRollout(t)
	r.checkFeatures()

	t.Log("each version leads the other")
	const newNode, oldNode = 0, 2
	r.roll(r.current, 0, 1)
	for _, leader := range []int{newNode, oldNode} {
		r.transferTo(leader)
		if r.behind() && leader == newNode {
			r.awaitUpgradePending(r.status(oldNode).GetNodeId() + " supports only")
		}
		if r.behind() {
			r.checkUpgradeRefused(newNode, oldNode)
		}
		r.checkFeatures()
		r.checkHealthy()
		r.checkLevel(r.released)
	}

	t.Log("the last node")
	r.roll(r.current, oldNode)
	r.checkLevel(latest)
	r.checkFeatures()
	r.checkHealthy()
	r.finish()
	r.checkDigests()
	if r.behind() {
		r.checkReleaseRestores(r.rollbackBackup())
	}
}

// With the level held, every node can go back to the release until `admitctl cluster upgrade`.
func TestHeldLevelAllowsARollback(t *testing.T) {
	t.Setenv("ADMIT_HOLD_FEATURE_LEVEL", "true")
	r := startRollout(t)
	upgrade := func() {
		t.Helper()
		r.roll(r.current, 0, 1, 2)
		if r.behind() {
			r.awaitUpgradePending("hold_feature_level")
		}
		r.checkLevel(r.released)
	}
	r.checkFeatures()
	r.forceSnapshots()

	t.Log("first upgrade")
	upgrade()
	r.checkFeatures()
	r.forceSnapshots()
	r.checkFeatures() // leaves log entries after the snapshots for the release to replay

	t.Log("rollback")
	r.roll(r.release, 0, 1, 2)
	r.checkFeatures()

	t.Log("second upgrade")
	upgrade()
	r.retry("cluster upgrade", func() error {
		_, err := r.admitctl(r.current, "cluster", "upgrade")
		return err
	})
	r.checkLevel(latest)
	r.checkFeatures()
	r.checkHealthy()

	if r.behind() {
		t.Log("the release refuses data of the new level, and leaves it usable")
		r.checkReleaseRefusesData(0)
		r.roll(r.current, 0)
	}
	r.finish()
	r.checkDigests()
}

// awaitUpgradePending waits until the leader has considered raising the level, and logged this reason against it.
func (c *cluster) awaitUpgradePending(reason string) {
	c.t.Helper()
	harness.WaitFor(c.t, timeout, "the leader to log a pending upgrade with "+reason, func() bool {
		return slices.ContainsFunc(loggedValues(c.Nodes[c.Leader()], "upgrade pending", "reason"), func(logged string) bool {
			return strings.Contains(logged, reason) && !strings.Contains(logged, "unreachable")
		})
	})
}

// loggedValues returns the values of a key in the node's log lines with this message, since its last start.
func loggedValues(n *harness.Node, message, key string) (values []string) {
	for line := range strings.Lines(n.Output()) {
		var fields map[string]any
		err := json.Unmarshal([]byte(line), &fields)
		if value, ok := fields[key].(string); err == nil && ok && fields["msg"] == message {
			values = append(values, value)
		}
	}
	return values
}

// checkUpgradeRefused expects cluster upgrade to fail and to name the old member, whichever node leads.
func (c *cluster) checkUpgradeRefused(newNode, oldNode int) {
	c.t.Helper()
	id := c.status(oldNode).GetNodeId()
	_, err := c.admitctl(c.current, "cluster", "upgrade", "--addr", c.Nodes[newNode].Addr())
	if err == nil {
		c.t.Fatalf("cluster upgrade succeeded while %s runs the release", id)
	}
	c.t.Log(err)
	if !strings.Contains(err.Error(), id) {
		c.t.Errorf("the refusal does not name %s: %v", id, err)
	}
}

// rollbackBackup returns the path of the backup that a leader saved before it raised the level.
func (c *cluster) rollbackBackup() string {
	c.t.Helper()
	for _, n := range c.Nodes {
		if paths := loggedValues(n, "saved a backup for a rollback", "path"); len(paths) > 0 {
			return paths[0]
		}
	}
	c.t.Fatal("no node logged a backup for a rollback")
	return ""
}

// checkReleaseRestores expects the release to restore a backup, and to serve the stored jobs from it.
func (c *cluster) checkReleaseRestores(backup string) {
	c.t.Helper()
	dir := filepath.Join(c.dir, "restored")
	out, err := exec.Command(c.release.admitd, "restore", "--data", filepath.Join(dir, "data"), backup).CombinedOutput()
	if err != nil {
		c.t.Fatalf("the release cannot restore %s: %v\n%s", backup, err, out)
	}
	n := harness.NewNode(c.t, dir)
	n.UseBinary(c.release.admitd)
	n.Restart()
	api := n.Dial()
	c.checkStoredJobs(api)
	d, err := api.Acquire(c.t.Context(), client.Work{Pool: "stored", Tenant: "acme"})
	if err != nil || d.Permit == nil {
		c.t.Errorf("acquire from the restored node: %+v, %v", d, err)
	}
}

// checkReleaseRefusesData expects the release to exit on the node's data and say why.
func (c *cluster) checkReleaseRefusesData(node int) {
	c.t.Helper()
	n := c.Nodes[node]
	n.Stop()
	n.UseBinary(c.release.admitd)
	n.Launch()
	code, out := n.AwaitExit(timeout), n.Output()
	if code != 1 || !strings.Contains(out, "a format that this version does not know") {
		c.t.Errorf("exit code %d, want 1 and an unknown format error:\n%s", code, out)
	}
}
