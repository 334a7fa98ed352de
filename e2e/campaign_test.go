package e2e

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// TestCampaign runs the campaign guide's policy and workers on three nodes, through 429s, unsubscribes, a deploy and the
// leader's crash. Each of the last three hits a batch that the provider has delivered but not yet acknowledged, where
// a wrong retry sends emails twice. With -full-size it sends a million, at five times the page's rate. Otherwise it leaves
// out shared, as the page advises for some providers, since TestNotificationService covers shared calls.
func TestCampaign(t *testing.T) {
	t.Parallel()
	for _, language := range workerLanguages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			runCampaign(t, newCampaign(t, language, *fullSize))
		})
	}
}

func runCampaign(t *testing.T, c *campaign) {
	batches := c.emails / 100
	atDeploy, atCrash := c.provider.hold(batches/10), c.provider.hold(batches/2)
	c.schedule("globex", "news", 30) // an odd batch must not split the later ones
	c.schedule("acme", "june", c.emails)
	old := c.startWorker()
	if *fullSize {
		stopProbe := harness.ProbeFlushes(t, t.TempDir())
		defer func() { harness.Figure(t, "%v", stopProbe()) }()
	}
	started := time.Now()
	stopCodes := c.sendLoginCodes()
	defer stopCodes()

	inFlight := slices.DeleteFunc(atDeploy.await(t), func(key string) bool { return invalidRecipient(key) || busyRecipient(key) })
	claimed := c.unsubscribe(inFlight[0])
	if !claimed {
		t.Fatalf("the provider has %s, but it is not claimed", inFlight[0])
	}
	for i := range size(5, 1000) {
		key := fmt.Sprintf("acme/june/%d", c.emails-100*i)
		claimed := c.unsubscribe(key)
		if claimed {
			t.Fatalf("%s is claimed long before its turn", key)
		}
		c.want[key] = 0
	}
	next := c.startWorker()
	var draining sync.WaitGroup
	defer draining.Wait()
	draining.Go(func() { old.Stop(time.Minute) })
	// The worker learns of the cancel when it renews, after a third of the TTL.
	time.AfterFunc(c.ttl/3+time.Second, func() { close(atDeploy.respond) })

	atCrash.await(t)
	leader := c.cluster.Nodes[c.cluster.Leader()]
	c.reportMemory("before the crash")
	leader.Kill()
	t.Logf("killed the leader after %v", time.Since(started).Round(time.Second))
	close(atCrash.respond)
	leader.Launch()

	c.awaitNoJobs("bulk")
	harness.Figure(t, "sending took %v", time.Since(started).Round(time.Second))
	stopCodes()
	c.awaitNoJobs("urgent")
	draining.Wait()
	next.Stop(time.Minute)
	c.reportMemory("at the end")
	c.checkBooks()
}

type campaign struct {
	t        *testing.T
	cluster  *harness.Cluster
	api      *client.Client
	provider *batchProvider
	command  []string
	workers  []*exec.Cmd

	ttl                    time.Duration
	emails, callsPerSecond int
	// want is the number of emails that each message, named TENANT/KEY, should get.
	want map[string]int
	// codes has the time before each login code was scheduled, and the provider's batches after that.
	codes map[string]campaignMoment
}

func newCampaign(t *testing.T, language string, shared bool) *campaign {
	dir := harness.Folder(t)
	c := &campaign{
		t: t, cluster: harness.StartCluster(t, dir, 3), provider: startBatchProvider(t, size(25, 500)), command: emailWorker(t, language, dir),
		emails: size(6000, 1_000_000), callsPerSecond: size(10, 50), want: map[string]int{}, codes: map[string]campaignMoment{},
	}
	c.api = c.cluster.Dial()
	policy, ttl := emailPolicy(t)
	c.ttl = ttl
	policy = strings.NewReplacer(
		"capacity: 10,", fmt.Sprintf("capacity: %d,", c.callsPerSecond), "capacity: 20000", fmt.Sprint("capacity: ", 2000*c.callsPerSecond),
		"capacity: 40000", fmt.Sprint("capacity: ", 4000*c.callsPerSecond),
	).Replace(policy)
	if !shared {
		policy = strings.Replace(policy, "    batch: {size: 100, linger: 1s, shared: true}\n", "", 1)
		policy = strings.Replace(policy, ", shared: true", "", 1)
	}
	c.admitctl(policy, "policy", "apply", "-")
	c.admitctl("", "tenant", "update", "email", "acme", "--plan", "business")
	return c
}

