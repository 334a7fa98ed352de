package e2e

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	policyfile "github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// defaultNodeCap is the memory of the Helm chart's nodes.
const defaultNodeCap = 1 << 30

// millionsPolicy has the lanes of the campaigns page, without the rate limits, which would only slow the run. It sets
// nothing about memory or finished jobs, because the defaults must do. A failed job waits for retryNow.
const millionsPolicy = `pools:
- name: email
  max_active: 2000
  permit_ttl: 1h
  retry: {base: 24h, max: 24h}
  lanes: [{name: urgent}, {name: bulk}]
  categories: {login-code: urgent, newsletter: bulk}
- {name: idle}`

const (
	emailsPerCall = 1000
	// padding is enough log, in MiB, for three snapshots of a small state. The last one compacts the log.
	padding = 200
	// millionsLimit only catches hangs.
	millionsLimit = 5 * time.Minute
)

// Three default nodes hold a campaign through failures, a replaced follower and a restart, while another tenant's login
// codes go out. Each email is done once, and the later half can be looked up. With -full-size there are two million.
func TestMillionsOfEmailsOnDefaultNodes(t *testing.T) {
	emails := 10_000
	if *fullSize {
		emails = 2_000_000
	}
	m := startMillions(t, emails)
	failing := emails / 10

	// A retry goes behind the jobs that are due. So the tenth fails once before the others arrive, and is then first in
	// line to fail again while the nodes hold them all.
	m.phase("load", func() {
		m.schedule(0, failing)
		m.work(failing, admitv1.Outcome_OUTCOME_FAILED)
		m.retryNow()
		m.schedule(failing, emails)
	})
	m.phase("fail again", func() { m.work(failing, admitv1.Outcome_OUTCOME_FAILED) })
	if i := slices.IndexFunc(m.failures[:failing], func(n int32) bool { return n != 2 }); i >= 0 {
		t.Fatalf("%s failed %d times, want 2", emailKey(i), m.failures[i])
	}
	if *fullSize {
		m.phase("install a snapshot over a full state", m.outrunFollower)
	} else {
		m.phase("outgrow the log", func() { m.padLog(padding) })
	}
	var replaced *harness.Node
	m.phase("replace a follower", func() { replaced = m.replaceFollower() })
	m.wantQueued(replaced, emails)
	m.phase("restart", m.restart)
	m.phase("finish", func() {
		m.retryNow()
		m.work(emails, admitv1.Outcome_OUTCOME_DONE)
	})
	m.phase("look up", func() { m.lookUp(m.order[emails/2:]) })
	for _, n := range m.cluster.Nodes {
		m.wantQueued(n, 0)
	}
}

// millionsTrial is a cluster with one campaign, whose emails are numbered from 0.
type millionsTrial struct {
	t       *testing.T
	cluster *harness.Cluster
	api     *client.Client

	failures []int32 // by email
	done     []bool  // by email
	order    []int   // the emails that are done, earliest first

	codes       atomic.Int64 // the login codes that went out
	longestCode atomic.Int64 // the longest that one took in this phase, as a time.Duration
}

func startMillions(t *testing.T, emails int) *millionsTrial {
	cluster := harness.StartCluster(t, harness.Folder(t), members, harness.WithEnv(fmt.Sprint("GOMEMLIMIT=", defaultNodeCap/4*3)))
	m := &millionsTrial{
		t: t, cluster: cluster, api: cluster.Dial(client.WithRetryFor(millionsLimit)),
		failures: make([]int32, emails), done: make([]bool, emails),
	}
	p, _, err := policyfile.Load("policy", []byte(millionsPolicy))
	m.check("the policy", err)
	_, err = retried(t.Context(), m.api, m.api.Policy().ApplyPolicy, &admitv1.ApplyPolicyRequest{Policy: p, Force: true})
	m.check("ApplyPolicy", err)

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		m.sendCodes(t.Context())
	}()
	t.Cleanup(func() { <-stopped })
	return m
}

