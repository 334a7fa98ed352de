package permit

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/admitd/admit/internal/killswitch"
)

// groupPoll is how often a stopping command's processes are checked. They are not our children, so we cannot wait for them.
const groupPoll = 200 * time.Millisecond

// stopGracefully sends SIGTERM to a command's process group when ctx ends, and SIGKILL when the kill switch trips.
//
// Call wait when the command has exited. After a SIGTERM it waits for the rest of the group: a shell dies at once, and
// the program that it started must keep the permit while it cleans up.
func stopGracefully(ctx context.Context, leader *os.Process) (wait func()) {
	kill, ended := killswitch.Arm(ctx), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = syscall.Kill(-leader.Pid, syscall.SIGTERM) // it may have ended
		select {
		case <-kill:
			killGroup(leader)
		case <-ended:
		}
	})
	return func() {
		defer close(ended)
		signalled := !stop()
		for signalled && groupRuns(leader.Pid) {
			time.Sleep(groupPoll)
		}
	}
}

// groupRuns reports whether a process group has a member. Zombies do not count, because a container may never reap them.
func groupRuns(group int) bool {
	if syscall.Kill(-group, 0) != nil {
		return false
	}
	all, err := procfs.AllProcs()
	return err != nil || slices.ContainsFunc(all, func(p procfs.Proc) bool {
		stat, err := p.Stat()
		return err == nil && stat.PGRP == group && stat.State != "Z"
	})
}

// ignoreRepeatedSIGTERM protects the drain. One SIGTERM to a process group arrives twice if a wrapper, such as
// timeout, also forwards it. signal.Ignore would be inherited by the commands.
func ignoreRepeatedSIGTERM() { signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) }
