package system

import (
	"os/exec"
	"time"

	"github.com/admitd/admit/internal/dev/slowdisk"
)

// FlushDelays is the time added to each flush, by node. With nil, all disks run at full speed.
type FlushDelays []time.Duration

// Command returns the command that runs a node with its delay.
func (d FlushDelays) Command(node int, command ...string) *exec.Cmd {
	if d != nil {
		command = slowdisk.Wrap(d[node], command...)
	}
	return exec.Command(command[0], command[1:]...)
}
