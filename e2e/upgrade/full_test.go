package upgrade

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// A year of these customers' usage takes a third of the budget of a node of 256 MiB, as the release charges it.
	usageDays, usageCustomers = 365, 150
	// moreThanRecorded is more jobs than the release records by default.
	moreThanRecorded = 11_000
)

// A cluster with a year of usage, and a backlog that the release will not let grow, is upgraded and rolled back under load.
// It keeps all its data, and serves a small tenant throughout. As with Helm, each version applies the unchanged policy file.
func TestAFullClusterUpgradesAndRollsBack(t *testing.T) {
	clock := filepath.Join(t.TempDir(), "clock")
	setDaysAgo(t, clock, usageDays)
	t.Setenv("ADMIT_HOLD_FEATURE_LEVEL", "true")
	c := startCluster(t, harness.WithEnv("GOMEMLIMIT=192MiB", "ADMIT_WRONG_CLOCK="+clock))
	c.recordAYear(clock)
	r := rollout{checkStored: c.storeData()}
	queued := c.fillBacklog(0)
	harness.Figure(t, "the release queued %d jobs beside a year of usage", queued)
	r.load = startLoad(c)

	rollTo := func(v version) {
		t.Helper()
		for node := range c.Nodes {
			r.roll(v, node)
			c.checkFull(queued)
		}
	}
	rollTo(c.current)
	c.mustAdmitctl(c.current, "policy", "apply", policyFile)
	c.checkLevel(c.released)
	c.finishJobs(moreThanRecorded)
	rollTo(c.release)
	// The release keeps fewer finished jobs, so the upgrade page says that it asks for --force.
	if _, err := c.admitctl(c.release, "policy", "apply", policyFile); err == nil || !strings.Contains(err.Error(), "would delete finished jobs") {
		t.Fatalf("the release's apply returned %v, want a refusal to delete finished jobs", err)
	}
	c.mustAdmitctl(c.release, "policy", "apply", "--force", policyFile)
	rollTo(c.current)

	r.retry("cluster upgrade", func() error {
		_, err := r.admitctl(r.current, "cluster", "upgrade")
		return err
	})
	c.checkLevel(latest)
	c.mustAdmitctl(c.current, "policy", "apply", policyFile)
	r.checkHealthy()
	c.checkFull(queued)
	more := c.fillBacklog(queued)
	harness.Figure(t, "the upgraded cluster queued %d more", more-queued)
	r.checkHealthy()
	c.checkFull(more)
	r.finish()
	c.checkDigests()
}

func setDaysAgo(t *testing.T, clock string, days int) {
	t.Helper()
	// A node may read the file at any time, and takes an empty one for the right time.
	if err := os.WriteFile(clock+".new", fmt.Append(nil, -days*24*60*60), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(clock+".new", clock); err != nil {
		t.Fatal(err)
	}
}

// recordAYear moves the nodes' clocks to the present, a day at a time, and charges each customer once on each day. A
// cluster takes a second to notice each step.
func (c *cluster) recordAYear(clock string) {
	c.t.Helper()
	req := &admitv1.BatchAcquireRequest{}
	for i := range usageCustomers {
		req.Requests = append(req.Requests, &admitv1.AcquireRequest{Pool: "yearly", Tenant: fmt.Sprint("customer-", i), RateOnly: true})
	}
	for ago := usageDays; ago > 0; ago-- {
		if _, err := c.api.Admission().BatchAcquire(c.t.Context(), req); err != nil {
			c.t.Fatalf("%d days ago: %v", ago, err)
		}
		day := c.usage().GetToDate()
		setDaysAgo(c.t, clock, ago-1)
		harness.WaitFor(c.t, timeout, "the day after "+day, func() bool { return c.usage().GetToDate() > day })
	}
}

// usage returns the customers' total for this month.
func (c *cluster) usage() (resp *admitv1.GetUsageResponse) {
	c.t.Helper()
	c.retry("read the usage", func() (err error) {
		resp, err = c.api.Usage().GetUsage(c.t.Context(), &admitv1.GetUsageRequest{Pool: "yearly"})
		return err
	})
	return resp
}

// fillBacklog schedules one tenant's jobs until they are refused, and returns how many the tenant then has.
func (c *cluster) fillBacklog(queued int64) int64 {
	c.t.Helper()
	due := &admitv1.EntrySpec_DueAt{DueAt: timestamppb.New(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))}
	for {
		req := &admitv1.ScheduleRequest{Pool: "backlog"}
		for i := range int64(1000) {
			req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "large", Key: fmt.Sprint("june/", queued+i), Due: due})
		}
		accepted := c.scheduleAll(req)
		queued += accepted
		if accepted < int64(len(req.Entries)) {
			return queued
		}
	}
}

