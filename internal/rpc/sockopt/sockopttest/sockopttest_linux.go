package sockopttest

import (
	"net"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// Expect connects to l, which nothing else may be serving, and compares the options of the
// accepted socket. It asks the kernel, so it sees through any wrapper.
func Expect(t *testing.T, l net.Listener, keepIdleSeconds, userTimeoutMillis int) {
	t.Helper()
	client, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	fd := socketOf(t, client)
	if got, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE); got != keepIdleSeconds {
		t.Errorf("TCP_KEEPIDLE is %d (%v), want %d", got, err, keepIdleSeconds)
	}
	if got, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); got != userTimeoutMillis {
		t.Errorf("TCP_USER_TIMEOUT is %d (%v), want %d", got, err, userTimeoutMillis)
	}
}

// socketOf returns the socket that has accepted the client.
func socketOf(t *testing.T, client net.Conn) int {
	t.Helper()
	port := func(a unix.Sockaddr, _ error) int {
		if in, ok := a.(*unix.SockaddrInet4); ok {
			return in.Port
		}
		return 0
	}
	local, remote := client.RemoteAddr().(*net.TCPAddr), client.LocalAddr().(*net.TCPAddr)
	open, err := os.ReadDir("/proc/self/fd")
	for _, e := range open {
		if fd, _ := strconv.Atoi(e.Name()); port(unix.Getsockname(fd)) == local.Port && port(unix.Getpeername(fd)) == remote.Port {
			return fd
		}
	}
	t.Fatalf("no socket from %v to %v (%v)", remote, local, err)
	return -1
}
