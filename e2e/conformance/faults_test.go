package conformance

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
)

// loadBalancer deploys three nodes behind one address that leads to a follower. The fault cuts that follower off
// from its peers, and sends new connections to another.
func loadBalancer(t *testing.T) deployment {
	c := harness.StartCluster(t, harness.Folder(t), 3)
	leader := c.Leader()
	first, second := (leader+1)%3, (leader+2)%3
	var backend atomic.Pointer[string]
	backend.Store(new(c.Nodes[first].Addr()))
	return deployment{node: c.Nodes[leader].Addr(), addr: forwardTCP(t, &backend), admin: c.Nodes[leader].Dial(), fault: func() {
		c.Net.Isolate(first)
		backend.Store(new(c.Nodes[second].Addr()))
	}}
}

// forwardTCP returns an address whose new connections go to the current backend.
func forwardTCP(t *testing.T, backend *atomic.Pointer[string]) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for {
			caller, err := l.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp", *backend.Load())
			if err != nil {
				_ = caller.Close()
				continue
			}
			for _, way := range [][2]net.Conn{{caller, node}, {node, caller}} {
				running.Go(func() {
					_, _ = io.Copy(way[0], way[1])
					_, _ = caller.Close(), node.Close()
				})
			}
		}
	})
	return l.Addr().String()
}

// rotatingNode deploys a node that checks a token and a client certificate. The fault replaces the CA, both
// certificates and the token, and restarts the node with only the new ones.
func rotatingNode(t *testing.T) deployment {
	dir := harness.Folder(t)
	file := func(name string) string { return filepath.Join(dir, name) }
	issue := func(generation string) {
		made := func(name string) string { return filepath.Join(dir, generation, name) }
		admitctl(t, nil, "certs", "init", "--dir", made(""), "node=127.0.0.1")
		admitctl(t, nil, "certs", "issue", "--dir", made(""), "--client", "sdk")
		token := admitctl(t, nil, "token", "new", "sdk", "--file", made("tokens"), "--role", "admin")
		check(t, os.WriteFile(made("token"), []byte(token+"\n"), 0o600))
		for _, name := range []string{"ca.crt", "node.crt", "node.key", "sdk.crt", "sdk.key", "tokens", "token"} {
			check(t, os.Rename(made(name), file(name)))
		}
	}
	issue("old")
	node := harness.NewNode(t, dir)
	harness.With("--tls-cert", file("node.crt"), "--tls-key", file("node.key"), "--tls-client-ca", file("ca.crt"), "--tokens-file", file("tokens"))(node)
	launch := func() {
		node.Launch()
		node.AwaitReadyWith(hangLimit, client.WithTLSFiles(file("ca.crt"), "", ""))
	}
	launch()
	admin, err := client.Dial(node.Addr(), client.WithTLSFiles(file("ca.crt"), "", ""), client.WithTokenFile(file("token")))
	check(t, err)
	t.Cleanup(func() { _ = admin.Close() })
	return deployment{
		node: node.Addr(), addr: node.Addr(),
		env:   []string{"ADMIT_CA_CERT=" + file("ca.crt"), "ADMIT_CERT=" + file("sdk.crt"), "ADMIT_CERT_KEY=" + file("sdk.key"), "ADMIT_TOKEN_FILE=" + file("token")},
		admin: admin,
		fault: func() {
			node.Kill()
			harness.With("--grpc-addr", node.Addr())(node)
			issue("new")
			launch()
		},
	}
}

// tokenLateBy is how long after its callers a lateTokenNode gets their new token.
const tokenLateBy = 6 * time.Second

// lateTokenNode deploys a node that checks a token. The fault gives the SDKs a new one, and the node only later.
func lateTokenNode(t *testing.T) deployment {
	dir := harness.Folder(t)
	file := func(name string) string { return filepath.Join(dir, name) }
	issue := func(tokens string) string {
		token := admitctl(t, nil, "token", "new", "sdk", "--file", file(tokens), "--role", "admin")
		check(t, os.WriteFile(file("token.new"), []byte(token), 0o600))
		check(t, os.Rename(file("token.new"), file("token")))
		return token
	}
	admitctl(t, nil, "certs", "init", "--dir", dir, "node=127.0.0.1")
	first := issue("tokens")
	node := harness.NewNode(t, dir)
	harness.With("--tls-cert", file("node.crt"), "--tls-key", file("node.key"), "--tokens-file", file("tokens"))(node)
	node.Launch()
	tls := client.WithTLSFiles(file("ca.crt"), "", "")
	node.AwaitReadyWith(hangLimit, tls)
	admin, err := client.Dial(node.Addr(), tls, client.WithToken(first))
	check(t, err)
	t.Cleanup(func() { _ = admin.Close() })
	return deployment{
		node: node.Addr(), addr: node.Addr(), admin: admin,
		env: []string{"ADMIT_CA_CERT=" + file("ca.crt"), "ADMIT_TOKEN_FILE=" + file("token")},
		fault: func() {
			known, err := os.ReadFile(file("tokens"))
			check(t, err)
			check(t, os.WriteFile(file("tokens.new"), known, 0o600))
			issue("tokens.new")
			delivery := time.AfterFunc(tokenLateBy, func() {
				if err := os.Rename(file("tokens.new"), file("tokens")); err != nil {
					t.Error(err)
				}
			})
			t.Cleanup(func() { delivery.Stop() })
		},
	}
}

// behindProxy sets the proxy variables to a port that never responds.
func behindProxy(t *testing.T) deployment {
	d := singleNode(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	for _, name := range []string{"grpc_proxy", "https_proxy", "HTTPS_PROXY", "http_proxy"} {
		d.env = append(d.env, name+"=http://"+l.Addr().String())
	}
	d.env = append(d.env, "no_proxy=", "NO_PROXY=", "no_grpc_proxy=")
	return d
}
