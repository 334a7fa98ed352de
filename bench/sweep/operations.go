package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/admitd/admit/bench/admitd"
	"github.com/admitd/admit/bench/redis"
	"github.com/admitd/admit/bench/system"
)

// operation is one row of the sweep: a process that calls the node.
type operation struct {
	title   string
	command func(context.Context, *rig) (*exec.Cmd, error)
	// servers returns the processes that count as the node. If it is nil, they are the node and the sidecar.
	servers func(*rig) []int
}

// rig is a filled node, with a sidecar, a proxy and Redis.
type rig struct {
	root, bin, dir string
	size           int
	node           *admitd.Admit
	sidecar        *admitd.Sidecar
	redis          *redis.Redis
	proxy          system.Processes
	proxyAddr      string
}

// interpreter returns the program that runs a script of the "python" or "typescript" SDK.
func (r *rig) interpreter(sdk string) string {
	if sdk == "python" {
		return filepath.Join(r.root, "client/python/.venv/bin/python")
	}
	return "node"
}

// operations returns all operations, in the order in which they run. fill describes the data that they find.
func operations() (all []operation) {
	for _, call := range httpCalls {
		all = append(all, operation{title: fmt.Sprintf("HTTP: %s, %d times", call.title, call.times), command: call.command})
	}
	for _, p := range pages {
		all = append(all, operation{title: fmt.Sprintf("web UI: %s, %d times", p.title, refreshes), command: p.command})
	}
	all = slices.Concat(all, proxyOperations(), queueOperations())
	for _, f := range sdkFeatures {
		for _, sdk := range sdks {
			if sdk != throughSidecar || !f.needsNode {
				all = append(all, operation{title: sdk + ": " + f.title, command: f.through(sdk)})
			}
		}
	}
	for _, args := range admitctlCommands {
		all = append(all, operation{title: "admitctl " + args, command: func(ctx context.Context, r *rig) (*exec.Cmd, error) {
			return r.node.Admitctl(ctx, strings.Fields(args)...), nil
		}})
	}
	return all
}

// httpCall is repeated on one connection, because the kernel counts CPU time in steps of 10 ms.
type httpCall struct {
	title, path, body string
	times             int
}

var httpCalls = []httpCall{
	{"metrics", "metrics", "", 10},
	{"QueueHealth", "api/admit.v1.StatusService/QueueHealth", `{}`, 10},
	{"ListGroups", "api/admit.v1.DueWorkService/ListGroups", `{"pool": "jobs", "tenant": "big"}`, 200},
	{"Acquire", "api/admit.v1.AdmissionService/Acquire", `{"pool": "api", "tenant": "t8", "rateOnly": true, "keys": {"user": "u8"}}`, 200},
	{"Acquire with earlier_grants", "api/admit.v1.AdmissionService/Acquire",
		`{"pool": "api", "tenant": "t8", "rateOnly": true, "keys": {"user": "u8"}, "earlierGrants": [{"rateOnly": true}]}`, 200},
}

func (c httpCall) command(ctx context.Context, r *rig) (*exec.Cmd, error) {
	args := []string{"--fail", "--fail-early", "--silent", "--show-error", fmt.Sprintf("http://%s/%s#[1-%d]", r.node.Web(), c.path, c.times)}
	if c.body != "" {
		token, err := os.ReadFile(filepath.Join(r.node.Data(), "admin.token"))
		if err != nil {
			return nil, err
		}
		args = append(args, "--json", c.body, "--oauth2-bearer", strings.TrimSpace(string(token)))
	}
	return exec.CommandContext(ctx, "curl", args...), nil
}

const throughSidecar = "sidecar"

// sdks name the drivers, and the tenants that they work on. The sidecar's is the Go driver.
var sdks = []string{"go", "python", "typescript", throughSidecar}

// sdkFeature is a feature that every driver has; see driver.go.
type sdkFeature struct {
	title, name, pool string
	// needsNode means that a sidecar does not pass it on.
	needsNode bool
}

var sdkFeatures = []sdkFeature{
	{title: "group progress, repeated", name: "progress", pool: "groups"},
	{title: "list a group", name: "list", pool: "groups"},
	{title: "pause and resume a group", name: "pause", pool: "groups", needsNode: true},
	{title: "cancel a group", name: "cancel", pool: "groups"},
	{title: "delete a tenant", name: "delete", pool: "groups", needsNode: true},
	{title: "finish jobs", name: "finish", pool: "plain"},
	{title: "snooze jobs", name: "snooze", pool: "plain"},
	{title: "set jobs' next run", name: "next-run", pool: "plain"},
	{title: "finish jobs with all_tenants", name: "finish", pool: "hosts"},
	{title: "finish jobs with min_share", name: "finish", pool: "shares"},
}

// repeats is how many jobs a driver handles, or how often it repeats a read. It is the same at both default sizes.
func repeats(size int) int { return min(size/25, 2000) }

func (f sdkFeature) through(sdk string) func(context.Context, *rig) (*exec.Cmd, error) {
	return func(ctx context.Context, r *rig) (*exec.Cmd, error) {
		args := []string{r.node.Target(), f.name, f.pool, sdk, fmt.Sprint(repeats(r.size))}
		script := func(file string) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, r.interpreter(sdk), append([]string{filepath.Join(r.root, "bench/sweep", file)}, args...)...), nil
		}
		switch sdk {
		case "python":
			return script("driver.py")
		case "typescript":
			return script("driver.mjs")
		case throughSidecar:
			args[0] = r.sidecar.Target()
		}
		return system.Self(driverName, args...)
	}
}

var admitctlCommands = []string{
	"health",
	"top --once",
	"top jobs --once",
	"shed jobs",
	"shed jobs --all",
	"explain jobs --tenant big",
	"explain api --tenant t7 --keys user=u7",
	"explain dead --tenant t7 --key job-7",
	"explain hosts --tenant t0",
	"explain shares --tenant t7",
	"shed hosts",
	"top retries --once",
	"acquire jobs --tenant t7 --ttl 1s",

	"due get jobs --tenant big --key job-0",
	"due list small",
	"due list jobs",
	"due list jobs --tenant t7",
	"due list jobs --tenant big --group run",
	"due list retries --failure-code down",
	"due list jobs --limit 0",
	"due list jobs --limit 0 -o json",
	"due finished dead --limit 0",
	"due cancel jobs --all --tenant big --dry-run",
	"group progress jobs big",
	"tenant delete --all-pools big --dry-run",
	"dead list jobs",
	"dead list dead --key job-7",
	"dead list dead --limit 0",
	"dead list dead --limit 0 -o json",
	"tenant list api --limit 0",
	"tenant list api --limit 0 -o json",
	"tenant list api --limit 0 -o yaml",
	"permit list held --limit 0",
	"usage api",
	"usage api --by tenant,user -o csv",
	"usage api --by tenant,user -o json",
	"budgets api",
	"events events --no-follow",
	"events events --no-follow -o json",
	"events events --no-follow --tenant nobody",
	"policy diff policy.yaml",
	"policy diff edited.yaml",
	"cluster backup all.backup",

	// These change the data.
	"policy apply edited.yaml",
	"tenant update jobs big --weight 3",
	"tenant pause jobs big",
	"tenant resume jobs big",
	"group pause jobs big run",
	"group list jobs",
	"group resume jobs big run",
	"lane pause jobs low",
	"lane resume jobs low",
	"permit revoke held --worker w1",
	"dead redrive dead --tenant t7",
	"dead purge dead --all",
	"due cancel jobs --all --tenant big",
	"tenant delete --all-pools t7",
	"tenant delete groups admitctl",
}
