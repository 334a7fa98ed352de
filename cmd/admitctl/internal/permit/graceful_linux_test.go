package permit

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/admitd/admit/internal/killswitch"
)

func TestOnlyARunningCommandIsStopped(t *testing.T) {
	for name, tt := range map[string]struct {
		script     string
		beforeStop func(*exec.Cmd) error
		code       int
	}{
		"running":    {"exec sleep 60", func(*exec.Cmd) error { return nil }, 128 + int(syscall.SIGTERM)},
		"exited":     {"exit 0", awaitZombie, 0},
		"waited for": {"exit 0", (*exec.Cmd).Wait, 0},
	} {
		cmd := exec.Command("sh", "-c", tt.script)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		err := cmd.Start()
		if err == nil {
			err = tt.beforeStop(cmd)
		}
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ctx, _ = killswitch.Attach(ctx)
		stop()
		c := &child{graceful: true}
		wait := c.stopGracefully(ctx, cmd.Process)
		wait()
		if cmd.ProcessState == nil {
			err = cmd.Wait()
		}
		code, err := c.outcome(cmd.ProcessState, err)
		if code != tt.code || (err == nil) != (tt.code == 0) {
			t.Errorf("%s: got exit code %d and %v, want %d", name, code, err, tt.code)
		}
	}
}

// awaitZombie waits until the command has exited, and leaves its status for Wait.
func awaitZombie(cmd *exec.Cmd) error {
	for {
		err := unix.Waitid(unix.P_PID, cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
