package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// Short IDs and small numbers make the densest message, which grows most when it is printed.
func TestPrintedPolicyOfTenThousandTenantsApplies(t *testing.T) {
	mark.Slow(t, "prints and applies a policy of 10,000 tenants")
	t.Parallel()
	dir := harness.Folder(t)
	node := harness.StartNode(t, filepath.Join(dir, "node"))
	ctl := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(harness.Binary(t, "admitctl"), append(args, "--timeout=2m", "--addr="+node.Addr())...)
		var stderr strings.Builder
		cmd.Env, cmd.Stderr = []string{}, &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("admitctl %v: %v\n%s", args, err, &stderr)
		}
		return string(out)
	}
	file := filepath.Join(dir, "policy")
	save := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var policy strings.Builder
	policy.WriteString("pools:\n- name: email\n  tenants:\n    overrides:\n")
	for i := range 10_000 {
		fmt.Fprintf(&policy, "    - {id: t%d, weight: 2, preferred_active: 1, max_active: 3, lane_max_active: {default: 2}}\n", i)
	}
	save(strings.Replace(policy.String(), ", lane_max_active: {default: 2}", "", 2000))
	ctl("policy", "apply", "--drain", file)
	save(ctl("policy", "get"))
	if got := ctl("policy", "diff", file); got != "as revision 2\n" {
		t.Errorf("the printed policy differs: %.200s", got)
	}
	ctl("policy", "apply", file)
}
