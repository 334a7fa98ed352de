package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// TestSharedCalls takes each SDK's worker with a call pool through its rules, behind a sidecar. Every job has one attempt.
func TestSharedCalls(t *testing.T) {
	mark.Slow(t, "starts several workers in each language")
	t.Parallel()
	for _, language := range workerLanguages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			n := newNotifier(t, language, 1, -1)
			n.sidecar = harness.StartSidecar(t, harness.Folder(t), []string{n.cluster.Nodes[0].Addr()}).Addr()
			n.schedule(emailsOf("first", 1), "--max-attempts", "1")
			n.checkWrongCallPools()
			n.checkGivingBack()
			n.checkFullCalls()
			n.checkThrottling()
			n.checkBooks()
		})
	}
}

func (n *notifier) checkWrongCallPools() {
	jobs, calls, _ := strings.Cut(n.policy, "- name: calls")
	for reason, policy := range map[string]string{
		"POOL_NOT_FOUND|pool \"calls\"": jobs,
		"UNKNOWN_CATEGORY|notification": jobs + "- name: calls" + strings.Replace(calls, ", notification: bulk", "", 1),
	} {
		n.apply(policy)
		worker, output := n.startWorker("bulk")
		harness.WaitFor(n.t, campaignPatience(), "the worker to fail for "+reason, func() bool { return !worker.Running() })
		named := func(text string) bool { return strings.Contains(output(), text) }
		if !slices.ContainsFunc(strings.Split(reason, "|"), named) || !(named(`call pool "calls"`) || named("call_pool 'calls'")) {
			n.t.Errorf("the error names neither %s nor the call pool:\n%s", reason, output())
		}
		n.checkUntried()
	}
	n.apply(n.policy)
}

// checkGivingBack has more workers give one job back than NOT_STARTED alone allows.
func (n *notifier) checkGivingBack() {
	n.admitctl("", "bucket", "pause", "calls", "provider")
	before := n.outcomes("email").GetNotStarted()
	n.startWorkers("bulk", 4)
	harness.WaitFor(n.t, campaignPatience(), "each worker to give the job back", func() bool {
		return n.outcomes("email").GetNotStarted() == before+4
	})
	n.checkUntried()
}

func (n *notifier) checkUntried() {
	n.t.Helper()
	resp, err := n.api.DueWork().GetEntry(n.t.Context(), &admitv1.GetEntryRequest{Pool: "email", Tenant: "first", Key: "mail/1"})
	if job := resp.GetEntry(); err != nil || job.GetState() != admitv1.EntryState_ENTRY_STATE_QUEUED || job.GetAttempts() != 0 {
		n.t.Fatalf("the job is %v, want it queued without an attempt: %v", job, err)
	}
}

// checkFullCalls sends 500 emails of 101 tenants. One tenant's addresses are invalid, and its keys are those of the others.
func (n *notifier) checkFullCalls() {
	jobs := emailsOf("typo", 4)
	for i := range 99 {
		jobs = append(jobs, emailsOf(fmt.Sprint("small-", i), 5)...)
	}
	n.schedule(jobs, "--max-attempts", "1")
	n.admitctl("", "bucket", "resume", "calls", "provider")
	n.awaitNoJobs("bulk")
	if calls := len(n.provider.calls()); calls != 5 {
		n.t.Errorf("500 emails took %d calls, want 5", calls)
	}
	if dead := n.admitctl("", "dead", "list", "email", "--limit", "0"); strings.Count(dead, " mail/") != 4 || strings.Count(dead, "typo") != 4 {
		n.t.Errorf("want the 4 jobs of tenant typo as dead letters, got:\n%s", dead)
	}
	harness.WaitFor(n.t, campaignPatience(), "5 calls to be done, and an unused permit to be refunded", func() bool {
		calls := n.outcomes("calls")
		return calls.GetDone() == 5 && calls.GetNotStarted() > 0
	})
}

func (n *notifier) checkThrottling() {
	var recovered atomic.Bool
	n.provider.refuseWhen(func() bool { return !recovered.Load() })
	n.schedule(emailsOf("throttled", 3), "--max-attempts", "1")
	harness.WaitFor(n.t, campaignPatience(), "a 429 to pause the call pool", func() bool {
		return n.outcomes("calls").GetThrottled() >= 3 &&
			strings.Contains(n.admitctl("", "explain", "calls", "--tenant", "email", "--category", "notification"), "held: PROVIDER_PAUSED")
	})
	// A job's own delay would outlast the pause, and let the lower lanes go first when it ends.
	if delayed := n.outcomes("email").GetThrottled(); delayed > 0 {
		n.t.Errorf("%d jobs were released as THROTTLED, want them to wait only for the call pool", delayed)
	}
	recovered.Store(true)
	n.awaitNoJobs("bulk")
}

