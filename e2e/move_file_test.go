package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestABulkFileResumesAfterAMove(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	policy, file, backup := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "jobs.csv"), filepath.Join(dir, "backup")
	for path, text := range map[string]string{policy: "pools: [{name: jobs, limits: {entries_per_tenant: 2}}]", file: "key\nk1\nk2\nk3\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// send loads the file, checks which jobs arrived, and removes them.
	send := func(n *harness.Node, wantOutput, wantKeys string, flags ...string) {
		t.Helper()
		cmd := exec.Command(harness.Binary(t, "admitctl"), "--addr", n.Addr(), "due", "schedule", "jobs", "--tenant", "acme", "-f", file)
		cmd.Args = append(cmd.Args, flags...)
		cmd.Env = append(os.Environ(), "HOME="+dir, "XDG_CACHE_HOME="+dir)
		out, err := cmd.CombinedOutput()
		list := n.Admitctl("due", "list", "jobs")
		for _, key := range []string{"k1", "k2", "k3"} {
			if strings.Contains(list, key) != strings.Contains(wantKeys, key) || !strings.Contains(string(out), wantOutput) {
				t.Fatalf("want %q and jobs %q; got %v\n%s\n%s", wantOutput, wantKeys, err, out, list)
			}
		}
		n.Admitctl("due", "cancel", "jobs", "--all", "--tenant", "acme")
	}
	old, namesake := harness.StartNode(t, harness.Folder(t)), harness.StartNode(t, harness.Folder(t))
	old.Admitctl("policy", "apply", policy)
	send(old, "run the command again", "k1 k2")
	namesake.Admitctl("policy", "apply", policy)
	send(namesake, "run the command again", "k1 k2")
	send(namesake, "skipped 2", "k3", "--addr", strings.Replace(namesake.Addr(), "127.0.0.1", "localhost", 1))

	old.Admitctl("move", "start", "jobs", "--to", "new.invalid:7420")
	old.Admitctl("move", "seal", "jobs")
	old.Admitctl("cluster", "backup", backup)
	old.Kill()
	next := harness.NewNode(t, filepath.Join(dir, "new"))
	next.RunOffline("restore", "--pool", "jobs", backup)
	next.Restart()
	send(next, "the pool has moved", "")
	send(next, "the pool has moved", "")
	send(next, "skipped 2", "k3", "--resume")
	send(next, "run the command again", "k1 k2") // a complete file is sent again on purpose
}