// scheduleAll returns how many of the jobs were accepted.
func (c *cluster) scheduleAll(req *admitv1.ScheduleRequest) (accepted int64) {
	c.t.Helper()
	resp, err := c.api.Schedule(c.t.Context(), req)
	if resp == nil { // a refused job is an error too
		c.t.Fatal(err)
	}
	for _, result := range resp.GetResults() {
		if result.GetStatus() == admitv1.ScheduleResult_STATUS_SCHEDULED {
			accepted++
		}
	}
	return accepted
}

// finishJobs runs at least n jobs of a small tenant, a few at a time.
func (c *cluster) finishJobs(n int) {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	stopped := make(chan error, 1)
	w := &client.Worker{Client: c.api, Pool: "brief", Concurrency: 50, Handler: func(context.Context, *client.Claim) error { return nil }}
	go func() { stopped <- w.Run(ctx) }()
	for done := 0; done < n; {
		req := &admitv1.ScheduleRequest{Pool: "brief"}
		for range 200 {
			req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "small", Key: fmt.Sprint(done)})
			done++
		}
		if accepted := c.scheduleAll(req); accepted != int64(len(req.Entries)) {
			c.t.Fatalf("%d of a small tenant's %d jobs were accepted", accepted, len(req.Entries))
		}
		harness.WaitFor(c.t, timeout, "the jobs to finish", func() bool {
			health, err := poolHealth(c.t, c.api, "brief")
			return err == nil && health.GetEntries() == 0
		})
	}
	stop()
	if err := <-stopped; err != nil {
		c.t.Fatal(err)
	}
}

// checkFull checks that the backlog and each day's usage are whole, and that a small tenant is served.
func (c *cluster) checkFull(queued int64) {
	c.t.Helper()
	var health *admitv1.PoolHealth
	var days *admitv1.GetUsageResponse
	c.retry("read the backlog and the usage", func() (err error) {
		health, err = poolHealth(c.t, c.api, "backlog")
		if err != nil {
			return err
		}
		from := time.Now().AddDate(0, 0, -usageDays-2).Format(time.DateOnly)
		days, err = c.api.Usage().GetUsage(c.t.Context(), &admitv1.GetUsageRequest{Pool: "yearly", FromDate: from, By: []string{"day"}})
		return err
	})
	if health.GetEntries() != queued {
		c.t.Fatalf("the backlog has %d jobs, want %d", health.GetEntries(), queued)
	}
	var grants int64
	for _, day := range days.GetRows() {
		grants += day.GetGrants()
	}
	if len(days.GetRows()) != usageDays || grants != usageDays*usageCustomers {
		c.t.Fatalf("the ledger has %d grants on %d days, want %d on %d", grants, len(days.GetRows()), usageDays*usageCustomers, usageDays)
	}
	c.finishJobs(1)
	if err := c.api.Take(c.t.Context(), client.Work{Pool: "calls", Tenant: "small"}); err != nil {
		c.t.Fatalf("a small tenant's request: %v", err)
	}
}
