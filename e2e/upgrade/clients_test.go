package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// releasedClient is one of the programs in testdata/clients, running on the release's SDK or admitctl with its default
// settings. Its arguments are its tenant and the provider's address.
//
// Until SIGTERM, it schedules jobs under a permit, and works on jobs of any tenant. It prints "scheduled PATH" and
// "sent PATH" for each, and exits at the first error.
type releasedClient struct {
	*harness.Process
	t         *testing.T
	name, log string
}

func (c *cluster) startReleasedClients(provider string) []releasedClient {
	t := c.t
	t.Helper()
	source := releaseSource(t)
	programs := filepath.Join(harness.Root(t), "e2e", "upgrade", "testdata", "clients")
	goClient := filepath.Join(c.dir, "go-client")
	out, err := exec.Command("go", "build", "-C", source, "-o", goClient, filepath.Join(programs, "client.go")).CombinedOutput()
	if err != nil {
		t.Fatalf("build client.go with the release's SDK: %v\n%s", err, out)
	}

	socket := "unix:" + filepath.Join(c.dir, "sidecar.sock")
	c.StartClient("sidecar", exec.Command(c.release.admitd, "sidecar", "--listen", socket, "--http-addr", "", "--upstream", c.addrs))
	c.retry("call the sidecar", func() error {
		_, err := c.admitctl(c.release, "acquire", "calls", "--tenant", "acme", "--dry-run", "--addr", socket)
		return err
	})

	start := func(name, env string, command ...string) releasedClient {
		cmd := c.ClientCommand(command[0], append(command[1:], name, provider)...)
		cmd.Env = append(cmd.Env, env)
		return releasedClient{c.StartClient(name, cmd), t, name, filepath.Join(c.dir, name+".log")}
	}
	return []releasedClient{
		start("go", "ADMIT_ADDR="+c.addrs, goClient),
		start("behind-sidecar", "ADMIT_ADDR="+socket, goClient),
		start("python", "PYTHONPATH="+filepath.Join(source, "client", "python", "src"), harness.PythonSDK(t), filepath.Join(programs, "client.py")),
		start("typescript", "SDK="+filepath.Join(source, "client", "typescript"), "node", filepath.Join(programs, "client.cjs")),
		start("admitctl", "ADMITCTL="+c.release.admitctl, "bash", filepath.Join(programs, "client.sh")),
	}
}

// printed returns the paths of the jobs that the client has "scheduled" or "sent".
func (c releasedClient) printed(verb string) (paths []string) {
	c.t.Helper()
	for line := range strings.Lines(c.output()) {
		if path, ok := strings.CutPrefix(line, verb+" "); ok {
			paths = append(paths, strings.TrimSpace(path))
		}
	}
	return paths
}

func (c releasedClient) output() string {
	c.t.Helper()
	out, err := os.ReadFile(c.log)
	if err != nil {
		c.t.Fatal(err)
	}
	return string(out)
}

// awaitClients waits until each client has scheduled and sent more jobs than it can have had in flight.
func awaitClients(t *testing.T, clients []releasedClient) {
	t.Helper()
	const inFlight = 2
	wantScheduled, wantSent := make([]int, len(clients)), make([]int, len(clients))
	for i, c := range clients {
		wantScheduled[i], wantSent[i] = len(c.printed("scheduled"))+inFlight, len(c.printed("sent"))+inFlight
	}
	for i, c := range clients {
		harness.WaitFor(t, timeout, "the release's "+c.name+" client to schedule and send more", func() bool {
			if !c.Running() {
				out := c.output()
				t.Fatalf("the release's %s client exited:\n%s", c.name, out[max(len(out)-2000, 0):])
			}
			return len(c.printed("scheduled")) > wantScheduled[i] && len(c.printed("sent")) > wantSent[i]
		})
	}
}
