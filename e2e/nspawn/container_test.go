//go:build linux

package nspawn

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// container is a network namespace, in which one systemd-nspawn runs at a time.
type container struct {
	host     shell
	name, ip string
	cgroups  string

	nspawn  *exec.Cmd
	process *harness.Process
	// pid is the host's ID of the container's process 1.
	pid string
}

// newContainer returns a stopped one with the address 10.0.0.n.
func newContainer(host shell, n int) *container {
	c := &container{host: host, name: fmt.Sprint("host", n), ip: fmt.Sprint("10.0.0.", n)}
	c.cgroups = childCgroups(host.t, fmt.Sprintf("admit-test-%d-%d", os.Getpid(), n))
	host.run(`ip netns add %[1]s
		ip link add %[1]s type veth peer eth0 netns %[1]s
		ip link set %[1]s master lan up
		ip -n %[1]s link set lo up
		ip -n %[1]s link set eth0 up
		ip -n %[1]s addr add %[2]s/24 dev eth0`, c.name, c.ip)
	return c
}

// childCgroups names a cgroup below the test's own in each hierarchy that systemd uses. Two systemds cannot share one.
func childCgroups(t *testing.T, name string) string {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for mount, controller := range map[string]string{"/sys/fs/cgroup": "", "/sys/fs/cgroup/unified": "", "/sys/fs/cgroup/systemd": "name=systemd"} {
		_, err := os.Stat(mount + "/cgroup.procs")
		if found := regexp.MustCompile(`(?m)^\d+:` + controller + `:(.*)`).FindSubmatch(own); err == nil && found != nil {
			paths = append(paths, filepath.Join(mount, string(found[1]), name))
		}
	}
	if len(paths) == 0 {
		t.Fatal("/sys/fs/cgroup has no hierarchy for systemd")
	}
	return strings.Join(paths, " ")
}

// start runs systemd-nspawn with args, and returns when program is its process 1.
func (c *container) start(program, args string) {
	c.nspawn = c.host.command(context.Background(), fmt.Sprintf(`for g in %s; do mkdir $g; echo $$ > $g/cgroup.procs; done
		exec nsenter --net=/run/netns/%[2]s systemd-nspawn --quiet --register=no --keep-unit --link-journal=no \
			--resolv-conf=off --timezone=off --pipe --machine=%[2]s %s`, c.cgroups, c.name, args))
	c.process = harness.StartProcess(c.host.t, filepath.Join(c.host.dir, c.name+".log"), c.nspawn)
	c.host.t.Cleanup(func() { c.stop("KILL") })
	find := fmt.Sprintf("pgrep -x -P %d %s", c.nspawn.Process.Pid, program)
	c.host.await("%s", find)
	c.pid = c.host.run("%s", find)
}

// stop signals process 1, and returns the container's exit code.
func (c *container) stop(signal string) int {
	if c.process.Running() {
		c.host.run("kill -%s $(pgrep -P %d)", signal, c.nspawn.Process.Pid)
	}
	harness.WaitFor(c.host.t, patience, c.name+" to exit", func() bool { return !c.process.Running() })
	c.host.await("for g in %s; do [ ! -d $g ] || find $g -depth -type d -delete; done", c.cgroups)
	return c.nspawn.ProcessState.ExitCode()
}

// enter is the prefix of a command that runs in the container.
func (c *container) enter() string {
	return "nsenter --target " + c.pid + " --mount --net --pid --uts --ipc --cgroup --root --wd"
}