// retried calls a generated stub until a leader responds. The request must be safe to repeat.
func retried[Request, Response, Option any](
	ctx context.Context, api *client.Client, call func(context.Context, Request, ...Option) (Response, error), req Request,
) (resp Response, err error) {
	err = api.Retry(ctx, time.Minute, func(ctx context.Context) (err error) {
		resp, err = call(ctx, req)
		return err
	})
	return resp, err
}

func emailKey(i int) string { return "june/" + strconv.Itoa(i+1) }

func newsletter(i int) *admitv1.EntrySpec {
	return &admitv1.EntrySpec{Tenant: "acme", Key: emailKey(i), Category: "newsletter", Group: "june", Route: "june", Dedupe: true}
}

func (m *millionsTrial) check(what string, err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %v", what, err)
	}
}

// phase runs one step, and requires that a login code goes out in it and that no node exceeds its memory.
func (m *millionsTrial) phase(name string, step func()) {
	m.t.Helper()
	began, codes := time.Now(), m.codes.Load()
	step()
	harness.WaitFor(m.t, time.Minute, "a login code", func() bool { return m.codes.Load() > codes || m.t.Failed() })
	var peaks []int64
	for _, n := range m.cluster.Nodes {
		peaks = append(peaks, m.checkPeak(n)>>20)
		n.ResetPeak()
	}
	harness.Figure(m.t, "%s: %v, peaks of %v MiB, %d login codes, the slowest in %v", name, time.Since(began).Round(100*time.Millisecond),
		peaks, m.codes.Load()-codes, time.Duration(m.longestCode.Swap(0)).Round(time.Millisecond))
	if m.t.Failed() {
		m.t.FailNow()
	}
}

func (m *millionsTrial) checkPeak(n *harness.Node) int64 {
	m.t.Helper()
	_, peak := n.ResidentBytes()
	if peak > defaultNodeCap {
		m.t.Errorf("node %d took %d MiB", slices.Index(m.cluster.Nodes, n), peak>>20)
	}
	return peak
}

// kill checks the node's peak first, because it ends with the process.
func (m *millionsTrial) kill(n *harness.Node) {
	m.t.Helper()
	m.checkPeak(n)
	n.Kill()
}

// sendCodes sends another tenant's login codes, one at a time, until ctx ends.
func (m *millionsTrial) sendCodes(ctx context.Context) {
	for ctx.Err() == nil {
		began, key := time.Now(), fmt.Sprint("login/", m.codes.Load())
		if err := m.sendCode(ctx, key); err != nil {
			if ctx.Err() == nil {
				m.t.Errorf("%s: %v", key, err)
			}
			return
		}
		m.longestCode.Store(max(m.longestCode.Load(), int64(time.Since(began))))
		m.codes.Add(1)
		pause(100 * time.Millisecond)
	}
}

func (m *millionsTrial) sendCode(ctx context.Context, key string) error {
	code := &admitv1.EntrySpec{Tenant: "shop", Key: key, Category: "login-code", Dedupe: true}
	if _, err := m.api.Schedule(ctx, &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{code}}); err != nil {
		return err
	}
	claims, err := m.claim(ctx, "urgent", 1)
	if err != nil {
		return err
	}
	if got := claims[0].GetKey(); got != key {
		return fmt.Errorf("claimed %s instead", got)
	}
	return m.release(ctx, claims, admitv1.Outcome_OUTCOME_DONE)
}

// claim returns at least one job of a lane. It polls again after an empty response, which a change of leader can cause.
func (m *millionsTrial) claim(ctx context.Context, lane string, most int) ([]*admitv1.Claim, error) {
	ctx, cancel := context.WithTimeout(ctx, millionsLimit)
	defer cancel()
	for {
		resp, err := retried(ctx, m.api, m.api.Admission().NextDue, &admitv1.NextDueRequest{
			Pool: "email", Lanes: []string{lane}, MaxItems: int32(most), WorkerId: "worker-7f9c6d5b8-abcde",
			MaxWait: durationpb.New(10 * time.Second), RequestId: m.api.NewRetryID(time.Minute),
		})
		if err != nil || len(resp.GetClaims()) > 0 {
			return resp.GetClaims(), err
		}
	}
}

