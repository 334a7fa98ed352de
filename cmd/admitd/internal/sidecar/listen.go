package sidecar

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/admitd/admit/internal/rpc/sockopt"
)

// unixScheme is the prefix of a Unix socket address.
const unixScheme = "unix:"

// socketPath returns the path in an address of the form unix:PATH or unix:///PATH. ok is false for
// any other address.
func socketPath(addr string) (path string, ok bool) {
	path, ok = strings.CutPrefix(addr, unixScheme)
	if rooted, found := strings.CutPrefix(path, "//"); found {
		path = rooted
	}
	return path, ok
}

// listen opens the workers' listener: a Unix socket with the given mode, or a loopback port.
func listen(addr string, mode fs.FileMode) (net.Listener, error) {
	if path, ok := socketPath(addr); ok {
		return listenUnix(path, mode)
	}
	return listenLoopback(addr)
}

// listenLoopback listens on a TCP address, and fails unless it is a loopback address. It checks
// after binding, because a host name may resolve to any address.
func listenLoopback(addr string) (net.Listener, error) {
	l, err := listenTCP(addr)
	if err != nil {
		return nil, err
	}
	if tcp, ok := l.Addr().(*net.TCPAddr); !ok || !tcp.IP.IsLoopback() {
		return nil, errors.Join(fmt.Errorf("%s is %s, which is not on the loopback interface; use 127.0.0.1", addr, l.Addr()), l.Close())
	}
	return l, nil
}

func listenTCP(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return sockopt.API().Listener(l), nil
}

func listenUnix(path string, mode fs.FileMode) (net.Listener, error) {
	if err := removeStale(path); err != nil {
		return nil, err
	}
	// Keep the socket private until its mode is set.
	mask := syscall.Umask(0o177)
	l, err := net.Listen("unix", path)
	syscall.Umask(mask)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, mode); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return peerListener{l}, nil
}

// removeStale removes a socket file that no process listens on, such as one left by a killed
// sidecar.
func removeStale(path string) error {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket; remove it, or choose another path", path)
	}
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		return errors.Join(fmt.Errorf("%s is in use by another process; stop it, or choose another path", path), conn.Close())
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("check whether %s is in use: %w", path, err)
	}
	return os.Remove(path)
}
