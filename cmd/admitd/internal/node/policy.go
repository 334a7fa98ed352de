package node

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/raftstore"
)

//go:embed sample.yaml
var samplePolicy []byte

// policyPoll is how often a starting node checks whether the cluster has its first policy.
const policyPoll = 20 * time.Millisecond

// appliedAtStartup is the author that the policy history shows for a first policy that a node applied itself.
const appliedAtStartup = "(startup)"

// startPolicy waits until the cluster has a policy. If it never had one and this node leads, it applies policy_file,
// or the sample policy if that is not set. Otherwise it follows policy_file.
func (n *Node) startPolicy(ctx context.Context) error {
	poll := time.NewTicker(policyPoll)
	defer poll.Stop()
	for {
		if _, revision := n.Policy(); revision > 0 {
			_ = n.followPolicyFile(ctx, n.forcePolicyFile) // the node reports a failure, and serves the stored policy
			return nil
		}
		if n.leads() {
			if applied, err := n.proposePolicy(ctx); applied || err != nil {
				return err
			}
		}
		select {
		case <-poll.C:
		case err := <-n.failures:
			return err
		case <-ctx.Done():
			return fmt.Errorf("wait for the first policy: %w", context.Cause(ctx))
		}
	}
}

// proposePolicy tries to apply the first policy. It returns false without an error if leadership or the quorum
// was lost, the outcome is unknown, or a policy was applied meanwhile. The caller then checks again.
func (n *Node) proposePolicy(ctx context.Context) (applied bool, err error) {
	first, err := LoadPolicy(n.cfg.PolicyFile)
	if err != nil {
		return false, err
	}
	op := admission.ApplyPolicy{Policy: first, ExpectedRevision: 0, AppliedBy: appliedAtStartup}
	answers, err := n.store.Do(ctx, raftstore.Request{Op: op})
	var other *raftstore.NotLeaderError
	switch {
	case errors.As(err, &other), errors.Is(err, raftstore.ErrNoQuorum), errors.Is(err, raftstore.ErrOutcomeUnknown):
		return false, ctx.Err()
	case err != nil:
		return false, fmt.Errorf("apply the first policy: %w", err)
	}
	res, ok := answers[0].Result.(*admission.PolicyResult)
	if !ok {
		return false, fmt.Errorf("apply the first policy: the result is a %T", answers[0].Result)
	}
	switch {
	case res.Err == nil:
		n.log.Info("applied the first policy", "policy", res.Revision, "policy_file", n.cfg.PolicyFile)
		if n.runsPolicyFile() {
			n.ReportPolicyFile(nil)
		}
		return true, nil
	case res.Err.Reason == admission.RevisionConflict:
		return false, nil
	}
	return false, fmt.Errorf("apply the first policy: %w", res.Err)
}

// Policy returns the policy in force and its revision, 0 before the first.
func (n *Node) Policy() (p admission.Policy, revision int64) {
	n.store.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		p, revision, _ = st.Policy()
	})
	return p, revision
}

// LoadPolicy reads a policy file, or the sample policy if file is empty.
func LoadPolicy(file string) (p admission.Policy, err error) {
	name, text := "sample.yaml", samplePolicy
	if file != "" {
		name = file
		text, err = readPolicyFile(file)
		if err != nil {
			return p, err
		}
	}
	_, p, err = policy.Load(name, text)
	return p, err
}

func readPolicyFile(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("policy_file: %w", err)
	}
	defer func() { _ = f.Close() }() // nothing was written
	data, err := policy.Read(file, f)
	if err != nil {
		return nil, fmt.Errorf("policy_file: %w", err)
	}
	return data, nil
}