// TestNotificationService runs the guide's service on three nodes, with 2,000 small tenants and two large ones, through 429s,
// unsubscribes, a deploy and the leader's crash. As in TestCampaign, each hits a call that is delivered but not yet acknowledged.
func TestNotificationService(t *testing.T) {
	mark.Slow(t, "sends 12,000 emails at the provider's rate")
	t.Parallel()
	for i, language := range workerLanguages {
		t.Run(language, func(t *testing.T) {
			if i > 0 {
				mark.Nightly(t, "needs three nodes and five workers")
			}
			t.Parallel()
			runNotifier(t, newNotifier(t, language, 3, 25))
		})
	}
}

func runNotifier(t *testing.T, n *notifier) {
	const large = 4500
	n.setPlan("pro", "pro")
	n.setPlan("business", "business")
	jobs := slices.Concat(emailsOf("pro", large), emailsOf("business", large))
	for i := range 2000 {
		jobs = append(jobs, emailsOf(fmt.Sprint("small-", i), 1+i%2)...)
	}
	n.schedule(jobs)
	atDeploy, atCrash := n.provider.hold(5), n.provider.hold(60)
	workers := n.startWorkers("urgent", 1)
	old := n.startWorkers("bulk", 2)
	stopCodes := n.sendCodes(5)
	defer stopCodes()

	inFlight := slices.DeleteFunc(atDeploy.await(t), func(message string) bool { return invalidRecipient(message) || busyRecipient(message) })
	n.unsubscribe(inFlight[0], true)
	for i := range 5 {
		n.unsubscribe(fmt.Sprint("pro/mail/", large-i), false)
	}
	workers = append(workers, n.startWorkers("bulk", 2)...)
	var draining sync.WaitGroup
	defer draining.Wait()
	for _, worker := range old {
		draining.Go(func() { worker.Stop(time.Minute) })
	}
	// The worker learns of the cancel when it renews, after a third of the 30 s TTL.
	time.AfterFunc(11*time.Second, func() { close(atDeploy.respond) })

	atCrash.await(t)
	leader := n.cluster.Nodes[n.cluster.Leader()]
	leader.Kill()
	close(atCrash.respond)
	leader.Launch()

	n.awaitNoJobs("bulk")
	stopCodes()
	n.awaitNoJobs("urgent")
	draining.Wait()
	for _, worker := range workers {
		worker.Stop(time.Minute)
	}
	n.checkBooks()
	n.checkWeights(large * 3 / 4)
	harness.Figure(t, "%d recipients in %d calls", len(n.want), len(n.provider.calls()))
}

// unsubscribe cancels a job. One that is not claimed must never be sent.
func (n *notifier) unsubscribe(message string, wantClaimed bool) {
	tenant, key, _ := strings.Cut(message, "/")
	resp, err := n.api.DueWork().Unschedule(n.t.Context(), &admitv1.UnscheduleRequest{Pool: "email", Tenant: tenant, Key: key})
	if err != nil || resp.GetWasClaimed() != wantClaimed {
		n.t.Fatalf("cancel %s: %v, %v; want claimed to be %v", message, resp, err, wantClaimed)
	}
	if !wantClaimed {
		n.want[message] = 0
	}
}

// checkWeights compares the two large tenants once business has sent so many emails. No call may mix lanes.
func (n *notifier) checkWeights(until int) {
	sent := map[string]int{}
	for _, call := range n.provider.calls() {
		for _, message := range call.keys {
			if strings.Contains(message, "login/") != strings.Contains(call.keys[0], "login/") {
				n.t.Fatalf("a call has both %s and %s", call.keys[0], message)
			}
			if tenant, _, _ := strings.Cut(message, "/"); sent["business"] < until {
				sent[tenant]++
			}
		}
	}
	ratio := float64(sent["business"]) / float64(sent["pro"])
	harness.Figure(n.t, "weights of 3 to 1 got %.2f to 1", ratio)
	if ratio < 2.7 || ratio > 3.3 {
		n.t.Errorf("business sent %d emails and pro %d, want 3 to 1", sent["business"], sent["pro"])
	}
}
