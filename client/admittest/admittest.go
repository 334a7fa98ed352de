// Package admittest runs a real, throwaway admit node for a test. It needs admitd on PATH, or its path in the
// variable ADMITD.
//
//	node := admittest.Start(t, `pools: [{name: email, max_active: 1}]`)
//	err := sendMail(ctx, node.Client)
package admittest

import (
	"cmp"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const startTimeout = time.Minute

var listening = regexp.MustCompile(`gRPC on (127\.0\.0\.1:\d+), metrics on http://(127\.0\.0\.1:\d+)/`)

// Node is a single node on a free loopback port, without TLS. It stops when the test ends.
type Node struct {
	// Addr is the gRPC address, as ADMIT_ADDR takes it.
	Addr string
	// Client is connected to the node.
	Client *client.Client

	t        testing.TB
	dir      string
	process  *os.Process
	exited   chan struct{}
	httpAddr string
}

// Start returns a node that is ready. policy is the text of a policy file; an invalid one fails the test.
// opts configure Node.Client.
func Start(t testing.TB, policy string, opts ...client.Option) *Node {
	t.Helper()
	n := &Node{Addr: "127.0.0.1:0", t: t, dir: t.TempDir()}
	n.check(os.WriteFile(n.file("policy.yaml"), []byte(policy), 0o600))
	t.Cleanup(n.Stop)
	n.Restart()

	var err error
	n.Client, err = client.Dial(n.Addr, opts...)
	n.check(err)
	t.Cleanup(func() { _ = n.Client.Close() }) // the test may have closed it
	return n
}

// Stop kills the node, to test an outage.
func (n *Node) Stop() {
	if n.process != nil {
		_ = n.process.Kill() // it may have exited
		<-n.exited
	}
}

// Restart starts the node again, with its address and its state.
func (n *Node) Restart() {
	n.t.Helper()
	n.Stop()
	log, err := os.Create(n.file("admitd.log"))
	n.check(err)
	defer func() { _ = log.Close() }() // the node has its own descriptor
	cmd := exec.Command(cmp.Or(os.Getenv("ADMITD"), "admitd"), "--test-mode",
		"--data", n.file("data"), "--policy-file", n.file("policy.yaml"), "--grpc-addr", n.Addr, "--http-addr", "127.0.0.1:0")
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ADMIT_") })
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		n.t.Fatalf("admittest: %v; put admitd on PATH, or set ADMITD to its path", err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // its output says why
	}()
	n.process, n.exited = cmd.Process, exited
	n.Addr, n.httpAddr = n.awaitAddrs()
}

// Advance moves the node's time forward by d, and returns once the jobs that became due can be claimed. It ends no
// running permit. The test's own clock does not move.
func (n *Node) Advance(d time.Duration) {
	n.t.Helper()
	// The test may have replaced http.DefaultTransport with a mock.
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: startTimeout}
	resp, err := direct.Post("http://"+n.httpAddr+"/test/advance?duration="+url.QueryEscape(d.String()), "", nil)
	if err != nil {
		n.t.Fatalf("admittest: Advance: %v; if the node is stopped, call Restart first", err)
	}
	defer func() { _ = resp.Body.Close() }() // nothing was written to it
	body, err := io.ReadAll(resp.Body)
	n.check(err)
	if resp.StatusCode != http.StatusOK {
		n.t.Fatalf("admittest: Advance: %s: %s", resp.Status, body)
	}
}

func (n *Node) awaitAddrs() (grpcAddr, httpAddr string) {
	n.t.Helper()
	giveUp := time.After(startTimeout)
	for failed := false; ; {
		select {
		case <-n.exited:
			failed = true
		case <-giveUp:
			failed = true
		case <-time.After(20 * time.Millisecond):
		}
		output, err := os.ReadFile(n.file("admitd.log"))
		n.check(err)
		if failed {
			n.t.Fatalf("admittest: admitd did not start:\n%s", output)
		}
		if found := listening.FindSubmatch(output); found != nil {
			return string(found[1]), string(found[2])
		}
	}
}

func (n *Node) file(name string) string { return filepath.Join(n.dir, name) }

func (n *Node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("admittest: %v", err)
	}
}

// Denial returns the error of a denied request, for tests without a node. With a retryAfter of 0, waiting
// cannot help.
func Denial(reason admitv1.Reason, retryAfter time.Duration) *client.ShedError {
	shed := &admitv1.Shed{Reason: reason}
	if retryAfter > 0 {
		shed.RetryAfter = durationpb.New(retryAfter)
	}
	return &client.ShedError{Shed: shed}
}
