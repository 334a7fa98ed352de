package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// TestDocsWebhooks follows the page with this tree's programs and SDK. TestDistExamples also installs them, and the
// Python SDK's tests run the example against failing endpoints.
func TestDocsWebhooks(t *testing.T) {
	mark.Slow(t, "runs the guide's workers")
	t.Parallel()
	withAndWithoutRoles(t, "webhooks", followWebhooks)
}

func followWebhooks(t *testing.T, secure func(*task)) {
	path := []string{
		filepath.Dir(harness.PythonSDK(t)), filepath.Dir(harness.Binary(t, "admitctl")), filepath.Dir(harness.Binary(t, "admitd")), os.Getenv("PATH"),
	}
	n := &newcomer{dir: harness.Folder(t)}
	n.shell = openTerminal(t, n.dir, "PATH="+strings.Join(path, ":"))
	task := newTask(t, n)
	secure(task)
	for _, b := range blocks(readPage(t, examplePage("webhooks"))) {
		if b.section != "Install" {
			task.follow(t, b)
		}
	}
	task.checkFiles(t, "webhooks")
}

func TestWebhookSimulation(t *testing.T) {
	mark.Nightly(t, "simulating the whole half hour takes over a minute of CPU")
	simulateWebhooks(t, "30m")
}

// The first minutes are the worst, and take only seconds to simulate.
func TestWebhookSimulationStart(t *testing.T) { simulateWebhooks(t, "3m") }

func simulateWebhooks(t *testing.T, duration string) {
	mark.Slow(t, "simulates minutes of deliveries")
	t.Parallel()
	before, after, found := strings.Cut(readPage(t, "examples/webhooks/workload.yaml"), "duration: 30m")
	if !found {
		t.Fatal("the workload no longer lasts 30m")
	}
	workload := filepath.Join(t.TempDir(), "workload.yaml")
	if err := os.WriteFile(workload, []byte(before+"duration: "+duration+after), 0o600); err != nil {
		t.Fatal(err)
	}
	policy := filepath.Join(harness.Root(t), "examples/webhooks/policy.yaml")
	out, err := exec.Command(harness.Binary(t, "admitctl"), "simulate", "-f", policy, "-w", workload).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "holds  wait_p99 {stream: healthy}: want at most 5s") {
		t.Errorf("admitctl simulate: %v\n%s", err, out)
	}
}
