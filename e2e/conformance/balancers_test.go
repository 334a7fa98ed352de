package conformance

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// balancer is a real load balancer, with the manual's configuration.
type balancer struct {
	file    string
	command func(t *testing.T, dir string) []string
}

var (
	nginx = balancer{"nginx.conf", func(t *testing.T, dir string) []string {
		return []string{harness.FindNGINX(t), "-p", dir, "-c", "nginx.conf", "-e", "stderr", "-g", "daemon off; master_process off; pid nginx.pid;"}
	}}
	haproxy = balancer{"haproxy.cfg", func(t *testing.T, _ string) []string {
		program, err := exec.LookPath("haproxy")
		if err != nil {
			if program, err = exec.LookPath("/usr/sbin/haproxy"); err != nil {
				mark.Missing(t, "haproxy")
			}
		}
		return []string{program, "-db", "-f", "haproxy.cfg"}
	}}
	envoy = balancer{"envoy.yaml", func(t *testing.T, _ string) []string {
		return []string{harness.FindEnvoy(t), "-c", "envoy.yaml", "--disable-hot-restart", "--concurrency", "1", "-l", "error"}
	}}
)

// behind deploys one node, which stands for each of the three in the configuration.
func behind(b balancer) func(*testing.T) deployment {
	return func(t *testing.T) deployment {
		node := harness.StartNode(t, harness.Folder(t))
		return deployment{node: node.Addr(), admin: node.Dial(), front: func(t *testing.T) string { return b.start(t, node) }}
	}
}

func (b balancer) start(t *testing.T, node *harness.Node) (addr string) {
	page, err := os.ReadFile("../../docs/operate/load-balancers.md")
	check(t, err)
	_, config, _ := strings.Cut(string(page), "# "+b.file+"\n")
	config, _, _ = strings.Cut(config, "```")

	dir, addr := t.TempDir(), harness.FreeAddr(t)
	port := func(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }
	localFiles := "http { access_log off;"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		localFiles += fmt.Sprintf(" %s_temp_path temp;", kind)
	}
	config = regexp.MustCompile(`\d+(\.\d+){3}`).ReplaceAllString(config, "127.0.0.1")
	config = strings.NewReplacer("7400", port(addr), "7420", port(node.Addr()), "7422", port(node.HTTPAddr()), "http {", localFiles).Replace(config)
	check(t, os.WriteFile(filepath.Join(dir, b.file), []byte(config), 0o600))

	args := b.command(t, dir)
	ctx, stop := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	t.Cleanup(func() { stop(); _ = cmd.Wait() })
	check(t, cmd.Start())
	harness.WaitFor(t, hangLimit, "the load balancer to listen", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return addr
}
