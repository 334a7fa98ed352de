package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func poolWithSlots(slots int64) string {
	return fmt.Sprintf("pools: [{name: api, max_active: %d, events: {}}]", slots)
}

// applyAs applies a policy as a caller does.
func applyAs(t *testing.T, n *Node, text string, flags *admitv1.ApplyPolicyRequest) error {
	t.Helper()
	message, _, err := policy.Load("policy.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	req := &admitv1.ApplyPolicyRequest{Policy: message, Drain: flags.GetDrain(), Force: flags.GetForce(), DryRun: flags.GetDryRun()}
	_, err = n.server.ApplyPolicy(soon(t), "ops", req)
	return err
}

func applyByHand(t *testing.T, n *Node, slots int64) {
	t.Helper()
	if err := applyAs(t, n, poolWithSlots(slots), nil); err != nil {
		t.Fatal(err)
	}
}

func wantSlots(t *testing.T, when string, n *Node, slots int64) {
	t.Helper()
	if p, _ := n.Policy(); p.Pools[0].MaxActive != slots {
		t.Errorf("%s: max_active is %d, want %d", when, p.Pools[0].MaxActive, slots)
	}
}

func awaitRevision(t *testing.T, n *Node, want int64) {
	t.Helper()
	for ctx := soon(t); ctx.Err() == nil; time.Sleep(policyPoll) {
		if _, revision := n.Policy(); revision == want {
			return
		}
	}
	t.Fatalf("the node did not reach revision %d", want)
}

// restartWith restarts the node with another content of its policy file.
func restartWith(t *testing.T, n *Node, file string) *Node {
	t.Helper()
	n.Stop()
	write(t, n.cfg.PolicyFile, file)
	return startNode(t, n.cfg)
}

func wantAlert(t *testing.T, when string, n *Node, raised bool) {
	t.Helper()
	want := `reload_failed{files="policy"} 0`
	if raised {
		want = `reload_failed{files="policy"} 1`
	}
	if _, text := get(t, n, "/metrics"); !strings.Contains(text, want) {
		t.Errorf("%s: the metrics lack %s; the error is %v", when, want, n.PolicyFileError())
	}
}

func TestASingleNodeRunsExactlyItsFile(t *testing.T) {
	n := startNode(t, withPolicy(t, poolWithSlots(50)))
	err := applyAs(t, n, poolWithSlots(1), &admitv1.ApplyPolicyRequest{Force: true})
	if errinfo.Reason(err) != errinfo.PolicyFromFile || !strings.Contains(err.Error(), n.cfg.PolicyFile) {
		t.Errorf("another policy: got %v, want a refusal that names the file", err)
	}
	if err := applyAs(t, n, poolWithSlots(1), &admitv1.ApplyPolicyRequest{DryRun: true}); err != nil {
		t.Errorf("a diff of another policy: %v", err)
	}
	wantSlots(t, "after a refusal", n, 50)

	write(t, n.cfg.PolicyFile, poolWithSlots(1)+"\n# a note\n")
	applyByHand(t, n, 1)
	wantSlots(t, "the file, applied by hand", n, 1)
	write(t, n.cfg.PolicyFile, poolWithSlots(50))
	if err := n.ApplyPolicyFile(soon(t)); err != nil {
		t.Fatal(err)
	}
	wantSlots(t, "the reverted file", n, 50)
	n = restartWith(t, n, poolWithSlots(2))
	wantSlots(t, "an edit at a restart", n, 2)
	wantAlert(t, "an edit at a restart", n, false)

	n = restartWith(t, n, "pools: [")
	wantSlots(t, "an invalid file", n, 2)
	wantAlert(t, "an invalid file", n, true)
	if err := applyAs(t, n, poolWithSlots(3), nil); errinfo.Reason(err) != errinfo.PolicyFromFile {
		t.Errorf("a policy beside an invalid file: %v", err)
	}
}

func TestAnEditThatNeedsForceWaitsForIt(t *testing.T) {
	const other = "pools: [{name: other}]"
	n := startNode(t, withPolicy(t, poolWithSlots(1)))
	event := &admission.Publish{Pool: "api", Events: []admission.EventSpec{{ID: "1", Type: "x", Tenant: "a"}}}
	if _, err := n.store.Do(soon(t), raftstore.Request{Op: event}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n = restartWith(t, n, other)
		wantSlots(t, "without force", n, 1)
		wantAlert(t, "without force", n, true)
	}
	if err := applyAs(t, n, other, &admitv1.ApplyPolicyRequest{Force: true}); err != nil {
		t.Fatal(err)
	}
	wantAlert(t, "with force", n, false)
}

func TestAFileDoesNotReplaceAPolicyFromElsewhere(t *testing.T) {
	cfg := testConfig(t)
	n := startNode(t, cfg)
	applyByHand(t, n, 1)
	n.Stop()
	cfg.PolicyFile = filepath.Join(t.TempDir(), "policy.yaml")
	write(t, cfg.PolicyFile, poolWithSlots(50))
	n = startNode(t, cfg)
	wantSlots(t, "the first start with a file", n, 1)
	n = restartWith(t, n, poolWithSlots(60))
	wantSlots(t, "an edit", n, 1)
	wantAlert(t, "an edit", n, true)

	applyByHand(t, n, 60)
	wantAlert(t, "the file was applied once", n, false)
	n = restartWith(t, n, poolWithSlots(70))
	wantSlots(t, "the next edit", n, 70)
}

func TestAFileThatMatchesThePolicyBecomesItsOwner(t *testing.T) {
	for _, byHand := range []bool{false, true} {
		cfg := testConfig(t)
		n := startNode(t, cfg)
		applyByHand(t, n, 5)
		n.Stop()
		cfg.PolicyFile = filepath.Join(t.TempDir(), "policy.yaml")
		write(t, cfg.PolicyFile, poolWithSlots(10))
		n = startNode(t, cfg)
		if byHand {
			write(t, cfg.PolicyFile, poolWithSlots(5))
			applyByHand(t, n, 5)
		} else {
			n = restartWith(t, n, poolWithSlots(5))
		}
		wantAlert(t, "the file has the stored policy", n, false)
		if current, _ := n.currentRevision(); current.Revision != 2 || current.AppliedBy != "ops (policy_file)" {
			t.Errorf("revision %d was applied by %q", current.Revision, current.AppliedBy)
		}
		wantSlots(t, "the next edit", restartWith(t, n, poolWithSlots(2)), 2)
	}
}

func TestATestNodeAcceptsAnotherPolicy(t *testing.T) {
	cfg := withPolicy(t, poolWithSlots(1))
	cfg.TestMode = true
	n := startNode(t, cfg)
	applyByHand(t, n, 2)
	wantSlots(t, "after a restart", restartWith(t, n, poolWithSlots(1)), 2)
}

func TestANodeDrainsNothingByItself(t *testing.T) {
	cfg := withPolicy(t, "pools: [{name: jobs}, {name: other}]")
	n := startNode(t, cfg)
	const schedule = "/api/admit.v1.DueWorkService/Schedule"
	takesJob := func(key string) bool {
		_, text := sendHTTP(t, http.DefaultClient, "http://"+n.HTTPAddr()+schedule, `{"pool": "jobs", "entries": [{"tenant": "a", "key": "`+key+`"}]}`)
		return strings.Contains(text, "STATUS_SCHEDULED")
	}
	if !takesJob("first") {
		t.Fatal("the first job was refused")
	}
	n.Stop()
	write(t, cfg.PolicyFile, "pools: [{name: other}]")
	n = startNode(t, cfg)
	if err := n.PolicyFileError(); errinfo.Reason(err) != "IN_USE" || !takesJob("second") {
		t.Errorf("want the edit refused and the pool working, got %v", err)
	}

	if err := applyAs(t, n, "pools: [{name: other}]", &admitv1.ApplyPolicyRequest{Drain: true}); err != nil {
		t.Fatal(err)
	}
	if err := n.ApplyPolicyFile(soon(t)); err != nil {
		t.Errorf("after the operator applied the edit: %v", err)
	}
}

func TestAClusterTakesOnlyItsFirstPolicyFromAFile(t *testing.T) {
	c := newTrio(t)
	file, backups := filepath.Join(t.TempDir(), "policy.yaml"), t.TempDir()
	write(t, file, poolWithSlots(1))
	for i := range c.cfgs {
		c.cfgs[i].PolicyFile, c.cfgs[i].BackupDir = file, backups
	}
	nodes := c.start(t)
	i := leaderOf(nodes)
	leader, late := nodes[i], nodes[(i+2)%3]
	wantSlots(t, "the first policy", leader, 1)
	write(t, file, poolWithSlots(2))
	for _, n := range nodes {
		if err := n.ApplyPolicyFile(soon(t)); err != nil {
			t.Fatal(err)
		}
	}
	wantSlots(t, "after an edit", leader, 1)
	applyByHand(t, leader, 3)
	awaitRevision(t, late, 2)

	late.Stop()
	replacement := c.cfgs[(i+2)%3]
	replacement.Data = t.TempDir()
	write(t, filepath.Join(backups, "admit-old-20200101T000000Z.backup"), "")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	joined, err := Start(soon(t), replacement, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	joined.Stop()
	wantSlots(t, "after a node joined", leader, 3)
	if text, _ := os.ReadFile(log.Name()); !strings.Contains(string(text), "policy_file differs") {
		t.Errorf("the log does not say that the file differs:\n%s", text)
	}
}

func TestNoClusterIsFoundedBesideBackups(t *testing.T) {
	cfg := testConfig(t)
	cfg.BackupDir = t.TempDir()
	file := filepath.Join(cfg.BackupDir, "admit-old-20200101T000000Z.backup")
	write(t, file, "")
	member := newTrio(t).cfgs[0]
	member.BackupDir, member.BootstrapExpect, member.Join = cfg.BackupDir, 1, nil
	for range 2 {
		n, err := Start(soon(t), cfg, slog.New(slog.DiscardHandler))
		if err == nil {
			n.Stop()
		}
		if err == nil || !strings.Contains(err.Error(), "admitd restore --data "+cfg.Data+" "+file) {
			t.Errorf("got %v", err)
		}
		if _, err := os.Stat(filepath.Join(cfg.Data, "log-end")); !cfg.Clustered() && err == nil {
			t.Error("the refused start left a file, which makes the restore fail")
		}
		cfg = member
	}
}
