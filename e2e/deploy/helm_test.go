package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// withPolicy returns the helm flag for a policy with one pool.
func withPolicy(t *testing.T, maxActive string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "policy.yaml")
	write(t, file, "# {{ not a template }}\npools:\n- name: sms\n  max_active: "+maxActive+"\n  lanes: [{name: default}]\n")
	return "--set-file=policy.content=" + file
}

func TestHelmCluster(t *testing.T) {
	mark.Slow(t, "starts a cluster")
	t.Parallel()
	r := install(t, render(t, withPolicy(t, "7")))
	wantPool := func(want string) {
		t.Helper()
		if got := output(t, r.ctl(t, "health")); !strings.Contains(got, want) {
			t.Fatalf("want %q in:\n%s", want, got)
		}
	}
	status := func() *exec.Cmd { return r.ctl(t, "cluster", "status") }
	awaitVoters(t, status)
	wantPool("pool sms: 0 of 7 permits")
	awaitBackup(t, r.dir, "admit-0/var/lib/admit/backups")
	if out, err := r.ctl(t, "health", "--token-file=").CombinedOutput(); err == nil {
		t.Errorf("a caller without a token got:\n%s", out)
	}

	t.Log("a new policy is applied without a restart")
	before := r.pod()
	output(t, r.upgrade(t, render(t, withPolicy(t, "9"))))
	wantPool("pool sms: 0 of 9 permits")
	if !reflect.DeepEqual(before, r.pod()) {
		t.Error("a policy change restarts the pods")
	}

	t.Log("an invalid policy fails the Job and changes nothing")
	job := r.upgrade(t, render(t, withPolicy(t, "many")))
	final := r.manifests["Job/admit-policy"].Spec.Failure.Rules[0].ExitCodes.Values
	if out, _ := job.CombinedOutput(); !slices.Contains(final, job.ProcessState.ExitCode()) || !strings.Contains(string(out), "policy.yaml:4") {
		t.Errorf("want the line and an exit code in %v, got %v: %s", final, job.ProcessState, out)
	}
	wantPool("pool sms: 0 of 9 permits")

	t.Log("a pod that lost its volume replaces its old ID, although all pods share a certificate")
	r.nodes[2].Kill()
	if err := os.RemoveAll(filepath.Join(r.dir, "admit-2")); err != nil {
		t.Fatal(err)
	}
	r.start(t, 2)
	container := r.pod().Spec.Containers[0]
	harness.WaitFor(t, patience, "the new pod", func() bool { return r.probe(2, container.Readiness) == http.StatusOK })
	if got := output(t, r.ctl(t, "cluster", "status", "--addr="+r.ips[2]+":7420")); strings.Contains(got, "learner") {
		t.Errorf("a pod is ready before it votes:\n%s", got)
	}
	awaitVoters(t, status)

	t.Log("a rollout is refused while a pod that would restart later is down")
	check := func() *exec.Cmd { return r.command(t, "check", "", r.manifests["Job/admit-quorum"].Spec.Template) }
	harness.WaitFor(t, patience, "the quorum check to pass", func() bool { return check().Run() == nil })
	r.nodes[1].Kill()
	harness.WaitFor(t, patience, "the quorum check to refuse", func() bool {
		out, err := check().CombinedOutput()
		return err != nil && strings.Contains(string(out), "would lose the quorum")
	})

	t.Log("without a quorum a pod is live but not ready, and the Job retries")
	r.nodes[2].Kill()
	harness.WaitFor(t, patience, "readiness to fail", func() bool { return r.probe(0, container.Readiness) == http.StatusServiceUnavailable })
	if got := r.probe(0, container.Liveness); got != http.StatusOK {
		t.Errorf("the liveness probe got %d", got)
	}
	job = r.upgrade(t, render(t, withPolicy(t, "9")))
	if out, err := job.CombinedOutput(); err == nil || slices.Contains(final, job.ProcessState.ExitCode()) {
		t.Errorf("want an exit code that is retried, got %v: %s", job.ProcessState, out)
	}
}

func TestHelmPlaintext(t *testing.T) {
	mark.Slow(t, "starts a cluster")
	t.Parallel()
	const mesh = "--set=insecurePlaintext=true,tokensSecret=absent,policy.tokenSecret=absent"
	r := install(t, render(t, mesh, withPolicy(t, "7")))
	if got := output(t, r.upgrade(t, render(t, mesh, withPolicy(t, "9")))); got != "revision 2\n" {
		t.Errorf("the Job printed %q", got)
	}
}

