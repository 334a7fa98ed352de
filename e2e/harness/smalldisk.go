package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// SmallDisk is a tmpfs in a private mount namespace. Filling it affects nothing else,
// and it disappears with the test's process.
type SmallDisk struct {
	t         testing.TB
	root      string
	mebibytes int
}

// UseSmallDisk puts the node's data on its own filesystem. Call it before the first start.
func (n *Node) UseSmallDisk(mebibytes int) *SmallDisk {
	t := n.t
	t.Helper()
	dir := t.TempDir()
	// cat keeps the namespace alive until its input is closed.
	const script = `mount -t tmpfs -o size="$1"m tmpfs "$2" && mkdir "$2/data" && exec cat`
	if out, err := exec.Command("unshare", "-Urm", "true").CombinedOutput(); err != nil {
		mark.Missing(t, "a small disk needs Linux user namespaces: %v: %s", err, out)
	}
	cmd := exec.Command("unshare", "-Urm", "sh", "-c", script, "sh", fmt.Sprint(mebibytes), dir)
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	holder := StartProcess(t, filepath.Dir(n.log)+"-mount.log", cmd)
	d := &SmallDisk{t: t, root: fmt.Sprintf("/proc/%d/root%s", cmd.Process.Pid, dir), mebibytes: mebibytes}
	n.data = filepath.Join(d.root, "data")
	if err := holder.waitReady(hangLimit, func() bool { _, err := os.Stat(n.data); return err == nil }); err != nil {
		t.Fatal(err)
	}
	return d
}

// Fill uses up the free space. It never writes more than the disk's size.
func (d *SmallDisk) Fill() {
	d.t.Helper()
	if err := os.WriteFile(d.filler(), make([]byte, d.mebibytes<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatalf("fill the disk: got %v, want ENOSPC", err)
	}
}

// Free undoes Fill.
func (d *SmallDisk) Free() {
	d.t.Helper()
	if err := os.Remove(d.filler()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *SmallDisk) filler() string { return filepath.Join(d.root, "filler") }
