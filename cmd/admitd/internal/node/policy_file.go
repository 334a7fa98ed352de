package node

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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
// it. The node applies it as `admitctl policy apply` would without flags, unless the cluster has had that policy since.
// For example, node A applies an edit, an operator applies another policy, and node B restarts: B leaves that policy.
//
// Policies are compared by policySum. The record has the sum of the file as written, without the defaults, so that a
// release with a new default does not make it an edit.

const (
	// policyRecordFile is in the data directory. It has the SHA-256 of policy_file's settings, and the revision that was in
	// force when the node last read it.
	policyRecordFile   = "policy_file.read"
	policyRecordFormat = "%s %d\n"
	// appliedFromFile is the author that the policy history shows for an edit of policy_file.
	appliedFromFile = "(policy_file)"
	// policyFileTimeout is how long an edit waits for a leader.
	policyFileTimeout = 30 * time.Second
)

// ForcePolicyFile makes the node apply policy_file at this start even if it is unchanged, drains a pool or deletes stored data.
func ForcePolicyFile() Option {
	return func(n *Node) { n.forcePolicyFile = true }
}

// ApplyPolicyFile applies policy_file if it was edited. It refuses an edit that needs --drain or --force. After an
// error, which is logged and exported, the current policy stays and the next call tries again.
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
	lastSum, lastRevision, err := n.readPolicyRecord()
	if err != nil {
		return err
	}
	var history []admission.RevisionRow
	n.store.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) { history = st.Revisions() })
	current := history[len(history)-1].Revision
	message, next, invalid := policy.Load(n.cfg.PolicyFile, text)
	if invalid != nil {
		if lastSum == "" { // record it, so that its correction is an edit
			return errors.Join(invalid, n.recordPolicyFile(checksum(text), current))
		}
		return invalid
	}
	sum, inForce := policySum(message), lastRevisionWith(history, next)
	switch {
	case force:
	case lastSum == sum, inForce == current,
		lastSum == checksum(text): // a node that founded its cluster under 0.6.0 recorded the text
		return n.recordPolicyFile(sum, current)
	case lastSum == "":
		n.log.Info("keeping the stored policy, which differs from policy_file; to use the file, edit it or run admitctl policy apply",
			"policy_file", n.cfg.PolicyFile, "policy", current)
		return n.recordPolicyFile(sum, current)
	case inForce > lastRevision:
		n.log.Info("keeping the current policy, which has replaced this edit of policy_file; to return to the file, run admitctl policy apply",
			"policy_file", n.cfg.PolicyFile, "policy", current)
		return n.recordPolicyFile(sum, current)
	}
	req := &admitv1.ApplyPolicyRequest{Policy: message, ExpectedRevision: &current, Drain: force, Force: force}
	applied, err := n.server.ApplyPolicy(ctx, appliedFromFile, req)
	if err != nil {
		return err
	}
	if applied.GetChanged() {
		n.log.Info("applied the policy file", "policy", applied.GetRevision(), "policy_file", n.cfg.PolicyFile)
	}
	return n.recordPolicyFile(sum, applied.GetRevision())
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

// readPolicyRecord returns an empty sum if the node has never read policy_file.
func (n *Node) readPolicyRecord() (sum string, revision int64, err error) {
	path := filepath.Join(n.cfg.Data, policyRecordFile)
	record, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", 0, nil
	}
	if err == nil {
		_, err = fmt.Sscanf(string(record), policyRecordFormat, &sum, &revision)
	}
	if err != nil {
		return "", 0, fmt.Errorf("read %s: %w; delete it, and run admitctl policy apply", path, err)
	}
	return sum, revision, nil
}

func (n *Node) recordPolicyFile(sum string, revision int64) error {
	record := fmt.Sprintf(policyRecordFormat, sum, revision)
	if err := writePrivateFile(filepath.Join(n.cfg.Data, policyRecordFile), record); err != nil {
		return fmt.Errorf("record the content of policy_file: %w", err)
	}
	return nil
}
