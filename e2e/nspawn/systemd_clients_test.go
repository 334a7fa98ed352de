//go:build linux

package nspawn

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
)

const (
	clusterAccess = "[" + nodeAddrs + "]\nca_cert: ca.crt\ntoken_file: deploy.token\n"
	proxySettings = "target: http://" + testIP + ":8000\npool: email\ntenant: acme\nlisten: 0.0.0.0:7425\ntrust_tenant_header: true\n"
)

func sidecarAndWorker(_ shell, nodes []shell) {
	root := nodes[1]
	root.write("/etc/admit/sidecar.yaml", "upstream: "+clusterAccess)
	root.write("/usr/local/bin/email-job", "#!/bin/sh\nenv > /tmp/job\nuntil [ -e /tmp/finish ]; do sleep 0.1; done\ntouch /tmp/finished")
	root.run("chmod +x /usr/local/bin/email-job")
	root.follow("admit-work@email")
	root.await("grep ADMIT_KEY=invoice-1 /tmp/job")
	root.run("! grep NOTIFY_SOCKET /tmp/job")

	root.run("systemctl stop --no-block admit-work@email")
	root.await("systemctl show -P SubState admit-work@email | grep -v running")
	root.run("touch /tmp/finish; systemctl stop admit-work@email; ls /tmp/finished")
	root.await("admitctl due list email > jobs; ! grep invoice-1 jobs")

	typoFailsRestart(root, "admit-sidecar", "sidecar.yaml")
	root.run("systemctl reload admit-sidecar")
	root.await("journalctl -u admit-sidecar | grep 'reloaded certificates'")
}

func restartProxy(host shell, nodes []shell) {
	root, target := nodes[2], startTarget(host.t)
	root.write("/etc/admit/proxy.yaml", proxySettings+"pid_file: /run/admit-proxy/pid\nshutdown_timeout: 5m\ndecision_timeout: 1m\ncluster: "+clusterAccess)
	root.run("systemctl enable --now admit-proxy")
	typoFailsRestart(root, "admit-proxy", "proxy.yaml")

	root.run("echo 'log_levle: warn' >> /etc/admit/proxy.yaml")
	root.follow("USR2")
	root.await("journalctl -u admit-proxy | grep 'restarting failed'")
	root.run("sed -i /log_levle/d /etc/admit/proxy.yaml")

	restartDuringStream := func() {
		old := root.run("cat /run/admit-proxy/pid")
		target.duringStream("10.0.0.3", func() {
			root.follow("USR2")
			root.await("[ $(systemctl show -P MainPID admit-proxy) != %s ]", old)
		})
		root.await("[ ! -e /proc/%s ]", old)
	}
	invocation := root.run("systemctl show -P InvocationID admit-proxy")
	restartDuringStream()
	restartDuringStream() // of a process that systemd did not start
	root.run("systemctl reload admit-proxy; systemctl show -P InvocationID admit-proxy | grep %s", invocation)
	root.await("journalctl -u admit-proxy | grep 'reloaded the routes'")
	survivesCrash(root, "admit-proxy")

	restartDuringStream()
	pid := root.run("cat /run/admit-proxy/pid")
	target.duringStream("10.0.0.3", func() {
		root.run("systemctl stop --no-block admit-proxy")
		root.await("journalctl _PID=%s | grep msg=stopping", pid)
	})
}

func proxyWithNode(_ shell, nodes []shell) {
	nodes[0].write("/etc/admit/proxy.yaml", proxySettings)
	nodes[0].run("systemctl start admit-proxy; ls /var/lib/admit-proxy/node.json")
}

// target is a server whose responses stay open until the test ends them.
type target struct {
	t    *testing.T
	held sync.Mutex
}

func startTarget(t *testing.T) *target {
	listener, err := net.Listen("tcp", testIP+":8000")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	s := &target{t: t}
	go http.Serve(listener, s)
	return s
}

func (s *target) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, "first ")
	w.(http.Flusher).Flush()
	s.held.Lock()
	defer s.held.Unlock()
	fmt.Fprint(w, "last")
}

// duringStream calls f in the middle of a response through a proxy, which must then arrive whole.
func (s *target) duringStream(proxyIP string, f func()) {
	s.t.Helper()
	s.held.Lock()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 2 * patience}
	resp, err := client.Get("http://" + proxyIP + ":7425/")
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	f()
	s.held.Unlock()
	body, err := io.ReadAll(resp.Body)
	if err != nil || string(body) != "first last" {
		s.t.Fatalf("the stream has %q, %v", body, err)
	}
}
