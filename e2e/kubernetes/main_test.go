//go:build linux

// Package kubernetes installs the Helm chart on a real API server with real controllers. It
// stands in for the kubelet, the scheduler, DNS and kube-proxy, in namespaces of its own.
package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/admitd/admit/internal/dev/mark"
)

const (
	// releaseEnv names the source of a release, with its programs in bin/. `.ci/nightly k8s` sets it.
	releaseEnv = "ADMIT_K8S_RELEASE"
	// autoscalersEnv names the output of build-autoscalers.sh. `.ci/nightly autoscale` sets it.
	autoscalersEnv = "ADMIT_K8S_AUTOSCALERS"
	insideEnv      = "ADMIT_K8S_INSIDE"

	// patience only catches hangs.
	patience = 4 * time.Minute
)

// TestMain runs the tests again in new user, network, mount and PID namespaces, so that they
// reach nothing else and leave no process behind.
func TestMain(m *testing.M) {
	if os.Getenv(releaseEnv)+os.Getenv(autoscalersEnv) == "" || os.Getenv(insideEnv) != "" {
		os.Exit(m.Run())
	}
	cmd := exec.Command("unshare", append([]string{"-Urnmpf", "--kill-child", "--mount-proc"}, os.Args...)...)
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "the tests in their namespaces:", err)
		os.Exit(1)
	}
}

// requireNamespaces skips the test outside the nightly part that sets env. The namespaces have room for one cluster.
func requireNamespaces(t *testing.T, env, part string) {
	t.Helper()
	mark.Prepared(t, env, part, "needs Kubernetes")
	for _, program := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm", "ip", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			mark.Missing(t, "%s", program)
		}
	}
}

func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// system runs a shell script that sets up the network or the mounts.
func system(script string, args ...any) error {
	script = fmt.Sprintf(script, args...)
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}
