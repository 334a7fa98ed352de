package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The page in a real Chromium, served by a node that does not lead: it shows what the
// API says, goes on by itself, can be used with the keyboard and on a phone, and bears
// the leader's death.
func TestPage(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	cluster := harness.StartCluster(t, dir, 3)
	leader := cluster.Leader()
	node := cluster.Nodes[(leader+1)%len(cluster.Nodes)]
	holdSomeBack(t, cluster.Dial())

	runBrowser(t, python, "page.py", []string{chromium, harness.Binary(t, "admitctl"), node.Addr(), "http://" + node.HTTPAddr() + "/", dir},
		map[string]func(){
			"kill":            cluster.Nodes[leader].Kill,
			"kill the quorum": cluster.Nodes[(leader+2)%len(cluster.Nodes)].Kill,
		})
}

// browsers limits the tests that run Chromium at once. With more, it gets too little CPU to load a page.
var browsers = make(chan struct{}, 2)

// reserveBrowser waits for the test's turn, and returns the paths of Chromium and of a Python that drives it.
func reserveBrowser(t *testing.T) (chromium, python string) {
	t.Helper()
	browsers <- struct{}{}
	t.Cleanup(func() { <-browsers })
	return harness.FindChromium(t), harness.FindPlaywright(t)
}

// runBrowser runs a script of e2e/python. When the script prints the name of a step, it
// runs the step and answers with an empty line.
func runBrowser(t *testing.T, python, script string, args []string, steps map[string]func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	look := exec.CommandContext(ctx, python, append([]string{"-B", filepath.Join(harness.Root(t), "e2e", "python", script)}, args...)...)
	look.Stderr = t.Output()
	in, err := look.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := look.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := look.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if step := steps[lines.Text()]; step != nil {
			step()
			if _, err := in.Write([]byte("\n")); err != nil {
				t.Error(err)
			}
		}
	}
	if err := look.Wait(); err != nil {
		t.Errorf("looking at the page: %v", err)
	}
}

type securedNode struct {
	*harness.Node
	withTLS client.Option
	tokens  map[string]string
}

// startSecured starts a node with TLS. credentials has each token's flags for `admitctl token new`.
func startSecured(t *testing.T, dir, policy string, credentials map[string][]string, flags ...string) securedNode {
	t.Helper()
	admitctl := func(args ...string) string {
		out, err := exec.Command(harness.Binary(t, "admitctl"), args...).Output()
		if err != nil {
			t.Fatalf("admitctl %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	tokens, certs := filepath.Join(dir, "tokens"), filepath.Join(dir, "certs")
	node := securedNode{Node: harness.NewNode(t, dir), tokens: map[string]string{}}
	for name, role := range credentials {
		node.tokens[name] = admitctl(append([]string{"token", "new", name, "--file", tokens}, role...)...)
	}
	admitctl("certs", "init", "--dir", certs, "node")
	ca, err := os.ReadFile(filepath.Join(certs, "ca.crt"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("read the CA: %v", err)
	}
	node.withTLS = client.WithTLS(&tls.Config{RootCAs: roots, ServerName: "localhost"})
	harness.With(append(flags, "--test-mode", "--policy-file", savePagePolicy(t, dir, policy), "--tokens-file", tokens,
		"--tls-cert", filepath.Join(certs, "node.crt"), "--tls-key", filepath.Join(certs, "node.key"))...)(node.Node)
	node.Launch()
	node.AwaitReadyWith(time.Minute, node.withTLS)
	return node
}

func savePagePolicy(t testing.TB, dir, policy string) string {
	t.Helper()
	file := filepath.Join(dir, "policy.yaml")
	if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// holdSomeBack makes a pool of which there is something to see.
func holdSomeBack(t *testing.T, c *client.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ask := func(tenant, category string) {
		req := &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Category: category, WorkerId: "worker of " + tenant}
		if resp, err := c.Admission().Acquire(ctx, req); err != nil || resp.GetDecision().GetPermit() == nil {
			t.Fatalf("%s: got %v, %v", tenant, resp, err)
		}
	}
	policy, err := c.Policy().GetPolicy(ctx, &admitv1.GetPolicyRequest{})
	if err != nil {
		t.Fatal(err)
	}
	policy.Policy.Pools[0].PermitTtl = durationpb.New(time.Hour)
	if _, err := c.Policy().ApplyPolicy(ctx, &admitv1.ApplyPolicyRequest{Policy: policy.GetPolicy()}); err != nil {
		t.Fatal(err)
	}
	ask("acme", "otp")
	ask("acme", "")
	ask("trial", "")
	req := &admitv1.ScheduleRequest{Pool: "email"}
	for _, key := range []string{"a", "b", "c"} {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "trial", Key: key})
	}
	if _, err := c.DueWork().Schedule(ctx, req); err != nil {
		t.Fatal(err)
	}
}
