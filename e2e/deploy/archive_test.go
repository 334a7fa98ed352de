package deploy

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// TestReleaseArchive builds a snapshot with GoReleaser and runs this machine's archive.
func TestReleaseArchive(t *testing.T) {
	dir, host := harness.Folder(t), runtime.GOOS+"_"+runtime.GOARCH
	config := read(t, harness.Root(t), ".goreleaser.yaml") + "dist: " + filepath.Join(dir, "dist") + "\n"
	switch targets := os.Getenv("ADMIT_RELEASE_TARGETS"); targets {
	case "":
		t.Skip("takes minutes: run make release-test")
	case "host":
		config = regexp.MustCompile(`targets: .*`).ReplaceAllString(config, "targets: ["+host+"]")
	case "all":
	default:
		t.Fatalf("ADMIT_RELEASE_TARGETS is %q, must be host or all", targets)
	}
	write(t, filepath.Join(dir, "goreleaser.yaml"), config)
	output(t, tool(t, "goreleaser", "release", "--snapshot", "--config="+filepath.Join(dir, "goreleaser.yaml")))

	archives, _ := filepath.Glob(filepath.Join(dir, "dist", "admit_*_"+host+".tar.gz"))
	if len(archives) != 1 {
		t.Fatalf("want one archive for %s, got %v", host, archives)
	}
	sum := fmt.Sprintf("%x  %s", sha256.Sum256([]byte(read(t, archives[0]))), filepath.Base(archives[0]))
	if !strings.Contains(read(t, dir, "dist/checksums.txt"), sum) {
		t.Errorf("checksums.txt lacks %s", sum)
	}
	output(t, tool(t, "tar", "-xzf", archives[0], "-C", dir))
	output(t, tool(t, "helm", "template", filepath.Join(dir, "deploy/helm/admit"), "--set=image.repository=admit,image.tag=test"))

	node := harness.NewNode(t, filepath.Join(dir, "node"))
	node.UseBinary(filepath.Join(dir, "admitd"))
	node.Restart()
	ctl := exec.Command(filepath.Join(dir, "admitctl"), "--addr="+node.Addr(), "exec", "email", "--tenant=acme", "--", "echo", "sent")
	if got := output(t, ctl); got != "sent\n" {
		t.Errorf("admitctl exec printed %q", got)
	}
	node.Stop()
}
