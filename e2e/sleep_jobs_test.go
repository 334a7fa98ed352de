package e2e

import (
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

// sleepJobs drives the manual's Java and Ruby workers, which sleep for as many seconds as a job's key says.
// Each job has one attempt, so an expired permit shows as a dead letter.
type sleepJobs struct {
	t   *testing.T
	api *client.Client
	log string
}

func newSleepJobs(t *testing.T, api *client.Client, ttl time.Duration) *sleepJobs {
	t.Helper()
	pools := []*admitv1.Pool{{Name: "email", PermitTtl: durationpb.New(ttl)}}
	_, err := api.Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{Pools: pools}})
	if err != nil {
		t.Fatal(err)
	}
	return &sleepJobs{t: t, api: api, log: filepath.Join(harness.Folder(t), "worker.log")}
}

func (j *sleepJobs) startWorker(dir, command, addr string) *harness.Process {
	cmd := exec.Command("sh", "-c", "exec "+command)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), quickJVM, "ADMIT_ADDR="+addr)
	return harness.StartProcess(j.t, j.log, cmd)
}

// start schedules a job, and waits until it runs.
func (j *sleepJobs) start(key string) {
	j.t.Helper()
	entries := []*admitv1.EntrySpec{{Tenant: "acme", Key: key, MaxAttempts: 1}}
	_, err := j.api.DueWork().Schedule(background, &admitv1.ScheduleRequest{Pool: "email", Entries: entries})
	if err != nil {
		j.t.Fatal(err)
	}
	j.awaitOutput("job " + key + ": started")
}

// awaitOutput waits until the worker has printed text exactly once.
func (j *sleepJobs) awaitOutput(text string) {
	j.t.Helper()
	var out []byte
	printed := harness.Eventually(2*time.Minute, func() bool {
		out, _ = os.ReadFile(j.log)
		return strings.Count(string(out), text) == 1
	})
	if !printed {
		j.t.Fatalf("want %q once in the worker's output:\n%s", text, out)
	}
}

// wantOnlyDeadLetter checks that one job has failed with the code, and that all others are gone.
func (j *sleepJobs) wantOnlyDeadLetter(node *harness.Node, code string) {
	j.t.Helper()
	if dead := node.Admitctl("dead", "list", "email"); strings.Count(dead, "acme") != 1 || !strings.Contains(dead, code) {
		j.t.Errorf("want one dead letter, with the code %s:\n%s", code, dead)
	}
	if left := node.Admitctl("due", "list", "email"); strings.Contains(left, "acme") {
		j.t.Errorf("jobs are left:\n%s", left)
	}
}
