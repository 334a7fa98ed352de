package sidecar

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peerPID returns the ID of the connected process, or 0 if it is unknown, as for a process
// outside this PID namespace.
func peerPID(c *net.UnixConn) (pid int) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // a failure leaves it unknown
		if cred, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
			pid = int(cred.Pid)
		}
	})
	return pid
}

// zombie reports whether a process has exited, although its parent has not collected it yet.
func zombie(pid int) bool {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0) // after an error, the next check tells
	return ready > 0
}
