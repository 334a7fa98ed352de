package permit

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// childOutput returns a command's stdout and stderr, with nil in place of a log whose reader
// has exited. Otherwise SIGPIPE would fail every job that prints. A separate stdout
// carries results, and is never discarded.
func childOutput(stdout, stderr io.Writer) (_, _ io.Writer) {
	log, ok := stderr.(*os.File)
	if !ok || !readerExited(log) {
		return stdout, stderr
	}
	if out, ok := stdout.(*os.File); ok && sameFile(out, log) {
		return nil, nil
	}
	return stdout, nil
}

func readerExited(f *os.File) bool {
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

func sameFile(a, b *os.File) bool {
	first, _ := a.Stat() // SameFile is false for nil
	second, _ := b.Stat()
	return os.SameFile(first, second)
}
