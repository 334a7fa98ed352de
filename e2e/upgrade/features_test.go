package upgrade

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// checkFeatures uses the release's features with each version's admitctl. That puts their operations in the log and
// their state in the snapshots, so that the digests compare both versions of admitd on them.
func (c *cluster) checkFeatures() {
	c.t.Helper()
	for _, v := range []version{c.release, c.current} {
		c.checkCLI(v)
		c.checkQuotas(v)
		c.checkSliding(v)
		c.checkConcurrent(v)
		c.checkPlans(v)
		c.checkBilling(v)
		c.checkThrottledJob(v)
		c.checkSharedCall(v)
		c.checkSharedKey(v)
		c.checkNextRun(v)
		c.checkTenantDeletion(v)
	}
	c.checkEarlierGrants()
	c.checkGoClient()
}

// checkCLI runs the everyday commands.
func (c *cluster) checkCLI(v version) {
	c.t.Helper()
	token, key := c.mustAdmitctl(v, "acquire", "calls", "--tenant", "acme"), client.NewRequestID()
	for _, step := range []struct{ args, want string }{
		{"renew " + token, ""},
		{"permit list calls", "acme"},
		{"release " + token, ""},
		{"exec calls --tenant acme --lock l --dedupe " + key + " -- echo admitted", "admitted"},
		{"due schedule calls --tenant acme --in 1h --key " + key, ""},
		{"due list calls", key},
		{"due cancel calls --tenant acme --key " + key, ""},
		{"dead list calls", ""},
		{"tenant set calls beta --max-active 5", ""},
		{"tenant pause calls beta", ""},
		{"explain calls --tenant beta", "PAUSED"},
		{"tenant resume calls beta", ""},
		{"tenant list calls", "beta"},
		{"demand report calls --tenant beta --backlog 3", ""},
		{"policy apply " + policyFile, ""},
		{"health", "email"},
		{"cluster status", "node-3"},
	} {
		if out := c.mustAdmitctl(v, strings.Fields(step.args)...); !strings.Contains(out, step.want) {
			c.t.Errorf("%s admitctl %s: output lacks %q:\n%s", v.name, step.args, step.want, out)
		}
	}
}

// checkQuotas settles a meter, exhausts a KEY bucket and publishes an event.
func (c *cluster) checkQuotas(v version) {
	c.t.Helper()
	id := client.NewRequestID()
	acquire := strings.Fields("acquire quotas --tenant acme --costs input=30 --keys user=" + id)
	c.mustAdmitctl(v, "release", c.mustAdmitctl(v, acquire...), "--actual-costs", "input=10")
	if _, err := c.admitctl(v, acquire...); err == nil || !strings.Contains(err.Error(), "KEY_RATE") {
		c.t.Errorf("%s admitctl: a second request with one key got %v, want KEY_RATE", v.name, err)
	}
	c.mustAdmitctl(v, "events", "publish", "quotas", "--type", "checked", "--tenant", id, "--id", id)
	if out := c.mustAdmitctl(v, "events", "quotas", "--tenant", id, "--from", "start", "--limit", "1"); !strings.Contains(out, "checked") {
		c.t.Errorf("%s admitctl events: output lacks the published event:\n%s", v.name, out)
	}
}

// checkSliding spends and resets a sliding bucket, and leaves an ordered entry.
func (c *cluster) checkSliding(v version) {
	c.t.Helper()
	acquire := strings.Fields("acquire sliding --tenant acme --max-hold 1h --wait 200ms")
	c.mustAdmitctl(v, "release", c.mustAdmitctl(v, acquire...))
	if _, err := c.admitctl(v, acquire...); err == nil || !strings.Contains(err.Error(), "POOL_RATE") {
		c.t.Errorf("%s admitctl: a second request in the hour got %v, want POOL_RATE", v.name, err)
	}
	c.mustAdmitctl(v, "bucket", "reset", "sliding", "hourly")
	c.mustAdmitctl(v, strings.Fields("due schedule sliding --tenant acme --in 1h --lock order --ordered --key "+client.NewRequestID())...)
}

// checkConcurrent fills a concurrent bucket, signals to an adaptive one and reads the ledger.
func (c *cluster) checkConcurrent(v version) {
	c.t.Helper()
	tenant := client.NewRequestID()
	acquire := strings.Fields("acquire gpus --cost 5 --keys endpoint=a --wait 200ms --tenant " + tenant)
	token := c.mustAdmitctl(v, acquire...)
	if _, err := c.admitctl(v, acquire...); err == nil || !strings.Contains(err.Error(), "POOL_CAP") {
		c.t.Errorf("%s admitctl: a request for 5 of the last 3 tokens got %v, want POOL_CAP", v.name, err)
	}
	c.mustAdmitctl(v, "release", token, "--overloaded")
	if out := c.mustAdmitctl(v, "usage", "gpus", "--tenant", tenant); !strings.Contains(out, tenant) {
		c.t.Errorf("%s admitctl usage: output lacks the tenant:\n%s", v.name, out)
	}
}

