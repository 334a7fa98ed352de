package node

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file gives the policy one owner. A single node with policy_file runs exactly that file. A cluster's nodes could
// disagree about theirs, so a cluster takes only its first policy from a file.

// appliedFromFile ends the author of each revision that had the content of policy_file.
const appliedFromFile = "(policy_file)"

// policyFileFailure is why policy_file is not in force, and the revision that was kept instead.
type policyFileFailure struct {
	err  error
	kept int64
}

// ForcePolicyFile makes the node apply policy_file at this start even if it replaces a policy from elsewhere, drains a
// pool or deletes stored data.
func ForcePolicyFile() Option {
	return func(n *Node) { n.forcePolicyFile = true }
}

// CheckPolicyFileWith makes the node refuse a caller's apply of policy_file if check fails.
func (n *Node) CheckPolicyFileWith(check func() error) { n.policyFileCheck.Store(&check) }

func (n *Node) runsPolicyFile() bool {
	return n.cfg.PolicyFile != "" && !n.cfg.Clustered() && !n.cfg.TestMode
}

// ApplyPolicyFile makes a single node run policy_file, unless that needs --drain or --force. It logs and exports its
// error. Any other node only logs if the file differs from the policy.
func (n *Node) ApplyPolicyFile(ctx context.Context) error {
	return n.followPolicyFile(ctx, false)
}

func (n *Node) followPolicyFile(ctx context.Context, force bool) error {
	if n.cfg.PolicyFile == "" {
		return nil
	}
	current, _ := n.currentRevision()
	file, err := LoadPolicy(n.cfg.PolicyFile)
	same := err == nil && samePolicy(file, current.Policy)
	switch {
	case same && (!n.runsPolicyFile() || cameFromFile(current)):
	case !n.runsPolicyFile():
		n.log.Warn("policy_file differs from the policy in force, and is used only for the first policy; to change the policy, run admitctl policy apply",
			"policy_file", n.cfg.PolicyFile, "policy", current.Revision)
		return nil
	case err != nil:
	case same || force || cameFromFile(current):
		_, err = n.server.ApplyPolicy(ctx, appliedFromFile, &admitv1.ApplyPolicyRequest{Policy: policy.ToProto(file), Drain: force, Force: force})
		if err == nil {
			n.log.Info("applied the policy file", "policy_file", n.cfg.PolicyFile)
		}
	default: // it may have a limit that the file lacks
		err = fmt.Errorf("revision %d did not come from the file; compare them with `admitctl policy diff %s`, and run `admitctl policy apply %[2]s` once",
			current.Revision, n.cfg.PolicyFile)
	}
	n.ReportPolicyFile(err)
	return err
}

// ReportPolicyFile logs and exports why policy_file was not applied. nil means that it is in force.
func (n *Node) ReportPolicyFile(err error) {
	_, revision := n.Policy()
	n.policyFileFailure.Store(&policyFileFailure{err, revision})
	n.security.reloads.Watch(reload.Policy, func() bool { return n.PolicyFileError() != nil })
	if err != nil {
		n.log.Error("applying the policy file failed; keeping the current policy", "policy_file", n.cfg.PolicyFile,
			"error", status.Convert(err).Message())
	}
}

// PolicyFileError returns why policy_file was not applied, until it is. Any later revision has the file's content.
func (n *Node) PolicyFileError() error {
	_, revision := n.Policy()
	if failure := n.policyFileFailure.Load(); failure != nil && failure.kept == revision {
		return failure.err
	}
	return nil
}

// vetPolicy refuses any policy but that of policy_file, and marks the revision that has it.
func (n *Node) vetPolicy(op *admission.ApplyPolicy) error {
	if !n.runsPolicyFile() {
		return nil
	}
	if op.AppliedBy != appliedFromFile { // or the node has just read the file, which may be a pipe
		if err := n.checkIsPolicyFile(op.Policy); err != nil {
			return err
		}
		op.AppliedBy = markAuthor(op.AppliedBy)
	}
	if current, level := n.currentRevision(); samePolicy(op.Policy, current.Policy) { // there will be no new revision
		op.AppliedBy, op.Relabel = markAuthor(current.AppliedBy), !cameFromFile(current) && level >= admission.Level11
		n.ReportPolicyFile(nil)
	}
	return nil
}

func (n *Node) checkIsPolicyFile(p admission.Policy) error {
	file, err := LoadPolicy(n.cfg.PolicyFile)
	same := err == nil && samePolicy(file, p)
	if check := n.policyFileCheck.Load(); same && check != nil {
		err = (*check)()
	}
	if same && err == nil {
		return nil
	}
	fix := "put the change in that file and apply it, or start the node without policy_file"
	if err != nil {
		fix = "correct it first: " + err.Error()
	}
	path, _ := filepath.Abs(n.cfg.PolicyFile) // the caller does not know the node's working directory
	return errinfo.New(codes.FailedPrecondition, errinfo.PolicyFromFile,
		fmt.Sprintf("this node runs only the policy in its file %s; %s", cmp.Or(path, n.cfg.PolicyFile), fix), 0)
}

func (n *Node) currentRevision() (current admission.RevisionRow, level admission.FeatureLevel) {
	n.store.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		current, _ = st.RevisionOf(0) // the current one is always kept
		level = st.FeatureLevel()
	})
	return current, level
}

func markAuthor(name string) string { return strings.TrimSpace(name + " " + appliedFromFile) }

func cameFromFile(r admission.RevisionRow) bool {
	return r.AppliedBy == appliedAtStartup || strings.HasSuffix(r.AppliedBy, appliedFromFile)
}

func samePolicy(a, b admission.Policy) bool { return proto.Equal(policy.ToProto(a), policy.ToProto(b)) }