func (m *millionsTrial) release(ctx context.Context, claims []*admitv1.Claim, outcome admitv1.Outcome) error {
	req := &admitv1.BatchReleaseRequest{}
	for _, c := range claims {
		r := &admitv1.ReleaseRequest{Token: c.GetPermit().GetToken(), Outcome: outcome}
		if outcome == admitv1.Outcome_OUTCOME_FAILED {
			r.FailureCode = "http.503"
		}
		req.Requests = append(req.Requests, r)
	}
	resp, err := retried(ctx, m.api, m.api.Admission().BatchRelease, req)
	for i, r := range resp.GetResults() {
		if got := r.GetResponse().GetResult(); got != admitv1.LeaseResult_LEASE_RESULT_RELEASED && got != admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED {
			return fmt.Errorf("the release of %s: %v", claims[i].GetKey(), r)
		}
	}
	return err
}

// schedule requires that the emails from first up to end are accepted.
func (m *millionsTrial) schedule(first, end int) {
	for ; first < end; first += emailsPerCall {
		req := &admitv1.ScheduleRequest{Pool: "email"}
		for i := first; i < min(first+emailsPerCall, end); i++ {
			req.Entries = append(req.Entries, newsletter(i))
		}
		_, err := m.api.Schedule(m.t.Context(), req)
		m.check(fmt.Sprintf("after %d emails", first), err)
	}
}

// work claims so many emails, and releases them with the outcome. None may be done already, or have lost an attempt.
func (m *millionsTrial) work(count int, outcome admitv1.Outcome) {
	for count > 0 {
		claims, err := m.claim(m.t.Context(), "bulk", min(count, emailsPerCall))
		m.check(fmt.Sprintf("with %d emails to go", count), err)
		for _, c := range claims {
			number, err := strconv.Atoi(strings.TrimPrefix(c.GetKey(), "june/"))
			m.check("a claim's key", err)
			i := number - 1
			if m.done[i] || c.GetAttempt() != m.failures[i]+1 || c.GetCategory() != "newsletter" || c.GetGroup() != "june" || c.GetRoute() != "june" {
				m.t.Fatalf("claimed %v after %d failures; done before: %t", c, m.failures[i], m.done[i])
			}
			if outcome == admitv1.Outcome_OUTCOME_DONE {
				m.done[i], m.order = true, append(m.order, i)
			} else {
				m.failures[i]++
			}
		}
		m.check("BatchRelease", m.release(m.t.Context(), claims, outcome))
		count -= len(claims)
	}
}

// retryNow ends the backoff of the emails that failed.
func (m *millionsTrial) retryNow() {
	req := &admitv1.RunEntriesNowRequest{Pool: "email", Tenant: "acme"}
	for {
		resp, err := retried(m.t.Context(), m.api, m.api.DueWork().RunEntriesNow, req)
		m.check("RunEntriesNow", err)
		if req.PageToken = resp.GetNextPageToken(); req.PageToken == "" {
			return
		}
	}
}

// padLog lengthens the log without changing the state, with events for a pool that keeps none. Members keep 128 MiB of
// log, which even two million emails do not exceed, and until then a follower catches up without a snapshot.
func (m *millionsTrial) padLog(mebibytes int) {
	req := &admitv1.PublishRequest{Pool: "idle"}
	for i := range 1000 {
		id := fmt.Sprintf("%0256d", i)
		req.Events = append(req.Events, &admitv1.EventSpec{Id: id, Type: "order.paid", Tenant: "acme", Key: id})
	}
	for range 2 * mebibytes {
		if _, err := retried(m.t.Context(), m.api, m.api.Events().Publish, req); errorReason(err) != "EVENTS_DISABLED" {
			m.t.Fatalf("Publish: %v", err)
		}
	}
}

