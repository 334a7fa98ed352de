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

func applyByHand(t *testing.T, n *Node, slots int64) {
	t.Helper()
	message, _, err := policy.Load("policy.yaml", []byte(poolWithSlots(slots)))
	if err == nil {
		_, err = n.server.ApplyPolicy(soon(t), "ops", &admitv1.ApplyPolicyRequest{Policy: message})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// applyMany applies more policies than the history keeps. The last has 130 slots.
func applyMany(t *testing.T, n *Node) {
	t.Helper()
	for i := range int64(30) {
		applyByHand(t, n, 101+i)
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

func TestOnlyAnEditedPolicyFileIsApplied(t *testing.T) {
	cfg := testConfig(t)
	cfg.PolicyFile = filepath.Join(t.TempDir(), "policy.yaml")
	write(t, cfg.PolicyFile, poolWithSlots(1))
	n := startNode(t, cfg)
	restart := func(when, file string, slots int64, fails bool) {
		t.Helper()
		n.Stop()
		write(t, cfg.PolicyFile, file)
		n = startNode(t, cfg)
		wantSlots(t, when, n, slots)
		if err := n.PolicyFileError(); (err != nil) != fails {
			t.Errorf("%s: the error is %v", when, err)
		}
	}
	applyByHand(t, n, 5)
	restart("the founding file", poolWithSlots(1)+"\n# a note\n", 5, false)
	for _, note := range []string{"", "\n# a note\n"} {
		write(t, filepath.Join(cfg.Data, policyRecordFile), checksum([]byte(poolWithSlots(1)))+" 1\n")
		restart("the founding file as 0.6.0 recorded it"+note, poolWithSlots(1)+note, 5, false)
	}
	applyMany(t, n)
	restart("edited", poolWithSlots(2), 2, false)
	applyByHand(t, n, 3)
	restart("unchanged", poolWithSlots(2), 3, false)
	restart("only a comment", poolWithSlots(2)+"\n# a note\n", 3, false)
	restart("edited back", poolWithSlots(1), 1, false)
	restart("invalid", "pools: [", 1, true)
	event := &admission.Publish{Pool: "api", Events: []admission.EventSpec{{ID: "1", Type: "x", Tenant: "a"}}}
	if _, err := n.store.Do(soon(t), raftstore.Request{Op: event}); err != nil {
		t.Fatal(err)
	}
	restart("needs force", "pools: [{name: other}]", 1, true)
	restart("still needs force", "pools: [{name: other}]", 1, true)
	if err := os.Remove(filepath.Join(cfg.Data, policyRecordFile)); err != nil {
		t.Fatal(err)
	}
	restart("first read", poolWithSlots(4), 1, false)
	restart("another edit that needs force", "pools: [{name: other}]", 1, true)
	restart("that edit withdrawn", poolWithSlots(4), 1, false)
	restart("that edit again", "pools: [{name: other}]", 1, true)
	applyByHand(t, n, 6)
	restart("a failed edit after a newer policy", "pools: [{name: other}]", 6, false)

	write(t, cfg.PolicyFile, poolWithSlots(7))
	applyByHand(t, n, 7)
	applyByHand(t, n, 8)
	restart("an edit that was applied by hand and replaced", poolWithSlots(7), 8, false)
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

	message, _, _ := policy.Load("policy.yaml", []byte("pools: [{name: other}]"))
	if _, err := n.server.ApplyPolicy(soon(t), "ops", &admitv1.ApplyPolicyRequest{Policy: message, Drain: true}); err != nil {
		t.Fatal(err)
	}
	if err := n.ApplyPolicyFile(soon(t)); err != nil {
		t.Errorf("after the operator applied the edit: %v", err)
	}
}

func TestAMemberAppliesAnEditOnce(t *testing.T) {
	c := newTrio(t)
	file, backups := filepath.Join(t.TempDir(), "policy.yaml"), t.TempDir()
	write(t, file, poolWithSlots(1))
	for i := range c.cfgs {
		c.cfgs[i].PolicyFile, c.cfgs[i].BackupDir = file, backups
	}
	nodes := c.start(t)
	i := leaderOf(nodes)
	leader, first, late := nodes[i], nodes[(i+1)%3], nodes[(i+2)%3]
	write(t, file, poolWithSlots(2))
	if err := first.ApplyPolicyFile(soon(t)); err != nil {
		t.Fatal(err)
	}
	wantSlots(t, "after a follower's edit", leader, 2)
	applyByHand(t, leader, 3)
	awaitRevision(t, late, 3)
	write(t, file, poolWithSlots(2)) // as a deployment tool would: the file is now newer than the policy
	if err := late.ApplyPolicyFile(soon(t)); err != nil {
		t.Fatal(err)
	}
	wantSlots(t, "after a late node read the same edit", leader, 3)

	applyByHand(t, leader, 4)
	awaitRevision(t, late, 4)
	write(t, file, poolWithSlots(1))
	if err := late.ApplyPolicyFile(soon(t)); err != nil {
		t.Fatal(err)
	}
	wantSlots(t, "after an edit back to a revision that the node had seen", leader, 1)

	applyMany(t, leader)
	awaitRevision(t, first, 35)
	if err := first.ApplyPolicyFile(soon(t)); err != nil {
		t.Fatal(err)
	}
	wantSlots(t, "after a node read an edit that has left the history", leader, 130)

	late.Stop()
	replacement := c.cfgs[(i+2)%3]
	replacement.Data = t.TempDir()
	write(t, filepath.Join(backups, "admit-old-20200101T000000Z.backup"), "")
	startNode(t, replacement)
	wantSlots(t, "after a node joined", leader, 130)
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
