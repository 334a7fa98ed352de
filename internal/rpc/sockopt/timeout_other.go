//go:build !linux

package sockopt

import (
	"syscall"
	"time"
)

// setUserTimeout does nothing where the kernel has no such option.
func setUserTimeout(syscall.RawConn, time.Duration) error { return nil }
