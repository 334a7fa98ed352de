package permit

import (
	"os"
	"syscall"

	"github.com/prometheus/procfs"
)

// killTree kills a process and, where /proc lists them, its descendants: the work of a shell script is
// usually in those. A process group would take the command away from the terminal's signals and input.
func killTree(root *os.Process) error {
	children := map[int][]int{}
	all, _ := procfs.AllProcs()
	for _, p := range all {
		if stat, err := p.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	if err := root.Kill(); err != nil { // its PID may be another process's by now
		return err
	}
	for next := children[root.Pid]; len(next) > 0; next = append(next[1:], children[next[0]]...) {
		if p, err := os.FindProcess(next[0]); err == nil {
			_ = p.Kill() // it may have ended
			_ = p.Release()
		}
	}
	return nil
}

// killGroup is killTree, and also kills the process group that root leads, if any. That reaches the orphans of a shell.
func killGroup(root *os.Process) {
	_ = killTree(root) // it may have ended
	_ = syscall.Kill(-root.Pid, syscall.SIGKILL)
}
