package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Relay is a running `admitctl outbox relay`.
type Relay struct{ *Process }

// StartRelay starts a relay, which is killed when the test ends.
func StartRelay(t testing.TB, env []string, args ...string) Relay {
	t.Helper()
	cmd := exec.Command(Binary(t, "admitctl"), append([]string{"outbox", "relay"}, args...)...)
	cmd.Env = append(os.Environ(), env...)
	r := Relay{start(t, filepath.Join(Folder(t), "relay.log"), cmd)}
	t.Cleanup(r.Kill)
	return r
}

// Freeze suspends the relay.
func (r Relay) Freeze() { r.freeze() }

// Thaw resumes the relay.
func (r Relay) Thaw() { r.signal(syscall.SIGCONT) }

// Output returns what the relay has printed.
func (r Relay) Output() string {
	r.t.Helper()
	out, err := os.ReadFile(r.log)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(out)
}

// ExitCode waits for the relay to exit.
func (r Relay) ExitCode(limit time.Duration) int {
	r.t.Helper()
	select {
	case <-r.exited:
	case <-time.After(limit):
		r.t.Fatalf("the relay did not exit within %v:\n%s", limit, r.Output())
	}
	return r.cmd.ProcessState.ExitCode()
}
