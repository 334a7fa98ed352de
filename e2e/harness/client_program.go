package harness

import (
	"os/exec"
	"path/filepath"
	"strings"
)

// ClientCommand returns a command that finds the cluster's members in ADMIT_ADDR.
func (c *Cluster) ClientCommand(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = append(cmd.Environ(), "ADMIT_ADDR="+strings.Join(c.advertised, ","), "no_proxy=*", "XDG_CACHE_HOME="+c.dir)
	return cmd
}

// StartClient starts a command, which logs to NAME.log and is killed at the test's end.
func (c *Cluster) StartClient(name string, cmd *exec.Cmd) *Process {
	c.t.Helper()
	p := start(c.t, filepath.Join(c.dir, name+".log"), cmd)
	c.t.Cleanup(p.Kill)
	return p
}
