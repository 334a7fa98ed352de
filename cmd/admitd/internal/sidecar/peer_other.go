//go:build !linux

package sidecar

import "net"

// peerPID returns 0: the connected process is identified only on Linux.
func peerPID(*net.UnixConn) int { return 0 }

func zombie(int) bool { return false }
