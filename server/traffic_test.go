package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// These tests read the 15-minute counts, which a slow machine does not outlast.

func countsText(c *admitv1.TrafficCounts) string {
	text := fmt.Sprintf("granted %d cost %d usage %d refused %d", c.GetGranted(), c.GetCost(), c.GetUsage(), c.GetRefused())
	for _, r := range c.GetRefusals() {
		text += fmt.Sprint(" ", strings.TrimPrefix(r.GetReason().String(), "REASON_"), "=", r.GetCount())
	}
	return text
}

func wantRow(t *testing.T, row *admitv1.TenantTraffic, want string) {
	t.Helper()
	if got := row.GetTenant() + ": " + countsText(row.GetLast_15Minutes()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func wantTraffic(t *testing.T, h *harness, pool string, want ...string) *admitv1.PoolTraffic {
	t.Helper()
	top := succeeds(h.status.TopShed(soon(t), &admitv1.TopShedRequest{Pool: pool, LongWindow: true}))(t).GetTraffic()
	if len(top.GetTenants()) != len(want) {
		t.Fatalf("got %v, want %q", top, want)
	}
	for i, row := range top.GetTenants() {
		wantRow(t, row, want[i])
	}
	return top
}

func succeeds[T any](resp T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
}

func storeWith(t *testing.T, yaml string) *fakeStore {
	t.Helper()
	_, core, err := policy.Load("test", []byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	store := newFakeStore()
	store.apply(raftstore.Request{Op: admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision}})
	return store
}

const trafficPolicy = `pools: [{name: email, max_active: 2, fairness: {unit: COST}, tenants: {overrides: [{id: small, weight: 3}]}}]`

func costing(tenant string, cost int64) *admitv1.AcquireRequest {
	return &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Cost: &cost}
}

func TestTrafficCountsEachRequestOnce(t *testing.T) {
	h := start(t, storeWith(t, trafficPolicy))
	named := costing("big", 10)
	named.RequestId = "r"
	token := succeeds(h.Acquire(soon(t), named))(t).GetDecision().GetPermit().GetToken()
	replay := succeeds(h.Acquire(soon(t), named))(t)
	wantRow(t, replay.GetShedding().GetTraffic(), "big: granted 1 cost 10 usage 10 refused 0")

	succeeds(h.due.Schedule(soon(t), &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "due", Key: "k"}}}))(t)
	for range 2 {
		succeeds(h.NextDue(soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 1, RequestId: "poll"}))(t)
	}

	batch := succeeds(h.BatchAcquire(soon(t), &admitv1.BatchAcquireRequest{
		Requests: []*admitv1.AcquireRequest{costing("small", 1), costing("big", 1), costing("small", 1)},
	}))(t).GetResults()
	wantRow(t, batch[1].GetResponse().GetShedding().GetTraffic(), "big: granted 1 cost 10 usage 10 refused 1 POOL_CAP=1")
	answer := h.session(t, soon(t)).ask(costing("small", 1))
	wantRow(t, answer.GetAcquire().GetShedding().GetTraffic(), "small: granted 0 cost 0 usage 0 refused 3 POOL_CAP=3")

	for range 2 {
		succeeds(h.Release(soon(t), &admitv1.ReleaseRequest{Token: token, ActualCost: proto.Int64(4)}))(t)
	}
	top := wantTraffic(t, h, "email",
		"small: granted 0 cost 0 usage 0 refused 3 POOL_CAP=3",
		"big: granted 1 cost 10 usage 4 refused 1 POOL_CAP=1",
		"due: granted 1 cost 1 usage 1 refused 0")
	if got := countsText(top.GetLast_15Minutes()); got != "granted 2 cost 11 usage 5 refused 4 POOL_CAP=4" {
		t.Errorf("the pool has %s", got)
	}
	if top.GetUnit() != admitv1.Fairness_COST || top.GetTenants()[0].GetWeight() != 3 {
		t.Errorf("wrong unit or weight: %v", top)
	}
}

