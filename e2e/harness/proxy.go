package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// StartProxy starts admitd proxy as a client of the cluster, and returns its URL.
func (c *Cluster) StartProxy(settings ...string) (url string) {
	c.t.Helper()
	_, url = StartProxy(c.t, filepath.Join(c.dir, "proxy.log"), append([]string{"--cluster", strings.Join(c.advertised, ",")}, settings...)...)
	return url
}

// StartProxy starts admitd proxy, which appends to log.
func StartProxy(t testing.TB, log string, settings ...string) (proxy *Process, url string) {
	t.Helper()
	args := append([]string{"proxy", "--listen", "127.0.0.1:0", "--log-format", "json"}, settings...)
	earlier, _ := os.ReadFile(log) // another proxy's address may be in it
	listen := func() string { return loggedAddr(log, int64(len(earlier)), "listen") }
	proxy = start(t, log, exec.Command(Binary(t, "admitd"), args...))
	t.Cleanup(proxy.Kill)
	if err := proxy.waitReady(hangLimit, func() bool { return listen() != "" }); err != nil {
		t.Fatal(err)
	}
	return proxy, "http://" + listen()
}

// Reload sends SIGHUP.
func (p *Process) Reload() { p.signal(syscall.SIGHUP) }
