package harness

import (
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

// StartProxy starts admitd proxy with a log file of its own.
func StartProxy(t testing.TB, log string, settings ...string) (proxy *Process, url string) {
	t.Helper()
	args := append([]string{"proxy", "--listen", "127.0.0.1:0", "--log-format", "json"}, settings...)
	proxy = start(t, log, exec.Command(Binary(t, "admitd"), args...))
	t.Cleanup(proxy.Kill)
	if err := proxy.waitReady(hangLimit, func() bool { return loggedAddr(proxy.log, 0, "listen") != "" }); err != nil {
		t.Fatal(err)
	}
	return proxy, "http://" + loggedAddr(proxy.log, 0, "listen")
}

// Reload sends SIGHUP.
func (p *Process) Reload() { p.signal(syscall.SIGHUP) }
