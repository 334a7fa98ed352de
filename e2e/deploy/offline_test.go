package deploy

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

func TestHelmSelectsAScheduledBackup(t *testing.T) {
	t.Parallel()
	const older, newer, empty, other = "admit-a-20300101T010000Z.backup", "admit-a-20300101T020000Z.backup", "admit-a-20300101T000000Z.backup", "admit-b-20300101T030000Z.backup"
	for _, c := range []struct {
		files                []string
		name, want, selected string
	}{
		{nil, "", "no scheduled backups", ""},
		{nil, "newest", "no scheduled backups", ""},
		{[]string{older, other}, "", older + "  31 bytes\n" + other, ""},
		{[]string{newer, older}, "newest", "restoring " + newer, newer},
		{[]string{older, newer, other}, older, "restoring " + older, older},
		{[]string{older, other}, "newest", "several clusters", ""},
		{[]string{older}, newer, "missing or empty", ""},
		{[]string{older, empty}, empty, "missing or empty", ""},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "data/log"), "old")
		for _, file := range c.files {
			write(t, filepath.Join(dir, "backups", file), strings.TrimPrefix(file, empty))
		}
		script := filepath.Join(harness.Root(t), "deploy/helm/admit/files/backups.sh")
		out, err := exec.Command("sh", "-e", script, dir+"/backups", c.name, dir+"/data", dir+"/link").CombinedOutput()
		if refused := c.name != "" && c.selected == ""; (err != nil) != refused || !strings.Contains(string(out), c.want) {
			t.Errorf("%q of %q: want %q, got %v: %s", c.name, c.files, c.want, err, out)
		}
		linked, _ := os.ReadFile(dir + "/link")
		aside, _ := filepath.Glob(dir + "/before-restore-*/log")
		if string(linked) != c.selected || (len(aside) == 1) != (c.selected != "") {
			t.Errorf("%q of %q: selected %q, and moved %q aside", c.name, c.files, linked, aside)
		}
	}
}

// TestHelmRecoverAndRestore follows docs/operate/kubernetes.md, with processes in place of kubectl.
func TestHelmRecoverAndRestore(t *testing.T) {
	mark.Slow(t, "starts a cluster")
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
		out, _ := r.ctl(t, "health", "--stale").CombinedOutput()
		return r.probe(0, r.pod().Spec.Containers[0].Liveness) == http.StatusOK && strings.Contains(string(out), "still on its disk")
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
