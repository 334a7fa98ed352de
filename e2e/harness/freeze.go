package harness

import (
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// freeze suspends the process. SIGSTOP is asynchronous, so it waits until no thread can still serve a call.
func (p *Process) freeze() {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	stopped := func() bool {
		threads, _ := procfs.AllThreads(p.cmd.Process.Pid) // none without /proc
		return !slices.ContainsFunc(threads, func(thread procfs.Proc) bool {
			stat, err := thread.Stat()
			return err == nil && (stat.State == "R" || stat.State == "S")
		})
	}
	if !poll(hangLimit, 10*time.Millisecond, stopped) {
		p.t.Errorf("%s still runs after SIGSTOP", p.name)
	}
}