// checkPlans changes a tenant's plan, lowers a reservation, pauses and resumes a key, and cancels jobs in bulk.
func (c *cluster) checkPlans(v version) {
	c.t.Helper()
	tenant := client.NewRequestID()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	acquire := "acquire plans --cost 50 --keys endpoint=a --tenant " + tenant
	run("tenant update plans " + tenant + " --plan pro")
	token := run(acquire) // more than the default plan allows
	run("renew " + token + " --cost 20")
	run("release " + token + " --outcome THROTTLED --bucket per-endpoint --retry-after 10m")
	paused := run("bucket paused-keys plans --tenant " + tenant)
	if !strings.Contains(paused, "per-endpoint") {
		c.t.Errorf("%s admitctl bucket paused-keys: output lacks the throttled key:\n%s", v.name, paused)
	}
	run("bucket resume plans per-endpoint --key a --tenant " + tenant)
	run("release " + run(acquire))
	run("tenant update plans " + tenant + " --plan free")
	run("due schedule plans --key remind-1 --in 1h --keys endpoint=a --tenant " + tenant)
	run("due cancel plans --all --key-prefix remind --tenant " + tenant)
}

// checkBilling raises one key's capacity, spends a partly refunded top-up and starts the next billing period.
func (c *cluster) checkBilling(v version) {
	c.t.Helper()
	tenant := client.NewRequestID()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	period := "bucket billing-period billing quota --top-up 45 --refunded 5 --tenant " + tenant
	acquire := "acquire billing --cost 50 --keys user=ann --tenant " + tenant
	run("tenant update billing " + tenant + " --bucket personal/ann:capacity=100")
	run(period + " --start 2025-03-17T00:00:00Z")
	run("release " + run(acquire)) // needs both the key's capacity and the top-up
	run(period + " --start 2025-04-17T00:00:00Z")
	run("release " + run(acquire)) // needs the renewal
}

// checkThrottledJob has a provider refuse a job with a lock key twice, and then accept it.
func (c *cluster) checkThrottledJob(v version) {
	c.t.Helper()
	tenant := client.NewRequestID()
	c.mustAdmitctl(v, strings.Fields("due schedule throttled --key login --lock user --tenant "+tenant)...)
	poll := &admitv1.NextDueRequest{Pool: "throttled", Tenant: tenant, MaxWait: durationpb.New(30 * time.Second)}
	for _, outcome := range []string{"THROTTLED", "THROTTLED", "DONE"} {
		resp, err := c.api.Admission().NextDue(c.t.Context(), poll)
		if err != nil || len(resp.GetClaims()) != 1 {
			c.t.Fatalf("claim the job: %v, %v", resp, err)
		}
		permit := resp.GetClaims()[0].GetPermit()
		if !permit.GetHasLock() {
			c.t.Errorf("the claim of a job with a lock key lacks has_lock: %v", permit)
		}
		c.mustAdmitctl(v, "release", permit.GetToken(), "--outcome", outcome)
	}
}

// checkSharedCall runs two tenants' delayed jobs now, claims them by category in one call, and repeats one that is running.
func (c *cluster) checkSharedCall(v version) {
	c.t.Helper()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	job := " --category push --key " + client.NewRequestID()
	run("tenant set kinds acme --weight 5") // layered over the policy's override
	run("due schedule kinds --in 1h --tenant acme" + job)
	run("due schedule kinds --in 1h --tenant beta" + job)
	run("due run kinds --all --category push")
	poll := &admitv1.NextDueRequest{Pool: "kinds", Categories: []string{"push"}, Batch: true, MaxItems: 2, MaxWait: durationpb.New(30 * time.Second)}
	resp, err := c.api.Admission().NextDue(c.t.Context(), poll)
	if err != nil || len(resp.GetClaims()) != 2 {
		c.t.Fatalf("claim both tenants' jobs: %v, %v", resp, err)
	}
	run("due schedule kinds --in 1h --rerun=false --tenant acme" + job)
	for _, claim := range resp.GetClaims() {
		run("release " + claim.GetPermit().GetToken())
	}
	if out := run("due list kinds"); strings.Contains(out, "acme") {
		c.t.Errorf("%s admitctl due list: the job runs again despite --rerun=false:\n%s", v.name, out)
	}
}

