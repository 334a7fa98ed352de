package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file applies each edit of policy_file once. An edit is a change of the file's settings since this node last read
// it. The node applies it as `admitctl policy apply` would without flags, unless a newer policy may have replaced it.
// For example, node A applies an edit, an operator applies another policy, and node B restarts: B leaves that policy.
//
// Policies are compared by policySum. The record has the sum of the file as written, without the defaults, so that a
// release with a new default does not make it an edit.

const (
	// policyRecordFile is in the data directory. Its first line is the reading that the node last applied or skipped. A
	// second line is the first reading of an edit that has failed since.
	policyRecordFile   = "policy_file.read"
	policyRecordFormat = "%s %d\n"
	// appliedFromFile is the author that the policy history shows for an edit of policy_file.
	appliedFromFile = "(policy_file)"
	// policyFileTimeout is how long an edit waits for a leader.
	policyFileTimeout = 30 * time.Second
)

// reading is the policySum of policy_file, and the revision that was in force when the node read it.
type reading struct {
	sum      string
	revision int64
}

// ForcePolicyFile makes the node apply policy_file at this start even if it is unchanged, drains a pool or deletes stored data.
func ForcePolicyFile() Option {
	return func(n *Node) { n.forcePolicyFile = true }
}

// ApplyPolicyFile applies policy_file if it was edited. It refuses an edit that needs --drain or --force. After an
// error, which is logged and exported, the current policy stays and the next call tries again, until another policy is applied.
func (n *Node) ApplyPolicyFile(ctx context.Context) error {
	return n.followPolicyFile(ctx, false)
}

// PolicyFileError returns the result of the latest attempt to apply policy_file.
func (n *Node) PolicyFileError() error {
	n.applyingPolicy.Lock()
	defer n.applyingPolicy.Unlock()
	return n.policyFileErr
}

func (n *Node) followPolicyFile(ctx context.Context, force bool) error {
	if n.cfg.PolicyFile == "" {
		return nil
	}
	n.applyingPolicy.Lock()
	defer n.applyingPolicy.Unlock()
	ctx, cancel := context.WithTimeout(ctx, policyFileTimeout)
	defer cancel()
	err := n.applyEdit(ctx, force)
	for ctx.Err() == nil && isTransient(err) {
		time.Sleep(5 * policyPoll)
		err = n.applyEdit(ctx, force)
	}
	n.policyFileErr = err
	n.security.reloads.Record(reload.Policy, err)
	if err != nil {
		n.log.Error("applying the policy file failed; keeping the current policy", "policy_file", n.cfg.PolicyFile,
			"error", status.Convert(err).Message())
	}
	return err
}

// isTransient reports whether the cluster had no leader, or another policy was applied first.
func isTransient(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.Aborted || errinfo.Reason(err) == errinfo.RevisionConflict
}

func (n *Node) applyEdit(ctx context.Context, force bool) error {
	text, err := readPolicyFile(n.cfg.PolicyFile)
	if err != nil {
		return err
	}
	last, failed, err := n.readPolicyRecord()
	if err != nil {
		return err
	}
	var history []admission.RevisionRow
	n.store.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) { history = st.Revisions() })
	current := history[len(history)-1].Revision
	message, next, invalid := policy.Load(n.cfg.PolicyFile, text)
	if invalid != nil {
		if last.sum == "" { // record it, so that its correction is an edit
			return errors.Join(invalid, n.recordPolicyFile(reading{checksum(text), current}))
		}
		return invalid
	}
	now, inForce := reading{policySum(message), current}, lastRevisionWith(history, next)
	skip := func(level slog.Level, reason string) error {
		n.log.Log(ctx, level, "keeping the current policy, which differs from policy_file; to use the file, run admitctl policy apply "+n.cfg.PolicyFile,
			"reason", reason, "policy", current)
		return n.recordPolicyFile(now)
	}
	switch {
	case force:
	case last.sum == now.sum, inForce == current,
		last.sum == checksum(text): // a node that founded its cluster under 0.6.0 recorded the text
		return n.recordPolicyFile(now)
	case last.sum == "":
		return skip(slog.LevelInfo, "this node has not read the file before")
	case failed.sum == now.sum && failed.revision < current:
		return skip(slog.LevelWarn, "the edit failed, and another policy has been applied since")
	case inForce >= last.revision:
		return skip(slog.LevelWarn, fmt.Sprintf("the edit was revision %d, which a newer policy has replaced", inForce))
	case n.cfg.Clustered() && history[0].Revision > last.revision:
		return skip(slog.LevelWarn, "the history is too short to show whether another node has applied the edit")
	}
	req := &admitv1.ApplyPolicyRequest{Policy: message, ExpectedRevision: &current, Drain: force, Force: force}
	applied, err := n.server.ApplyPolicy(ctx, appliedFromFile, req)
	if err != nil {
		if last.sum == "" || (isTransient(err) && ctx.Err() == nil) {
			return err
		}
		return cmp.Or(n.recordPolicyFile(last, now), err)
	}
	if applied.GetChanged() {
		n.log.Info("applied the policy file", "policy", applied.GetRevision(), "policy_file", n.cfg.PolicyFile)
	}
	return n.recordPolicyFile(reading{now.sum, applied.GetRevision()})
}

// lastRevisionWith returns the latest revision that has the policy, or 0.
func lastRevisionWith(history []admission.RevisionRow, p admission.Policy) int64 {
	sum := policySum(policy.ToProto(p))
	for _, r := range slices.Backward(history) {
		if policySum(policy.ToProto(r.Policy)) == sum {
			return r.Revision
		}
	}
	return 0
}

// policySum identifies a policy's settings, whatever the comments and layout of its file. Nodes store it, so its
// encoding must not change. That rules out protojson and the wire format, which are not stable between releases.
func policySum(p *admitv1.Policy) string {
	data, _ := json.Marshal(p) // a valid policy has nothing that JSON cannot encode
	return checksum(data)
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// readPolicyRecord returns the lines of policyRecordFile. A missing line has an empty sum.
func (n *Node) readPolicyRecord() (last, failed reading, err error) {
	path := filepath.Join(n.cfg.Data, policyRecordFile)
	record, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return last, failed, nil
	}
	lines := bytes.NewBuffer(record)
	if err == nil {
		_, err = fmt.Fscanf(lines, policyRecordFormat, &last.sum, &last.revision)
	}
	if err == nil && lines.Len() > 0 {
		_, err = fmt.Fscanf(lines, policyRecordFormat, &failed.sum, &failed.revision)
	}
	if err != nil {
		return last, failed, fmt.Errorf("read %s: %w; delete it, and run admitctl policy apply", path, err)
	}
	return last, failed, nil
}

func (n *Node) recordPolicyFile(lines ...reading) error {
	var record string
	for _, r := range lines {
		record += fmt.Sprintf(policyRecordFormat, r.sum, r.revision)
	}
	if err := writePrivateFile(filepath.Join(n.cfg.Data, policyRecordFile), record); err != nil {
		return fmt.Errorf("record the content of policy_file: %w", err)
	}
	return nil
}
