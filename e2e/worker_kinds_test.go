package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Each worker appends its job's category to a file, and holds the job for 600 ms, which is long beside its own delays on a
// busy machine: while a worker is between polls, the other one gets its slots. It has room for every slot.
const (
	pythonExporter = `
import sys, time, admit
def export(claim):
    with open(sys.argv[2], "a") as books:
        books.write(f"python:{claim.category}\n")
    time.sleep(0.6)
admit.Client().work(sys.argv[1], export, 20, categories=["export"])`
	nodeMailer = `
const { Client } = require('./client/typescript');
new Client().work(process.argv[1], async (claim) => {
  require('node:fs').appendFileSync(process.argv[2], 'node:' + claim.category + '\n');
  await require('node:timers/promises').setTimeout(600);
}, { concurrency: 20, categories: ['email'] });`
)

// TestWorkerKinds has a Python worker run exports and a Node.js worker send emails, both with a backlog.
func TestWorkerKinds(t *testing.T) {
	mark.Slow(t, "runs workers for seconds")
	t.Parallel()
	python := harness.PythonSDK(t)
	harness.BuildTypeScriptSDK(t)
	for _, c := range []struct {
		name, limits string
		mailer       string // the tenant of the emails; that of the exports is a
		down         bool   // no worker sends emails
		least, most  int    // the percentage of the grants that are exports
	}{
		{name: "one ceiling", limits: "tenants: {defaults: {max_active: 10}}", mailer: "a", least: 35, most: 65},
		{name: "weights", limits: "max_active: 20, tenants: {overrides: [{id: a, weight: 3}]}", mailer: "b", least: 62, most: 88},
		{name: "entitled", limits: "max_active: 20, tenants: {defaults: {preferred_active: 0}, overrides: [{id: b, preferred_active: 15}]}", mailer: "b", least: 10, most: 38},
		{name: "down", limits: "max_active: 20", mailer: "b", down: true, least: 100, most: 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := harness.Folder(t)
			node, policy, books := harness.StartNode(t, dir), filepath.Join(dir, "kinds.yaml"), filepath.Join(dir, "books")
			text := "pools: [{name: p, categories: {export: default, email: default}, worker_categories: [export, email], " + c.limits + "}]"
			if err := os.WriteFile(policy, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			node.Admitctl("policy", "apply", policy)
			api := node.Dial()
			schedule := func(tenant, category string) {
				jobs := make([]*admitv1.EntrySpec, 1000)
				for i := range jobs {
					jobs[i] = &admitv1.EntrySpec{Tenant: tenant, Key: fmt.Sprint(category, i), Category: category}
				}
				if _, err := api.DueWork().Schedule(background, &admitv1.ScheduleRequest{Pool: "p", Entries: jobs}); err != nil {
					t.Fatal(err)
				}
			}
			workers := map[string]*exec.Cmd{"python": exec.Command(python, "-c", pythonExporter, "p", books)}
			if !c.down {
				workers["node"] = exec.Command("node", "-e", nodeMailer, "p", books)
			}
			for name, cmd := range workers {
				cmd.Dir, cmd.Env = harness.Root(t), append(os.Environ(), "ADMIT_ADDR="+node.Addr())
				harness.StartProcess(t, filepath.Join(dir, name+".log"), cmd)
			}
			listed := func() []*admitv1.Worker {
				resp, err := api.DueWork().ListWorkers(background, &admitv1.ListWorkersRequest{Pool: "p"})
				if err != nil {
					t.Fatal(err)
				}
				return resp.GetWorkers()
			}
			harness.WaitFor(t, time.Minute, "the workers", func() bool { return len(listed()) == len(workers) })
			schedule(c.mailer, "email")
			schedule("a", "export")
			if c.down {
				harness.WaitFor(t, time.Minute, "exports in every slot", func() bool { return listed()[0].GetRunning() == 20 })
			}

			const warmUp, counted = 40, 200
			var grants []string
			harness.WaitFor(t, time.Minute, "the jobs", func() bool {
				written, _ := os.ReadFile(books) // missing until the first job
				_, sinceBoth, _ := strings.Cut(string(written), "python:export\n")
				grants = strings.Fields(sinceBoth)
				return len(grants) > warmUp+counted
			})
			count := map[string]int{}
			for _, grant := range grants[warmUp : warmUp+counted] {
				count[grant]++
			}
			exports, emails := count["python:export"], count["node:email"]
			harness.Figure(t, "%d exports and %d emails", exports, emails)
			if share := 100 * exports / counted; exports+emails != counted || share < c.least || share > c.most {
				t.Errorf("got %v, want each worker to run its own kind, and %d%% to %d%% exports", count, c.least, c.most)
			}
		})
	}
}
