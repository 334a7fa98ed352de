package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// `.ci/nightly upgrade` does the same with each release's own programs.
func TestProxyStartsWithANewStarterOnLevel3Data(t *testing.T) {
	t.Parallel()
	dir, addr := harness.Folder(t), harness.FreeAddr(t)
	data, log := filepath.Join(dir, "data"), filepath.Join(dir, "proxy.log")
	run := func(program string, args ...string) string {
		t.Helper()
		out, err := exec.Command(harness.Binary(t, program), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v: %v: %s", program, args, err, out)
		}
		return string(out)
	}
	run("admitd", "restore", "--data", data, filepath.Join(harness.Root(t), "raftstore/internal/format/testdata/level3/level3-backup.bin"))
	policy := savePagePolicy(t, dir, run("admitctl", "policy", "init", "openai", "--rpm", "123", "--tpm", "200000"))
	proxy, _ := harness.StartProxy(t, log, "--data", data, "--grpc-addr", addr, "--http-addr", "127.0.0.1:0", "--force",
		"--target", "http://127.0.0.1:1", "--provider", "openai", "--pool", "openai", "--policy-file", policy, "--tenant-header", "X-Tenant")
	applied := func() string { return run("admitctl", "--addr", addr, "policy", "get") }
	if got := applied(); !strings.Contains(got, "refill: 123") || strings.Contains(got, "usage:") {
		t.Errorf("want the file's limits without its ledger, got:\n%s", got)
	}
	if logged, _ := os.ReadFile(log); !strings.Contains(string(logged), `"fields":["usage"]`) {
		t.Errorf("no warning names the field:\n%s", logged)
	}
	run("admitctl", "--addr", addr, "cluster", "upgrade")
	proxy.Reload()
	harness.WaitFor(t, time.Minute, "the ledger to be applied", func() bool { return strings.Contains(applied(), "usage:") })
}
