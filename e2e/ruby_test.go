package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// TestRubyWorker runs the worker of the sidecar guide, with the guide's commands.
func TestRubyWorker(t *testing.T) {
	mark.Slow(t, "runs a job for longer than its TTL")
	t.Parallel()
	if _, err := exec.LookPath("grpc_tools_ruby_protoc"); err != nil {
		mark.Missing(t, "Ruby's grpc-tools are not installed")
	}
	dir, page := harness.Folder(t), readPage(t, "docs/guides/sidecar.md")
	all := blocks(page)
	source := all[slices.IndexFunc(all, func(b block) bool { return b.lang == "ruby" })]
	err := os.WriteFile(filepath.Join(dir, "worker.rb"), []byte(strings.Join(source.lines, "\n")), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	err = os.Symlink(filepath.Join(harness.Root(t), "proto"), filepath.Join(dir, "proto"))
	if err != nil {
		t.Fatal(err)
	}
	command := func(program string) string {
		return regexp.MustCompile("`(" + program + " [^`]+)`").FindStringSubmatch(page)[1]
	}
	build := exec.Command("sh", "-c", command("grpc_tools_ruby_protoc")+" && ruby -wc worker.rb")
	build.Dir = dir
	out, err := build.CombinedOutput()
	if err != nil || string(out) != "Syntax OK\n" {
		t.Fatalf("want no errors or warnings, got %v:\n%s", err, out)
	}

	node := harness.StartNode(t, dir)
	jobs := newSleepJobs(t, node.Dial(), 6*time.Second) // a renewal may be 4 s late
	sidecar := harness.StartSidecar(t, filepath.Join(dir, "sidecar"), []string{node.Addr()})
	worker := jobs.startWorker(dir, command("ruby"), sidecar.Addr())
	jobs.start("bad")
	jobs.start("7")
	worker.Stop(time.Minute)
	jobs.wantOnlyDeadLetter(node, "ArgumentError")

	sidecar.Kill()
	idle := jobs.startWorker(dir, command("ruby"), sidecar.Addr())
	jobs.awaitOutput("retrying next_due")
	idle.Stop(time.Minute)
}
