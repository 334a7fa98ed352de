package deploy

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// TestHelmRecoverAndRestore follows docs/operate/kubernetes.md, with processes in place of kubectl.
func TestHelmRecoverAndRestore(t *testing.T) {
	t.Parallel()
	r := install(t, render(t))
	status := func() *exec.Cmd { return r.ctl(t, "cluster", "status") }
	awaitVoters(t, status)
	output(t, r.ctl(t, "due", "schedule", "email", "--tenant=acme", "--key=invoice-1", "--in=24h"))
	output(t, r.ctl(t, "cluster", "backup", "admit.backup"))
	remove := func(path string) {
		t.Helper()
		if err := os.RemoveAll(filepath.Join(r.dir, path)); err != nil {
			t.Fatal(err)
		}
	}
	stop := func() {
		for _, n := range r.nodes {
			n.Kill()
		}
		remove("admit-1")
		remove("admit-2")
	}
	runJobAndStart := func(command string) {
		t.Helper()
		job := render(t, "--set=offline.args={"+command+"}")["Job/admit-offline"].Spec.Template
		job.Spec.Volumes = nil // the pod's directory stands in for them
		output(t, r.command(t, "admit-0", "", job))
		for i := range r.nodes {
			r.start(t, i)
		}
		awaitVoters(t, status)
		if got := output(t, r.ctl(t, "due", "list", "email")); !strings.Contains(got, "invoice-1") {
			t.Errorf("after %s, the entries are:\n%s", command, got)
		}
	}

	t.Log("a survivor that restarted without a quorum says what to do")
	stop()
	r.start(t, 0)
	harness.WaitFor(t, patience, "the survivor", func() bool {
		return r.probe(0, r.pod().Spec.Containers[0].Liveness) == http.StatusOK && r.ctl(t, "health", "--stale").Run() == nil
	})
	for command, want := range map[string]string{
		"due list email --stale":   "stale read: ",
		"cluster backup x --stale": "copy its data directory",
		"cluster status":           "admitd recover",
		"cluster remove admit-0":   "admitd recover",
	} {
		if out, err := r.ctl(t, strings.Fields(command)...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want an error with %q, got %v:\n%s", command, want, err, out)
		}
	}
	r.nodes[0].Kill()
	runJobAndStart("recover")

	stop()
	remove("admit-0")
	write(t, filepath.Join(r.dir, "admit-0/etc/admit/backup/admit.backup"), read(t, r.dir, "admit.backup"))
	runJobAndStart("restore")
}
