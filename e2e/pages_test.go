package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/admitd/admit/e2e/harness"
)

// TestDocsSingleNode runs each guide's commands against its own node and compares
// the output with what the page shows.
func TestDocsSingleNode(t *testing.T) {
	t.Parallel()
	for _, page := range []string{
		"start/first-policy.md", "guides/events.md", "guides/fairness.md", "guides/quotas.md",
		"guides/adaptive.md", "guides/concurrency.md", "guides/recipes.md", "guides/sidecar.md", "guides/usage.md", "operate/monitoring.md",
	} {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			o := newNodeOperator(t, page)
			followPage(t, "docs/"+page, func(t *testing.T, b block) {
				// Started here so that only this block is skipped if a server is not installed.
				if strings.Contains(b.lines[0], "sh backlog.sh") {
					o.shell.export(t, startQueues(t)...)
				}
				o.follow(t, b)
			})
		})
	}
}

// newNodeOperator returns an operator whose node is already running.
func newNodeOperator(t *testing.T, page string) *operator {
	t.Helper()
	dir := harness.Folder(t)
	o := &operator{page: page, dir: filepath.Join(dir, "here"), ports: freePorts(t)}
	if err := os.Mkdir(o.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	node := harness.StartNode(t, filepath.Join(dir, "node"))
	o.grpc, o.http = node.Addr(), node.HTTPAddr()
	if page == "http.md" { // its node runs in the reader's directory
		if err := os.CopyFS(o.dir, fstest.MapFS{"data/admin.token": {Data: []byte(node.AdminToken())}}); err != nil {
			t.Fatal(err)
		}
	}
	path := []string{filepath.Dir(harness.Binary(t, "admitctl")), filepath.Dir(harness.Binary(t, "admitd")), os.Getenv("PATH")}
	o.shell = openTerminal(t, o.dir, "ADMIT_ADDR="+node.Addr(), "PATH="+strings.Join(path, ":"))
	return o
}

// pgBossJobs has the pg-boss columns that the recipe reads. Only the first two jobs
// are gamma's backlog.
const pgBossJobs = `
CREATE SCHEMA pgboss;
CREATE TYPE pgboss.job_state AS ENUM ('created', 'retry', 'active', 'completed', 'cancelled', 'failed');
CREATE TABLE pgboss.job (state pgboss.job_state, start_after timestamptz, data jsonb);
INSERT INTO pgboss.job VALUES
	('created', now(), '{"tenant": "gamma"}'),
	('retry', now(), '{"tenant": "gamma"}'),
	('active', now(), '{"tenant": "gamma"}'),
	('completed', now(), '{"tenant": "gamma"}'),
	('created', now() + interval '1 day', '{"tenant": "gamma"}'),
	('created', now(), '{"tenant": "other"}')`

// startQueues starts Redis and PostgreSQL with the jobs that the recipe counts, and
// returns the environment variables that locate them.
func startQueues(t *testing.T) []string {
	t.Helper()
	redis, postgres := harness.StartRedis(t), harness.StartPostgres(t)
	push := func(list string, jobs int) *exec.Cmd {
		return exec.Command("redis-cli", append([]string{"-u", redis, "lpush", list}, slices.Repeat([]string{"{}"}, jobs)...)...)
	}
	for _, cmd := range []*exec.Cmd{push("queue:acme", 400), push("beta", 30), exec.Command("psql", postgres, "-Xc", pgBossJobs)} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("add jobs with %s: %v\n%s", cmd.Path, err, out)
		}
	}
	return []string{"REDIS_URL=" + redis, "DATABASE_URL=" + postgres}
}