func TestTrafficSkipsDryRunsAndRetriesThatJoinAWait(t *testing.T) {
	store := storeWith(t, trafficPolicy)
	h := start(t, store)
	shed := &admission.AcquireResult{Decision: admission.Decision{Shed: &admission.Shed{Reason: admission.PoolCap}}}
	store.answer = func(r raftstore.Request) raftstore.Answer {
		return raftstore.Answer{Result: shed, DryRun: r.DryRun, Place: raftstore.Place{Index: 5, WaitEnd: !r.DryRun}}
	}
	succeeds(h.Acquire(soon(t), acquire(func(r *admitv1.AcquireRequest) { r.DryRun = true })))(t)
	wantTraffic(t, h, "email")
	for range 2 {
		succeeds(h.Acquire(soon(t), acquire(func(r *admitv1.AcquireRequest) { r.MaxWait = durationpb.New(time.Second) })))(t)
	}
	wantTraffic(t, h, "email", "acme: granted 0 cost 0 usage 0 refused 1 POOL_CAP=1")
}

func TestTrafficCountsEnvoyRequests(t *testing.T) {
	e := startEdge(t)
	site := entries("generic_key", "site")
	for range 4 {
		e.ask("edge", 0, site, login("10.0.0.1"))
	}
	e.ask("edge", 7, site)
	e.ask("edge", 0, site)
	e.ask("edge", 0, back(hits(entries("generic_key", "site"), 1)))
	e.ask("edge", 0, entries("path", "/healthz"))
	top := succeeds(e.h.status.TopShed(soon(t), &admitv1.TopShedRequest{Pool: "edge", LongWindow: true}))(t).GetTraffic()
	if len(top.GetTenants()) != 2 {
		t.Fatalf("got %v", top)
	}
	wantRow(t, top.GetTenants()[0], "login/10.0.0.1: granted 3 cost 3 usage 3 refused 1 TENANT_RATE=1")
	wantRow(t, top.GetTenants()[1], ": granted 1 cost 7 usage 1 refused 1 POOL_RATE=1")

	e.ask("watched", 0, entries("k", "v"))
	e.ask("watched", 0, entries("k", "v"))
	watched := succeeds(e.h.status.TopShed(soon(t), &admitv1.TopShedRequest{Pool: "watched"}))(t).GetTraffic()
	if got := countsText(watched.GetLast_15Minutes()); got != "granted 2 cost 2 usage 2 refused 0" {
		t.Errorf("a shadow pool has %s", got)
	}
}

func TestTrafficCountsTheTokensThatASidecarSpent(t *testing.T) {
	h := start(t, storeWith(t, `pools: [{name: email, lanes: [{name: l}], categories: {otp: l},
  buckets: [{name: b, scope: POOL, capacity: 10, refill: 1, period: 1h, share: {max: 5, ttl: 1m}}]}]`))
	share := succeeds(h.shares.LeaseShare(soon(t), lease("n", 5)))(t)
	succeeds(h.shares.LeaseShare(soon(t), lease("other", 5)))(t) // refused
	succeeds(h.Release(soon(t), &admitv1.ReleaseRequest{Token: share.GetShare().GetToken(), ActualCost: proto.Int64(2)}))(t)
	wantTraffic(t, h, "email", "acme: granted 2 cost 2 usage 2 refused 0")
}

func TestAFollowerReportsTheLeadersTraffic(t *testing.T) {
	lead, follow := storeWith(t, trafficPolicy), storeWith(t, trafficPolicy)
	lead.leader = raftstore.Leader{NodeID: lead.NodeID()}
	leader := startWith(t, lead, inPlain, insecure.NewCredentials())
	addr := leader.listening(t)
	follow.leader = raftstore.Leader{NodeID: "n2", GRPCAddr: addr}
	follow.fail = &raftstore.NotLeaderError{LeaderAddr: addr, LeaderID: "n2"}
	h := startWith(t, follow, inPlain, insecure.NewCredentials())

	const want = "small: granted 2 cost 2 usage 2 refused 1 POOL_CAP=1"
	succeeds(h.Acquire(soon(t), costing("small", 1)))(t)
	h.session(t, soon(t)).ask(costing("small", 1))
	wantRow(t, succeeds(h.Acquire(soon(t), costing("small", 1)))(t).GetShedding().GetTraffic(), want)
	wantTraffic(t, h, "email", want)
	explained := succeeds(h.status.Explain(soon(t), &admitv1.ExplainRequest{Pool: "email", Tenant: "small"}))(t)
	wantRow(t, explained.GetExplanation().GetTraffic(), want)
	stream := succeeds(h.status.GetShedding(soon(t), &admitv1.GetSheddingRequest{Pool: "email", Tenant: "small"}))(t)
	wantRow(t, succeeds(stream.Recv())(t).GetShedding().GetTraffic(), want)

	withoutTraffic := func(why string) {
		top := succeeds(h.status.TopShed(soon(t), &admitv1.TopShedRequest{Pool: "email", Stale: true}))(t)
		if top.GetTraffic() != nil || top.GetLogIndex() == 0 {
			t.Errorf("%s: got %v", why, top)
		}
	}
	leader.server.Stop(soon(t))
	withoutTraffic("the leader is down")
	follow.mu.Lock()
	follow.leader = raftstore.Leader{}
	follow.mu.Unlock()
	withoutTraffic("there is no leader")
}

