package permit

import (
	"errors"
	"os"
	"syscall"

	"github.com/prometheus/procfs"
)

// processGroups are the process groups of one command. unwatch maps each group ID to the function that unregisters it
// from the watchdog.
//
// The command leads the first group, and a descendant such as timeout can start another. Groups are tracked
// instead of processes because a process whose parent has exited stays in its group, but can no longer be traced
// to the command.
type processGroups struct {
	watchdog *watchdog
	unwatch  map[int]func()
}

func groupsOf(leader *os.Process, w *watchdog) *processGroups {
	g := &processGroups{watchdog: w, unwatch: map[int]func(){leader.Pid: func() {}}}
	g.refresh()
	return g
}

func (g *processGroups) empty() bool { return len(g.unwatch) == 0 }

func (g *processGroups) signal(s syscall.Signal) {
	for group := range g.unwatch {
		_ = syscall.Kill(-group, s) // the group may already be gone
	}
}

// forget unregisters the groups from the watchdog, and leaves them running.
func (g *processGroups) forget() {
	for _, unwatch := range g.unwatch {
		unwatch()
	}
	clear(g.unwatch)
}

// refresh adds the process groups that the command's descendants have started, if /proc is available, and drops the
// groups that have no running process left.
func (g *processGroups) refresh() {
	running, inUse := runningProcesses(), map[int]bool{}
	for grown := true; grown; {
		grown = false
		for _, p := range running {
			inUse[p.PGRP] = true
			if p.PGRP == p.PID && g.unwatch[p.PGRP] == nil && g.unwatch[running[p.PPID].PGRP] != nil {
				g.unwatch[p.PGRP] = g.watchdog.watch(p.PGRP)
				grown = true
			}
		}
	}
	for group, unwatch := range g.unwatch {
		if syscall.Kill(-group, 0) != nil || (len(running) > 0 && !inUse[group]) {
			unwatch()
			delete(g.unwatch, group)
		}
	}
}

// runningProcesses returns all processes by PID, or none without /proc. It omits zombies, because a container may
// never reap them.
func runningProcesses() map[int]procfs.ProcStat {
	running := map[int]procfs.ProcStat{}
	all, _ := procfs.AllProcs()
	for _, p := range all {
		stat, err := p.Stat()
		if err == nil && stat.State != "Z" {
			running[p.PID] = stat
		}
	}
	return running
}

// hasExited reports whether a child process has ended. Without /proc, it knows that only once the child was waited for.
func hasExited(child *os.Process) bool {
	var stat procfs.ProcStat
	if p, err := procfs.NewProc(child.Pid); err == nil {
		stat, _ = p.Stat() // fails if the child was waited for meanwhile
	}
	zombie := stat.State == "Z" && stat.NumThreads <= 1 // the state is only that of the main thread
	return zombie || errors.Is(child.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