// outrunFollower makes a follower that holds the campaign install a snapshot. The leader keeps the log that it missed,
// so the other follower must take over.
func (m *millionsTrial) outrunFollower() {
	first := m.cluster.Leader()
	leader, behind, other := m.cluster.Nodes[first], m.cluster.Nodes[(first+1)%members], m.cluster.Nodes[(first+2)%members]
	m.kill(behind)
	m.padLog(padding)
	// A log is compacted only behind the older of two snapshots, and those of a large state are far apart.
	snapshots := func() int { return strings.Count(other.Output(), "took a snapshot") }
	harness.WaitFor(m.t, millionsLimit, "a snapshot to finish", func() bool { return !other.HasUnfinishedSnapshot() })
	for want := snapshots() + 2; snapshots() < want; {
		m.padLog(8)
		harness.WaitFor(m.t, millionsLimit, "a snapshot to finish", func() bool { return !other.HasUnfinishedSnapshot() })
	}
	m.kill(leader)
	m.launchForSnapshot(behind)
	leader.Launch()
	leader.AwaitReady(millionsLimit)
}

// replaceFollower gives a follower an empty disk, and returns it once it has caught up.
func (m *millionsTrial) replaceFollower() *harness.Node {
	n := m.cluster.Nodes[m.cluster.Follower()]
	m.kill(n)
	n.Wipe()
	m.launchForSnapshot(n)
	return n
}

func (m *millionsTrial) launchForSnapshot(n *harness.Node) {
	n.Launch()
	n.AwaitReady(millionsLimit)
	if !harness.Eventually(time.Minute, func() bool { return strings.Contains(n.Output(), "installed a snapshot") }) {
		m.t.Fatal("the follower caught up without a snapshot")
	}
}

func (m *millionsTrial) restart() {
	for _, n := range m.cluster.Nodes {
		m.kill(n)
	}
	for _, n := range m.cluster.Nodes {
		n.Launch()
	}
	for _, n := range m.cluster.Nodes {
		n.AwaitReady(millionsLimit)
	}
}

// wantQueued waits until the node's own state has so many jobs, as it does between two login codes.
func (m *millionsTrial) wantQueued(n *harness.Node, emails int) {
	m.t.Helper()
	api := n.Dial()
	var got int64
	if !harness.Eventually(time.Minute, func() bool {
		health, err := api.Status().QueueHealth(m.t.Context(), &admitv1.QueueHealthRequest{Pool: "email", Stale: true})
		m.check("QueueHealth", err)
		got = health.GetPools()[0].GetEntries()
		return got == int64(emails)
	}) {
		m.t.Fatalf("node %d has %d jobs, want %d", slices.Index(m.cluster.Nodes, n), got, emails)
	}
}

// lookUp requires that a sample of the emails, with the first and the last, has one record each and is not sent again.
func (m *millionsTrial) lookUp(emails []int) {
	samples := min(len(emails)/100, 500)
	again := &admitv1.ScheduleRequest{Pool: "email"}
	for s := range samples {
		i := emails[s*(len(emails)-1)/(samples-1)]
		resp, err := retried(m.t.Context(), m.api, m.api.DueWork().ListFinished, &admitv1.ListFinishedRequest{Pool: "email", Tenant: "acme", Key: emailKey(i)})
		m.check("ListFinished", err)
		jobs := resp.GetJobs()
		if len(jobs) != 1 || jobs[0].GetOutcome() != admitv1.FinishedJob_OUTCOME_DONE || jobs[0].GetAttempts() != m.failures[i]+1 {
			m.t.Fatalf("%s was done after %d failures, but its records are %v", emailKey(i), m.failures[i], resp)
		}
		again.Entries = append(again.Entries, newsletter(i))
	}
	again.Entries = append(again.Entries, newsletter(m.order[0])) // a dedupe key outlasts the record
	resp, err := m.api.Schedule(m.t.Context(), again)
	m.check("Schedule", err)
	for i, r := range resp.GetResults() {
		if r.GetStatus() != admitv1.ScheduleResult_STATUS_DUPLICATE {
			m.t.Fatalf("scheduling %s again: %v", again.Entries[i].GetKey(), r)
		}
	}
}
