package permit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

// child is a command that is run under a permit.
type child struct {
	*app
	argv   []string
	bucket string
	// keep lets it go on when the permit is lost.
	keep bool

	// process is set while the command runs.
	process atomic.Pointer[os.Process]
}

// run runs the command, with env on top of this program's. The error is the outcome of
// the work; the code is the command's, and 128 + n if signal n ended it.
func (c *child) run(ctx context.Context, env ...string) (code int, err error) {
	if ctx.Err() != nil {
		return cli.ExitFailure, client.NotStarted{Err: context.Cause(ctx)}
	}
	life := ctx
	if c.keep {
		life = context.WithoutCancel(ctx)
	}
	cmd := exec.CommandContext(life, c.argv[0], c.argv[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	cmd.Env = append(os.Environ(), env...)
	cmd.Cancel = func() error { return killTree(cmd.Process) }
	// What the command started may hold its output open for longer than it lives.
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		code = exitNotRun
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
			code = exitNotFound
		}
		c.Say("admitctl: %v", err)
		return code, client.NotStarted{Err: exitFailure(code, err)}
	}
	c.process.Store(cmd.Process)
	err = cmd.Wait()
	c.process.Store(nil)
	code, err = c.outcome(cmd.ProcessState, err)
	if err != nil {
		err = exitFailure(code, err)
	}
	if cause := context.Cause(ctx); errors.Is(cause, client.ErrPermitLost) {
		err = errors.Join(err, cause)
	}
	return code, err
}

// exitFailure makes the exit code the failure code.
func exitFailure(code int, err error) error {
	return client.Failure{Code: fmt.Sprint("exit.", code), Err: err}
}

// outcome is what the command's end means for the permit.
func (c *child) outcome(state *os.ProcessState, err error) (int, error) {
	code := state.ExitCode()
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		code = 128 + int(ws.Signal())
	}
	switch code {
	case 0:
		return code, nil
	case exitTempFail:
		return code, client.Throttled{Bucket: c.bucket, Err: err}
	case exitNotRun, exitNotFound:
		return code, client.NotStarted{Err: err}
	}
	return code, fmt.Errorf("command exited with code %d: %w", code, err)
}