func (c *campaign) admitctl(input string, args ...string) string {
	c.t.Helper()
	return admitctlOn(c.t, c.cluster, input, args...)
}

func admitctlOn(t testing.TB, cluster *harness.Cluster, input string, args ...string) string {
	t.Helper()
	cmd := cluster.ClientCommand(harness.Binary(t, "admitctl"), args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("admitctl %v: %v\n%.2000s", args, err, out)
	}
	return string(out)
}

func (c *campaign) schedule(tenant, group string, emails int) {
	var file strings.Builder
	for i := range emails {
		key := fmt.Sprintf("%s/%d", group, i+1)
		fmt.Fprintf(&file, "{\"key\": %q}\n", key)
		c.want[tenant+"/"+key] = 1
	}
	started := time.Now()
	c.admitctl(file.String(), "due", "schedule", "email", "-f", "-", "--tenant", tenant, "--category", "newsletter", "--group", group, "--route", group, "--dedupe")
	harness.Figure(c.t, "scheduling %d jobs took %v", emails, time.Since(started).Round(time.Millisecond))
}

func (c *campaign) startWorker() *harness.Process {
	cmd := c.cluster.ClientCommand(c.command[0], c.command[1:]...)
	cmd.Env = append(cmd.Env, "PROVIDER_URL="+c.provider.url)
	c.workers = append(c.workers, cmd)
	worker := c.cluster.StartClient(fmt.Sprintf("worker-%d", len(c.workers)), cmd)
	harness.WaitFor(c.t, time.Minute, "the worker's first poll", func() bool {
		resp, err := c.api.DueWork().ListWorkers(c.t.Context(), &admitv1.ListWorkersRequest{Pool: "email"})
		return err == nil && len(resp.GetWorkers()) == len(c.workers)
	})
	return worker
}

func (c *campaign) unsubscribe(message string) (wasClaimed bool) {
	tenant, key, _ := strings.Cut(message, "/")
	resp, err := c.api.DueWork().Unschedule(c.t.Context(), &admitv1.UnscheduleRequest{Pool: "email", Tenant: tenant, Key: key})
	if err != nil {
		c.t.Fatalf("cancel %s: %v", key, err)
	}
	return resp.GetWasClaimed()
}

// sendLoginCodes schedules one a second, for the campaign's own tenant.
func (c *campaign) sendLoginCodes() (stop func()) {
	stopped := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
			}
			asked := time.Now()
			job := &admitv1.EntrySpec{Tenant: "acme", Key: fmt.Sprintf("login/%d/code", len(c.codes)), Category: "login-code"}
			job.Deadline = &admitv1.EntrySpec_DeadlineIn{DeadlineIn: durationpb.New(5 * time.Minute)}
			if _, err := c.api.Schedule(c.t.Context(), &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{job}}); err != nil {
				c.t.Errorf("schedule %s: %v", job.GetKey(), err)
			}
			c.codes["acme/"+job.GetKey()] = campaignMoment{asked, c.provider.now().batches}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		sending.Wait()
	})
}

func (c *campaign) awaitNoJobs(lane string) { awaitEmptyLane(c.t, c.api, lane) }

// awaitEmptyLane waits until a lane of the pool email has no queued or claimed job, so that no duplicate can follow.
func awaitEmptyLane(t testing.TB, api *client.Client, lane string) {
	harness.WaitFor(t, campaignPatience(), "the last job of lane "+lane, func() bool {
		resp, err := api.DueWork().ListEntries(t.Context(), &admitv1.ListEntriesRequest{Pool: "email", Lane: lane, PageSize: 1})
		return err == nil && len(resp.GetEntries()) == 0 && resp.GetNextPageToken() == ""
	})
}
