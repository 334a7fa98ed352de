package harness

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/admitd/admit/internal/dev/mark"
)

// InjectFlushFault applies an strace fault, such as "error=EIO", to the node's fsync
// and fdatasync calls until stop is called.
func (n *Node) InjectFlushFault(fault string) (stop func()) {
	n.t.Helper()
	return n.traceFlushes(fault, "(INJECTED)", "(DELAYED)")
}

// StallDisk blocks the node's flushes until resume is called.
func (n *Node) StallDisk() (resume func()) {
	n.t.Helper()
	return n.traceFlushes("delay_enter=600s", " attached")
}

// traceFlushes returns once strace has printed one of markers.
func (n *Node) traceFlushes(fault string, markers ...string) (stop func()) {
	t := n.t
	t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		mark.Missing(t, "strace is not installed")
	}
	log := filepath.Join(t.TempDir(), "strace.log")
	p := StartProcess(t, log, exec.Command("strace", "-f", "-p", strconv.Itoa(n.process.cmd.Process.Pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:"+fault))
	logged := func(text string) bool {
		out, _ := os.ReadFile(log)
		return bytes.Contains(out, []byte(text))
	}
	injected := func() bool { return slices.ContainsFunc(markers, logged) }
	if err := p.waitReady(hangLimit, injected); !injected() {
		if logged("not permitted") {
			mark.Missing(t, "strace may not attach to a process; see kernel.yama.ptrace_scope")
		}
		t.Fatal(err)
	}
	return func() {
		_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended with the node
		// strace cannot detach from a node that is exiting while a thread is held.
		defer time.AfterFunc(5*time.Second, func() { _ = p.cmd.Process.Kill() }).Stop()
		<-p.exited
	}
}
