//go:build linux

// Package nspawn runs the systemd units and the container image under systemd-nspawn, from the files that prepare.sh makes.
// The tests have their own network and mount namespaces, with no route to the outside.
package nspawn

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

const (
	// patience only catches hangs.
	patience = 2 * time.Minute
	// testIP is where the containers reach the test.
	testIP     = "10.0.0.254"
	systemPath = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

// isolate runs its arguments, after making the bridge that the containers join.
const isolate = `mount -t tmpfs tmpfs /run
ip link set lo up
ip link add lan address 02:00:00:00:00:01 type bridge
ip addr add ` + testIP + `/24 dev lan
ip link set lan up
ADMIT_NSPAWN_ISOLATED=1 exec "$@"`

func TestMain(m *testing.M) {
	if os.Getenv("ADMIT_NSPAWN") != "" && os.Getenv("ADMIT_NSPAWN_ISOLATED") == "" {
		argv := append([]string{"unshare", "--net", "--mount", "sh", "-ec", isolate, "sh"}, os.Args...)
		err := syscall.Exec("/usr/bin/unshare", argv, os.Environ())
		log.Fatalf("unshare: %v", err)
	}
	m.Run()
}

// shell runs scripts, which stop at the first failure.
type shell struct {
	t   *testing.T
	dir string
	env []string
	// enter is the command that enters a container, or nil.
	enter []string
}

// newShell returns one in a new directory, with the image's programs. $PREPARED is prepare.sh's directory, and $REPO the checkout.
func newShell(t *testing.T) shell {
	prepared := mark.Prepared(t, "ADMIT_NSPAWN", "systemd", "it needs root, a Debian system and the image")
	return shell{t: t, dir: harness.Folder(t), env: []string{
		"PATH=" + prepared + "/image/usr/local/bin:" + systemPath, "PREPARED=" + prepared, "REPO=" + harness.Root(t),
	}}
}

func (s shell) command(ctx context.Context, script string) *exec.Cmd {
	argv := append(append([]string{}, s.enter...), "sh", "-ec", script)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, s.env, patience
	return cmd
}

func (s shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := s.command(ctx, script).CombinedOutput()
	if ctx.Err() != nil {
		s.t.Fatalf("%s hangs:\n%s", script, out)
	}
	return strings.TrimSpace(string(out)), err
}

// run returns the output of a script that must succeed.
func (s shell) run(format string, args ...any) string {
	s.t.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := s.try(script)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// await repeats a script until it succeeds.
func (s shell) await(format string, args ...any) {
	s.t.Helper()
	succeeded := harness.Eventually(patience, func() bool {
		_, err := s.try(fmt.Sprintf(format, args...))
		return err == nil
	})
	if !succeeded {
		s.run(format, args...)
	}
}

func (s shell) write(path, text string) {
	s.t.Helper()
	s.run("cat > %s <<'END'\n%s\nEND", path, text)
}

// follow runs the deployment page's code block that contains text.
func (s shell) follow(text string) {
	s.t.Helper()
	s.run("%s", codeBlock(s.t, text))
}

func codeBlock(t *testing.T, text string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(harness.Root(t), "docs/operate/deployment.md"))
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(data), -1) {
		if strings.Contains(block[1], text) {
			found = append(found, block[1])
		}
	}
	if len(found) != 1 {
		t.Fatalf("deployment.md has %d code blocks with %q, want one", len(found), text)
	}
	return found[0]
}
