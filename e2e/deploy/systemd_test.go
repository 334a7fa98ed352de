package deploy

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestSystemdUnit(t *testing.T) {
	t.Parallel()
	c := container{root: harness.Folder(t), ip: loopbackIPs(t, 1)[0]}
	unit := read(t, harness.Root(t), "deploy/systemd/admitd.service")
	file := filepath.Join(c.root, "admitd.service")
	write(t, file, strings.ReplaceAll(unit, "/usr/local/bin/admitd", harness.Binary(t, "admitd")))
	// An unknown directive is only a warning.
	if out, err := tool(t, "systemd-analyze", "verify", file).CombinedOutput(); err != nil || strings.Contains(string(out), "admitd.service") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}

	write(t, filepath.Join(c.root, "etc/admit/admitd.yaml"), fmt.Sprintf("grpc_addr: %s:7420\nhttp_addr: %[1]s:7422\n", c.ip))
	argv := strings.Fields(regexp.MustCompile(`(?m)^ExecStart=/usr/local/bin/(.*)`).FindStringSubmatch(unit)[1])
	env := regexp.MustCompile(`(?m)^Environment=(\w+)=(.*)`).FindStringSubmatch(unit)
	node := harness.StartProcess(t, filepath.Join(c.root, "log"), c.command(t, argv, map[string]string{env[1]: env[2]}))
	harness.WaitFor(t, patience, "a grant", func() bool {
		return admitctl(t, c.root, "acquire", "email", "--tenant=acme", "--addr="+c.ip+":7420").Run() == nil
	})
	awaitBackup(t, c.root, "var/lib/admit-backups")
	node.Stop(patience)
}

func TestOtherSystemdUnitsAreValid(t *testing.T) {
	t.Parallel()
	programs := strings.NewReplacer("/usr/local/bin/admitd", harness.Binary(t, "admitd"), "/usr/local/bin/admitctl", harness.Binary(t, "admitctl"))
	for _, name := range []string{"admit-sidecar.service", "admit-proxy.service", "admit-work@.service"} {
		file := filepath.Join(t.TempDir(), name)
		write(t, file, programs.Replace(read(t, harness.Root(t), "deploy/systemd", name)))
		out, err := tool(t, "systemd-analyze", "verify", file).CombinedOutput()
		if err != nil || strings.Contains(string(out), name) {
			t.Errorf("systemd-analyze verify: %v\n%s", err, out)
		}
	}
}
