package node

import (
	"errors"
	"io/fs"
	"net"
	"syscall"

	"github.com/admitd/admit/raftstore"
)

// storeError marks an error from the store, so that Remedy can give advice about the data
// directory.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

// Remedy returns what to do about an error that ended a node, sidecar or proxy, or "". It covers
// causes that come from many places, or from libraries. Other errors name their own fix.
func Remedy(err error) string {
	_, inStore := errors.AsType[storeError](err)
	_, inDNS := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return "stop the process that uses this address, or choose another port"
	case errors.Is(err, syscall.EADDRNOTAVAIL), inDNS:
		return "use an address or host name of this machine"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "free space on the volume or enlarge it, but delete nothing in the data directory"
	case errors.Is(err, syscall.EROFS):
		return "mount the volume writable, or choose another directory"
	case errors.Is(err, fs.ErrPermission):
		return "give the user that runs admitd access, or choose another path or port"
	case errors.Is(err, raftstore.ErrInUse):
		return "stop the other admitd, or choose another directory with --data"
	case errors.Is(err, raftstore.ErrUnknownFormat):
		return "run the version of admitd that wrote this data, or a newer one"
	case inStore && errors.Is(err, raftstore.ErrCorrupt):
		return "move the data directory aside. If the other members have a leader, start this node empty; " +
			"otherwise restore a backup. See docs/operate/recovery.md#damaged-data"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EISDIR), !inStore && errors.Is(err, fs.ErrNotExist):
		return "correct the path; a relative one starts at the working directory"
	case inStore:
		return "for the steps, such as when to restore a backup, see docs/operate/upgrade.md#startup-errors"
	}
	return ""
}
