package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

func TestJavaExample(t *testing.T) {
	mark.Slow(t, "builds the example with Maven")
	t.Parallel()
	if _, err := exec.LookPath("mvn"); err != nil {
		mark.Missing(t, "Maven is not installed")
	}
	example := blocks(readPage(t, "docs/guides/grpc.md"))[0].commands(t)[0]
	cmd := exec.CommandContext(t.Context(), "sh", "-c", example.text)
	cmd.Dir = harness.Root(t)
	cmd.Env = append(os.Environ(), "ADMIT_ADDR="+harness.StartNode(t, harness.Folder(t)).Addr())
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), strings.Join(example.want, "\n")) {
		t.Errorf("%s: %v\n%s\nwant %q", example.text, err, out, example.want)
	}
}
