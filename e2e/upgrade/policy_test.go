package upgrade

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// allowHarmlessChanges edits a pool that the last release stored, where this release reads the same file differently. Add
// a change only if it cannot need --force or --drain, whatever a cluster has stored.
func allowHarmlessChanges(was, is *admission.PoolPolicy) {
	if was.FinishedJobs.MaxCount == 10_000 && is.FinishedJobs.MaxCount == 0 { // the engine's default, which is larger
		was.FinishedJobs.MaxCount = 0
	}
}

// Helm's Job and a node's policy_file apply an unchanged file after an upgrade, without flags. checkCLI does that with
// usage and stored data. But a smaller default needs --force only once there is enough data, or it is old enough, so this
// test compares the settings themselves.
func TestUnchangedPoliciesNeedNoForce(t *testing.T) {
	source, files := releaseSource(t), []string{policyFile}
	for _, pattern := range []string{"examples/*/policy.yaml", "docs/profiles/*/policy.yaml", "raftstore/testdata/record/policy.yaml"} {
		found, err := filepath.Glob(filepath.Join(source, pattern))
		if len(found) == 0 {
			t.Fatalf("the release has no %s: %v", pattern, err)
		}
		files = append(files, found...)
	}
	for _, file := range files {
		t.Run(strings.TrimPrefix(file, source+"/"), func(t *testing.T) {
			c, n := &cluster{t: t}, harness.NewNode(t, harness.Folder(t))
			c.release, c.current = versions(t)
			start := func(v version) {
				n.UseBinary(v.admitd)
				n.Restart()
				c.addrs = n.Addr()
			}
			start(c.release)
			c.mustAdmitctl(c.release, "policy", "apply", file)
			n.Stop()
			start(c.current)
			api := n.Dial()
			harness.WaitFor(t, timeout, "the latest feature level", func() bool {
				status, _ := api.Cluster().ListMembers(t.Context(), &admitv1.ListMembersRequest{})
				return int(status.GetFeatureLevel()) == latest
			})

			was := storedPolicy(t, api)
			c.mustAdmitctl(c.current, "policy", "apply", file)
			is := storedPolicy(t, api)
			for i := range was.Pools {
				before, after := &was.Pools[i], &is.Pools[i]
				allowHarmlessChanges(before, after)
				if !reflect.DeepEqual(before, after) {
					t.Errorf("this release reads pool %s differently, which may need --force:\nwas %+v\n is %+v", before.Name, before, after)
				}
			}
		})
	}
}

// storedPolicy returns the policy as the engine has it. The API's form, and so `policy diff`, leaves out defaults.
func storedPolicy(t *testing.T, api *client.Client) admission.Policy {
	t.Helper()
	resp, err := api.Policy().GetPolicy(t.Context(), &admitv1.GetPolicyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	stored, _ := policy.FromProto(resp.GetPolicy())
	return stored
}
