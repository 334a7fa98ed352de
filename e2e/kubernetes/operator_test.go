//go:build linux

package kubernetes

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// operator types commands in a directory that has the chart, as the guide does.
type operator struct {
	t   *testing.T
	dir string
	env []string
}

func newOperator(t *testing.T, dir, kubeconfig, bin string) operator {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o700))
	must(t, os.Symlink(filepath.Join(harness.Root(t), "deploy"), filepath.Join(dir, "deploy")))
	return operator{t: t, dir: dir, env: []string{
		"HOME=" + dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "KUBECONFIG=" + kubeconfig,
		"ADMIT_ADDR=admit.prod.svc:7420", "ADMIT_CA_CERT=certs/ca.crt", "ADMIT_TOKEN_FILE=ops.token",
	}}
}

// step runs a subtest, and ends the test if it fails: each builds on the last.
func (o operator) step(name string, f func(o operator)) {
	if !o.t.Run(name, func(t *testing.T) { f(operator{t, o.dir, o.env}) }) {
		o.t.FailNow()
	}
}

func (o operator) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = o.dir, o.env, time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (o operator) run(script string) string {
	o.t.Helper()
	o.t.Logf("%s $ %s", time.Now().Format(time.TimeOnly), script)
	out, err := o.try(script)
	if err != nil {
		pods, _ := o.try("kubectl -n prod get pods")
		o.t.Fatalf("%v:\n%s\n%s", err, out, pods)
	}
	return out
}

// fails runs a command that must fail and print the reason.
func (o operator) fails(script, reason string) string {
	o.t.Helper()
	out, err := o.try(script)
	o.t.Logf("%s $ %s\n%s", time.Now().Format(time.TimeOnly), script, out)
	if err == nil || !strings.Contains(out, reason) {
		o.t.Fatalf("want a failure with %q, got %v", reason, err)
	}
	return out
}

// refused is fails for a change that must touch no pod.
func (o operator) refused(script, reason string) string {
	o.t.Helper()
	before := o.nodePods()
	out := o.fails(script, reason)
	if after := o.nodePods(); after != before {
		o.t.Fatalf("a refused change touched the pods:\n%s\nbecame:\n%s", before, after)
	}
	return out
}

// nodePods identifies the pods of the nodes, and shows which are terminating.
func (o operator) nodePods() string {
	o.t.Helper()
	out, err := o.try("kubectl -n prod get pods -l app.kubernetes.io/component=node -o custom-columns=:.metadata.name,:.metadata.uid,:.metadata.deletionTimestamp")
	must(o.t, err)
	return out
}

// revision returns the number of the release's newest revision.
func (o operator) revision() string {
	o.t.Helper()
	return regexp.MustCompile(`REVISION: (\d+)`).FindStringSubmatch(o.run("helm status admit -n prod"))[1]
}

var voterUp = regexp.MustCompile(`(leader|voter) +up `)

// awaitVoters waits until the rollout is over and the cluster has exactly n members, all voters and up.
func (o operator) awaitVoters(n int) {
	o.t.Helper()
	o.run("kubectl -n prod rollout status statefulset/admit --timeout=4m")
	var table string
	if !harness.Eventually(patience, func() bool {
		var err error
		table, err = o.try("admitctl cluster status")
		return err == nil && len(voterUp.FindAllString(table, -1)) == n && strings.Count(table, ":7421") == n
	}) {
		o.t.Fatalf("want %d voters that are up, got:\n%s", n, table)
	}
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?) *```")

// guide returns the one shell block of the Kubernetes guide that contains a text.
func (o operator) guide(text string) string {
	o.t.Helper()
	return o.block("docs/operate/kubernetes.md", text)
}

// block returns the one shell block of a page that contains a text.
func (o operator) block(path, text string) string {
	o.t.Helper()
	page, err := os.ReadFile(filepath.Join(harness.Root(o.t), path))
	must(o.t, err)
	var found []string
	for _, block := range shellBlock.FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			found = append(found, block[1])
		}
	}
	if len(found) != 1 {
		o.t.Fatalf("%d blocks of %s contain %q", len(found), path, text)
	}
	return found[0]
}
