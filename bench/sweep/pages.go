package main

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

// page is what a view of the web UI reads on a refresh. Each call is a method and its request, as in internal/webui/assets.
// Every view also polls as the overview does. Where the UI reads on until it has a full page, this reads once.
type page struct {
	title string
	calls []string
}

const refreshes = 10

var pages = []page{
	{"overview of jobs", overview("jobs")},
	{"overview of quotas", overview("api")},
	{"overview of permits", overview("held")},
	{"tenants", append(slices.Repeat([]string{`StatusService/GetTenant {"pool": "api", "tenant": "t7"}`}, 50),
		`UsageService/ListBudgets {"pool": "api", "limit": 1000}`)},
	{"tenant search", []string{`StatusService/ListTenants {"pool": "api", "search": "nobody", "page_size": 50}`}},
	{"tenant", []string{
		`StatusService/GetTenant {"pool": "jobs", "tenant": "big"}`,
		`StatusService/TopShed {"pool": "jobs", "tenant": "big", "long_window": true}`,
		`DueWorkService/ListGroups {"pool": "jobs", "tenant": "big", "page_size": 10}`,
		`StatusService/Explain {"pool": "jobs", "tenant": "big"}`,
	}},
	{"queued jobs", []string{`DueWorkService/ListEntries {"pool": "jobs", "state": "ENTRY_STATE_QUEUED", "page_size": 50}`}},
	{"running jobs", []string{`DueWorkService/ListEntries {"pool": "jobs", "state": "ENTRY_STATE_CLAIMED", "page_size": 50}`}},
	{"dead jobs", []string{`DueWorkService/ListDead {"pool": "dead", "page_size": 50}`}},
	{"finished jobs", []string{`DueWorkService/ListFinished {"pool": "dead", "page_size": 50}`}},
	{"groups", []string{`DueWorkService/ListGroups {"pool": "jobs", "tenant": "big", "page_size": 50}`}},
	{"workers", []string{`DueWorkService/ListWorkers {"pool": "jobs", "limit": 1000}`}},
	{"permits", []string{`StatusService/ListPermits {"pool": "held", "page_size": 50}`}},
	{"job search", []string{
		`DueWorkService/ListEntries {"pool": "jobs", "key_prefix": "job-7", "page_size": 50}`,
		`DueWorkService/ListDead {"pool": "jobs", "filter": {"key_prefix": "job-7"}, "page_size": 50}`,
		`DueWorkService/ListEntries {"pool": "jobs", "key_prefix": "job-7", "exact_key": true, "page_size": 50}`,
		`DueWorkService/ListDead {"pool": "jobs", "filter": {"key_prefix": "job-7", "exact_key": true}, "page_size": 50}`,
		`DueWorkService/ListFinished {"pool": "jobs", "key": "job-7"}`,
		`DueWorkService/ListFinished {"pool": "jobs", "key_prefix": "job-7", "page_size": 50}`,
	}},
	{"job", []string{
		`StatusService/Explain {"pool": "jobs", "tenant": "big", "key": "job-7"}`,
		`DueWorkService/ListFinished {"pool": "jobs", "tenant": "big", "key": "job-7"}`,
	}},
	{"usage", []string{
		`UsageService/ListBudgets {"pool": "api", "limit": 15, "include_keys": true}`,
		`UsageService/GetUsage {"pool": "api", "page_size": 10000}`,
		`UsageService/GetUsage {"pool": "api", "page_size": 10000, "by": ["tenant"], "top": 10}`,
		`UsageService/GetUsage {"pool": "api", "page_size": 10000, "by": ["user"], "top": 10}`,
		`UsageService/GetUsage {"pool": "api", "page_size": 10000, "by": ["category"], "top": 10}`,
		`UsageService/GetUsage {"pool": "api", "page_size": 10000, "by": ["day", "tenant"], "top": 6}`,
	}},
}

// overview is the fullest poll, which the UI makes every third time.
func overview(pool string) []string {
	in := func(pool, method, fields string) string { return method + ` {"pool": "` + pool + `", ` + fields + `}` }
	calls := []string{
		`StatusService/QueueHealth {}`,
		`ClusterService/ListMembers {}`,
		in(pool, "StatusService/TopShed", `"n": 100, "samples": true`),
		in(pool, "StatusService/ListTenants", `"page_size": 1000`),
		in(pool, "StatusService/ListPermits", `"page_size": 10`),
		in(pool, "DueWorkService/ListWorkers", `"limit": 1`),
		in("events", "EventService/ListEvents", `"limit": 5`),
	}
	for card := range strings.FieldsSeq("small dead retries groups plain hosts shares events") {
		calls = append(calls, in(card, "StatusService/TopShed", `"n": 1`), in(card, "DueWorkService/ListWorkers", `"limit": 1`))
	}
	return calls
}

func (p page) command(ctx context.Context, r *rig) (*exec.Cmd, error) {
	var args []string
	for _, call := range p.calls {
		method, body, _ := strings.Cut(call, " ")
		cmd, err := httpCall{path: "api/admit.v1." + method, body: body, times: refreshes}.command(ctx, r)
		if err != nil {
			return nil, err
		}
		args = append(append(args, "--next"), cmd.Args[1:]...)
	}
	return exec.CommandContext(ctx, "curl", args[1:]...), nil
}
