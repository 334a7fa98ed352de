package system

import (
	"fmt"
	"os"
	"os/exec"
	"time"
)

// FlushDelays is the time added to each flush, by node. With nil, all disks run at full speed.
type FlushDelays []time.Duration

// Command returns the command that runs a node with its delay. Other system calls run at full speed.
// strace detaches itself, so the started process is the node's own, and can be signalled and measured.
func (d FlushDelays) Command(node int, command ...string) *exec.Cmd {
	if d != nil {
		command = append([]string{
			"strace", "--daemonize", "--follow-forks", "--seccomp-bpf", "--output", os.DevNull,
			"--trace", "fsync,fdatasync", "--inject", fmt.Sprintf("fsync,fdatasync:delay_exit=%d", d[node].Microseconds()),
		}, command...)
	}
	return exec.Command(command[0], command[1:]...)
}
