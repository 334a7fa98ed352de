// Package slowdisk makes a program's flushes as slow as those of a cloud volume or a degraded disk. It needs strace.
package slowdisk

import (
	"fmt"
	"os"
	"time"
)

// Fault returns the strace fault that adds delay to a system call.
func Fault(delay time.Duration) string { return fmt.Sprintf("delay_exit=%d", delay.Microseconds()) }

// Wrap returns a command line that runs command with delay added to each flush. Other system calls run at full speed.
// strace detaches itself, so the started process is the command's own, and can be signalled and measured.
func Wrap(delay time.Duration, command ...string) []string {
	return append([]string{
		"strace", "--daemonize", "--follow-forks", "--seccomp-bpf", "--output", os.DevNull,
		"--trace", "fsync,fdatasync", "--inject", "fsync,fdatasync:" + Fault(delay),
	}, command...)
}