func TestTrafficStartsAgainInANewTerm(t *testing.T) {
	h := start(t, storeWith(t, trafficPolicy))
	counter := h.server.router.traffic
	succeeds(h.Acquire(soon(t), costing("early", 1)))(t)
	counter.setLeading(true)
	wantTraffic(t, h, "email", "early: granted 1 cost 1 usage 1 refused 0")
	counter.setLeading(false)
	counter.setLeading(true)
	wantTraffic(t, h, "email")
}

func TestAScopedCallerSeesOnlyItsOwnTraffic(t *testing.T) {
	store := storeWith(t, trafficPolicy)
	g := &guarded{t: t}
	h := startWith(t, store, Options{Guard: newRoleGuard()}, insecure.NewCredentials())
	succeeds(h.Acquire(g.as("admin"), costing("globex", 1)))(t)
	// Enough tenants to make the counts inexact, however they fall into time slices.
	for i := range 5000 {
		h.server.router.traffic.recorder.Refuse("email", fmt.Sprint("t", i), admitv1.Reason_REASON_POOL_CAP)
	}
	own := func(where string, row *admitv1.TenantTraffic) {
		t.Helper()
		wantRow(t, row, "acme: granted 1 cost 1 usage 1 refused 0")
		if row.GetLastMinute().GetMaxError()+row.GetLast_15Minutes().GetMaxError() != 0 {
			t.Errorf("%s reveals other tenants' traffic: %v", where, row)
		}
	}
	own("Acquire", succeeds(h.Acquire(g.as("worker"), costing("acme", 1)))(t).GetShedding().GetTraffic())
	explain := &admitv1.ExplainRequest{Pool: "email", Tenant: "acme"}
	own("Explain", succeeds(h.status.Explain(g.as("tenant-reader"), explain))(t).GetExplanation().GetTraffic())
	if all := succeeds(h.status.Explain(g.as("admin"), explain))(t); all.GetExplanation().GetTraffic().GetLast_15Minutes().GetMaxError() == 0 {
		t.Errorf("an administrator gets no error bound: %v", all)
	}
	top := succeeds(h.status.TopShed(g.as("tenant-reader"), &admitv1.TopShedRequest{Pool: "email", Samples: true, LongWindow: true}))(t).GetTraffic()
	if top.LastMinute != nil || top.Last_15Minutes != nil || len(top.GetSamples()) > 0 || len(top.GetTenants()) != 1 {
		t.Fatalf("got %v", top)
	}
	own("TopShed", top.GetTenants()[0])
}

func TestTheNoisyNeighborGauges(t *testing.T) {
	h := start(t, storeWith(t, trafficPolicy))
	requests := []*admitv1.AcquireRequest{costing("big", 9), costing("small", 1), costing("big", 1)}
	for range 3 {
		requests = append(requests, costing("small", 1))
	}
	succeeds(h.BatchAcquire(soon(t), &admitv1.BatchAcquireRequest{Requests: requests}))(t)
	got := scrape(t, h.reg)
	for _, want := range []string{
		`admit_top_tenant_usage_ratio{pool="email"} 0.9`,
		`admit_top_tenant_weight_ratio{pool="email"} 0.25`,
		`admit_other_tenants_refused_ratio{pool="email"} 0.75`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("%s is missing in\n%s", want, got)
		}
	}
}
