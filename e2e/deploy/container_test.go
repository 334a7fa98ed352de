package deploy

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// loopbackIPs returns addresses on which admit's default ports are free.
func loopbackIPs(t *testing.T, n int) (ips []string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs all of 127.0.0.0/8 on loopback")
	}
	subnet := fmt.Sprintf("127.%d.%d.", 100+rand.N(100), rand.N(256))
	for i := range n {
		ip := fmt.Sprint(subnet, i+1)
		for _, port := range []string{"7420", "7421", "7422", "7425", "7426"} {
			l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
		}
		ips = append(ips, ip)
	}
	return ips
}

// container has a directory for its file system and a loopback address for its network.
type container struct {
	root, ip string
	hosts    map[string]string // DNS names to addresses
}

var (
	absolutePath = regexp.MustCompile(`/(etc|var|run)/`)
	hostPort     = regexp.MustCompile(`[\w.-]+:\d{4}\b`)
)

// localize rewrites the paths and addresses in a setting.
func (c container) localize(t *testing.T, text string) string {
	t.Helper()
	if ip := c.hosts[text]; ip != "" {
		return ip
	}
	text = absolutePath.ReplaceAllString(text, c.root+"$0")
	return hostPort.ReplaceAllStringFunc(text, func(addr string) string {
		host, port, _ := net.SplitHostPort(addr)
		if host == "0.0.0.0" {
			return net.JoinHostPort(c.ip, port)
		}
		if c.hosts[host] == "" {
			t.Fatalf("%s would not resolve; the names are %v", host, c.hosts)
		}
		return net.JoinHostPort(c.hosts[host], port)
	})
}

func (c container) command(t *testing.T, argv []string, env map[string]string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(harness.Binary(t, argv[0]))
	for _, arg := range argv[1:] {
		cmd.Args = append(cmd.Args, c.localize(t, arg))
	}
	cmd.Env = []string{}
	for name, value := range env {
		cmd.Env = append(cmd.Env, name+"="+c.localize(t, value))
	}
	return cmd
}

var voterUp = regexp.MustCompile(`(leader|voter) +up `)

// awaitVoters waits until the cluster has a leader and exactly three members, all voters and up.
func awaitVoters(t *testing.T, status func() *exec.Cmd) {
	t.Helper()
	var table string
	if !harness.Eventually(patience, func() bool {
		out, err := status().Output()
		table = string(out)
		return err == nil && len(voterUp.FindAllString(table, -1)) == 3 && strings.Count(table, ":7421") == 3
	}) {
		t.Fatalf("want three voters that are up, got:\n%s", table)
	}
}

// awaitBackup waits for a scheduled backup in a directory.
func awaitBackup(t *testing.T, dir ...string) {
	t.Helper()
	harness.WaitFor(t, patience, "a scheduled backup", func() bool {
		files, _ := filepath.Glob(filepath.Join(append(dir, "admit-*.backup")...))
		return len(files) > 0
	})
}