// checkSharedKey spends a value that all tenants share, leaves another tenant's job in its line, and pauses and resumes it.
// The job's lane has a min_share.
func (c *cluster) checkSharedKey(v version) {
	c.t.Helper()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	host := client.NewRequestID()
	keys := " --category page --keys host=" + host
	token := run("acquire crawl --tenant acme" + keys)
	if _, err := c.admitctl(v, strings.Fields("acquire crawl --tenant beta --wait 200ms"+keys)...); err == nil || !strings.Contains(err.Error(), "KEY_RATE") {
		c.t.Errorf("%s admitctl: another tenant's request for a spent host got %v, want KEY_RATE", v.name, err)
	}
	run("due schedule crawl --tenant beta --key " + host + keys)
	poll := &admitv1.NextDueRequest{Pool: "crawl", MaxWait: durationpb.New(200 * time.Millisecond)}
	if resp, err := c.api.Admission().NextDue(c.t.Context(), poll); err != nil || len(resp.GetClaims()) != 0 {
		c.t.Errorf("poll for the jobs of spent hosts: %v, %v", resp, err)
	}
	run("release " + token + " --outcome THROTTLED --bucket host --retry-after 10m")
	run("bucket resume crawl host --key " + host)
}

// checkNextRun snoozes a job that has one attempt, and then names its next run.
func (c *cluster) checkNextRun(v version) {
	c.t.Helper()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	tenant := client.NewRequestID()
	run("due schedule reminders --key weekly --max-attempts 1 --tenant " + tenant)
	poll := &admitv1.NextDueRequest{Pool: "reminders", Tenant: tenant, MaxWait: durationpb.New(30 * time.Second)}
	for _, flags := range []string{" --outcome SNOOZED --next-run 0s", " --next-run 2100-01-31T09:00:00Z"} {
		resp, err := c.api.Admission().NextDue(c.t.Context(), poll)
		if err != nil || len(resp.GetClaims()) != 1 {
			c.t.Fatalf("claim the job: %v, %v", resp, err)
		}
		run("release " + resp.GetClaims()[0].GetPermit().GetToken() + flags)
	}
	if out := run("due get reminders -o json --key weekly --tenant " + tenant); !strings.Contains(out, "2100-01-31T09:00:00Z") {
		c.t.Errorf("%s admitctl due get: output lacks the next run:\n%s", v.name, out)
	}
}

// checkTenantDeletion deletes a tenant that has a job, an event and usage.
func (c *cluster) checkTenantDeletion(v version) {
	c.t.Helper()
	run := func(args string) string { return c.mustAdmitctl(v, strings.Fields(args)...) }
	tenant := client.NewRequestID()
	run("release " + run("acquire reminders --tenant "+tenant))
	run("due schedule reminders --key later --in 1h --tenant " + tenant)
	run("events publish reminders --type checked --tenant " + tenant)
	run("tenant delete reminders " + tenant + " --delete-usage")
	if out := run("due list reminders --tenant " + tenant); strings.Contains(out, "later") {
		c.t.Errorf("%s admitctl due list: a deleted tenant still has its job:\n%s", v.name, out)
	}
}

// checkEarlierGrants asks twice for all of a bucket, for the same work.
func (c *cluster) checkEarlierGrants() {
	c.t.Helper()
	tenant := client.NewRequestID()
	for _, earlier := range [][]*admitv1.EarlierGrant{nil, {{Cost: new(int64(10))}}} {
		req := &admitv1.AcquireRequest{Pool: "reminders", Tenant: tenant, Cost: new(int64(10)), RateOnly: true, EarlierGrants: earlier}
		if resp, err := c.api.Admission().Acquire(c.t.Context(), req); err != nil || resp.GetDecision().GetPermit() == nil {
			c.t.Errorf("Acquire with %d earlier grants: %v, %v", len(earlier), resp, err)
		}
	}
}

// checkGoClient calls the cluster with the current Go SDK, with and without a session.
func (c *cluster) checkGoClient() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	work := client.Work{Pool: "calls", Tenant: "acme"}
	for _, api := range []*client.Client{c.api, c.Dial(client.WithSession(), client.WithRetryFor(timeout))} {
		if d, err := api.DryRun(ctx, work); err != nil || d.Shed != nil {
			c.t.Errorf("DryRun: %+v, %v", d, err)
		}
		ran := false
		if err := api.Do(ctx, work, func(context.Context, *client.Permit) error { ran = true; return nil }); err != nil || !ran {
			c.t.Errorf("Do: ran %t, error %v", ran, err)
		}
		if _, err := api.ReportDemand(ctx, client.Demand{Pool: "calls", Tenant: "beta", Backlog: 1}); err != nil {
			c.t.Errorf("ReportDemand: %v", err)
		}
	}
}