func TestHelmManifests(t *testing.T) {
	t.Parallel()
	output(t, tool(t, "helm", "lint", "--strict", "deploy/helm/admit", "--set=image.repository=admit,image.tag=test"))
	m := render(t, withPolicy(t, "7"))
	nodes, job := m["StatefulSet/admit"].Spec.Template, m["Job/admit-policy"].Spec.Template
	for _, name := range []string{"StatefulSet/admit", "PodDisruptionBudget/admit", "Service/admit", "Service/admit-peers"} {
		if !m[name].selects(nodes.Metadata.Labels) || m[name].selects(job.Metadata.Labels) {
			t.Errorf("%s must select the nodes and not the Job's pods", name)
		}
	}
	if reflect.DeepEqual(nodes, render(t, withPolicy(t, "7"), "--set=config.log_level=debug")["StatefulSet/admit"].Spec.Template) {
		t.Error("a change of settings does not restart the pods")
	}
	if _, ok := render(t)["Job/admit-policy"]; ok {
		t.Error("there is a policy Job without a policy")
	}
}

func TestHelmKeepsBackupsForAnEmptyValue(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{"null": true, "false": false} {
		if got := strings.Contains(output(t, helmTemplate(t, "--set=backup.enabled="+value)), "ADMIT_BACKUP_DIR"); got != want {
			t.Errorf("backup.enabled=%s: backups are on: %t", value, got)
		}
	}
}

func TestHelmHoldsTheFeatureLevelWithAVariable(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{"true": true, "false": false} {
		manifests := output(t, helmTemplate(t, "--set=holdFeatureLevel="+value))
		if got := strings.Contains(manifests, "ADMIT_HOLD_FEATURE_LEVEL"); got != want || strings.Contains(manifests, "hold_feature_level") {
			t.Errorf("holdFeatureLevel=%s renders:\n%s", value, manifests)
		}
	}
}

func TestHelmRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"replicas=2":        "replicas",
		"replica=5":         "replica",
		"image.repository=": "image.repository is required",
		"config.data=/tmp":  "config.data is set by the chart",

		"config.log_levl=debug":            "log_levl",
		"config.backup_interval=hourly":    "backup_interval",
		"config.drain_delay=5":             "drain_delay",
		"config.drain_delay=20.5s":         "longer than terminationGracePeriodSeconds (30)",
		"config.shutdown_timeout=1m":       "config.shutdown_timeout (1m)",
		"terminationGracePeriodSeconds=14": "config.drain_delay (5s)",
		"offline.backup=newest":            "needs offline.args={restore}",
		"policy.force=true":                "admitctl policy apply FILE --force",
		"policy.drain=true":                "admitctl policy apply FILE --drain",
	} {
		if out, err := helmTemplate(t, "--set="+value).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want an error with %q, got %v:\n%s", value, want, err, out)
		}
	}
}

// The chart repeats admitd's keys and its default shutdown_timeout.
func TestHelmKnowsTheSettings(t *testing.T) {
	t.Parallel()
	var schema struct {
		Properties struct {
			Config struct{ Properties map[string]any }
		}
	}
	if err := json.Unmarshal([]byte(read(t, harness.Root(t), "deploy/helm/admit/values.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	var want []string
	help := output(t, exec.Command(harness.Binary(t, "admitd"), "--help"))
	for _, m := range regexp.MustCompile(`\[ADMIT_(\w+)\]`).FindAllStringSubmatch(help, -1) {
		want = append(want, strings.ToLower(m[1]))
	}
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(schema.Properties.Config.Properties)); !slices.Equal(got, want) {
		t.Errorf("values.schema.json allows %q under config, but admitd has %q", got, want)
	}
	enough, _ := strconv.Atoi(regexp.MustCompile(`SHUTDOWN_TIMEOUT\] \(default (\d+)s\)`).FindStringSubmatch(help)[1])
	for grace, want := range map[int]bool{enough: true, enough - 1: false} {
		out, err := helmTemplate(t, fmt.Sprint("--set=config.drain_delay=0,terminationGracePeriodSeconds=", grace)).CombinedOutput()
		if (err == nil) != want {
			t.Errorf("a grace period of %ds: got %v:\n%.300s", grace, err, out)
		}
	}
}

func TestHelmUserID(t *testing.T) {
	t.Parallel()
	for value, want := range map[string][]string{
		"userID=1000660000":        slices.Repeat([]string{"1000660000"}, 12), // three fields in each of four pods
		"platformAssignsUser=true": nil,
	} {
		var got []string
		manifests := output(t, helmTemplate(t, withPolicy(t, "7"), "--set="+value))
		for _, m := range regexp.MustCompile(`(?:runAsUser|runAsGroup|fsGroup): (.*)`).FindAllStringSubmatch(manifests, -1) {
			got = append(got, m[1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the IDs %v, want %v", value, got, want)
		}
	}
}
