package apitest

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// These tests read the 15-minute counts, which a slow machine does not outlast.

func TestTrafficCountsEachRequestOnce(t *testing.T) {
	h := start(t, StoreWith(t, TrafficPolicy))
	named := Costing("big", 10)
	named.RequestId = "r"
	token := Succeeds(h.Acquire(Soon(t), named))(t).GetDecision().GetPermit().GetToken()
	replay := Succeeds(h.Acquire(Soon(t), named))(t)
	WantRow(t, replay.GetShedding().GetTraffic(), "big: granted 1 cost 10 usage 10 refused 0")

	Succeeds(h.Due.Schedule(Soon(t), &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "due", Key: "k"}}}))(t)
	for range 2 {
		Succeeds(h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 1, RequestId: "poll"}))(t)
	}

	batch := Succeeds(h.BatchAcquire(Soon(t), &admitv1.BatchAcquireRequest{
		Requests: []*admitv1.AcquireRequest{Costing("small", 1), Costing("big", 1), Costing("small", 1)},
	}))(t).GetResults()
	WantRow(t, batch[1].GetResponse().GetShedding().GetTraffic(), "big: granted 1 cost 10 usage 10 refused 1 POOL_CAP=1")
	answer := h.Session(t, Soon(t)).ask(Costing("small", 1))
	WantRow(t, answer.GetAcquire().GetShedding().GetTraffic(), "small: granted 0 cost 0 usage 0 refused 3 POOL_CAP=3")

	for range 2 {
		Succeeds(h.Release(Soon(t), &admitv1.ReleaseRequest{Token: token, ActualCost: proto.Int64(4)}))(t)
	}
	top := h.WantTraffic(t, "email",
		"small: granted 0 cost 0 usage 0 refused 3 POOL_CAP=3",
		"big: granted 1 cost 4 usage 4 refused 1 POOL_CAP=1",
		"due: granted 1 cost 1 usage 1 refused 0")
	if got := countsText(top.GetLast_15Minutes()); got != "granted 2 cost 5 usage 5 refused 4 POOL_CAP=4" {
		t.Errorf("the pool has %s", got)
	}
	if top.GetUnit() != admitv1.Fairness_COST || top.GetTenants()[0].GetWeight() != 3 {
		t.Errorf("wrong unit or weight: %v", top)
	}
}

func TestTrafficCostIsSettledAsInTheLedger(t *testing.T) {
	for _, unit := range []string{"GRANT", "COST", "TIME"} {
		h := start(t, StoreWith(t, strings.Replace(TrafficPolicy, "COST", unit, 1)))
		var want int64
		for release, cost := range map[*admitv1.ReleaseRequest]int64{
			{Outcome: admitv1.Outcome_OUTCOME_FAILED}:                                10,
			{Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED}:                           0,
			{Outcome: admitv1.Outcome_OUTCOME_THROTTLED}:                             0,
			{Outcome: admitv1.Outcome_OUTCOME_THROTTLED, ActualCost: proto.Int64(3)}: 3,
			{ActualCost: proto.Int64(25)}:                                            25,
			{ActualCost: proto.Int64(25), Unbilled: true}:                            0,
		} {
			release.Token = Succeeds(h.Acquire(Soon(t), Costing("big", 10)))(t).GetDecision().GetPermit().GetToken()
			Succeeds(h.Release(Soon(t), release))(t)
			got := Succeeds(h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "email"}))(t).GetTraffic().GetLast_15Minutes().GetCost()
			if want += cost; got != want {
				t.Fatalf("unit %s, after %v: cost %d, want %d", unit, release, got, want)
			}
		}
	}
}

func TestTrafficSkipsDryRunsAndRetriesThatJoinAWait(t *testing.T) {
	store := StoreWith(t, TrafficPolicy)
	h := start(t, store)
	shed := &admission.AcquireResult{Decision: admission.Decision{Shed: &admission.Shed{Reason: admission.PoolCap}}}
	store.answer = func(r raftstore.Request) raftstore.Answer {
		return raftstore.Answer{Result: shed, DryRun: r.DryRun, Place: raftstore.Place{Index: 5, WaitEnd: !r.DryRun}}
	}
	Succeeds(h.Acquire(Soon(t), acquire(func(r *admitv1.AcquireRequest) { r.DryRun = true })))(t)
	h.WantTraffic(t, "email")
	for range 2 {
		Succeeds(h.Acquire(Soon(t), acquire(func(r *admitv1.AcquireRequest) { r.MaxWait = durationpb.New(time.Second) })))(t)
	}
	h.WantTraffic(t, "email", "acme: granted 0 cost 0 usage 0 refused 1 POOL_CAP=1")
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
	top := Succeeds(e.h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "edge", LongWindow: true}))(t).GetTraffic()
	if len(top.GetTenants()) != 2 {
		t.Fatalf("got %v", top)
	}
	WantRow(t, top.GetTenants()[0], "login/10.0.0.1: granted 3 cost 3 usage 3 refused 1 TENANT_RATE=1")
	WantRow(t, top.GetTenants()[1], ": granted 1 cost 7 usage 1 refused 1 POOL_RATE=1")

	e.ask("watched", 0, entries("k", "v"))
	e.ask("watched", 0, entries("k", "v"))
	watched := Succeeds(e.h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "watched"}))(t).GetTraffic()
	if got := countsText(watched.GetLast_15Minutes()); got != "granted 2 cost 2 usage 2 refused 0" {
		t.Errorf("a shadow pool has %s", got)
	}
}

func TestTrafficCountsTheTokensThatASidecarSpent(t *testing.T) {
	h := start(t, StoreWith(t, `pools: [{name: email, lanes: [{name: l}], categories: {otp: l},
  buckets: [{name: b, scope: POOL, capacity: 10, refill: 1, period: 1h, share: {max: 5, ttl: 1m}}]}]`))
	share := Succeeds(h.Shares.LeaseShare(Soon(t), lease("n", 5)))(t)
	Succeeds(h.Shares.LeaseShare(Soon(t), lease("other", 5)))(t) // refused
	Succeeds(h.Release(Soon(t), &admitv1.ReleaseRequest{Token: share.GetShare().GetToken(), ActualCost: proto.Int64(2)}))(t)
	h.WantTraffic(t, "email", "acme: granted 2 cost 2 usage 2 refused 0")
}

func TestAFollowerReportsTheLeadersTraffic(t *testing.T) {
	lead, follow := StoreWith(t, TrafficPolicy), StoreWith(t, TrafficPolicy)
	lead.leader = raftstore.Leader{NodeID: lead.NodeID()}
	leader := startWith(t, lead, inPlain, insecure.NewCredentials())
	addr := Listening(t, leader.server)
	follow.leader = raftstore.Leader{NodeID: "n2", GRPCAddr: addr}
	follow.fail = &raftstore.NotLeaderError{LeaderAddr: addr, LeaderID: "n2"}
	h := startWith(t, follow, inPlain, insecure.NewCredentials())

	const want = "small: granted 2 cost 2 usage 2 refused 1 POOL_CAP=1"
	Succeeds(h.Acquire(Soon(t), Costing("small", 1)))(t)
	h.Session(t, Soon(t)).ask(Costing("small", 1))
	WantRow(t, Succeeds(h.Acquire(Soon(t), Costing("small", 1)))(t).GetShedding().GetTraffic(), want)
	h.WantTraffic(t, "email", want)
	explained := Succeeds(h.Status.Explain(Soon(t), &admitv1.ExplainRequest{Pool: "email", Tenant: "small"}))(t)
	WantRow(t, explained.GetExplanation().GetTraffic(), want)
	stream := Succeeds(h.Status.GetShedding(Soon(t), &admitv1.GetSheddingRequest{Pool: "email", Tenant: "small"}))(t)
	WantRow(t, Succeeds(stream.Recv())(t).GetShedding().GetTraffic(), want)

	withoutTraffic := func(why string) {
		top := Succeeds(h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "email", Stale: true}))(t)
		if top.GetTraffic() != nil || top.GetLogIndex() == 0 {
			t.Errorf("%s: got %v", why, top)
		}
	}
	leader.server.Stop(Soon(t))
	withoutTraffic("the leader is down")
	follow.mu.Lock()
	follow.leader = raftstore.Leader{}
	follow.mu.Unlock()
	withoutTraffic("there is no leader")
}

func TestTheNoisyNeighborGauges(t *testing.T) {
	h := start(t, StoreWith(t, TrafficPolicy))
	requests := []*admitv1.AcquireRequest{Costing("big", 9), Costing("small", 1), Costing("big", 1)}
	for range 3 {
		requests = append(requests, Costing("small", 1))
	}
	Succeeds(h.BatchAcquire(Soon(t), &admitv1.BatchAcquireRequest{Requests: requests}))(t)
	got := scrape(t, h.Reg)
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

func TestLostCorrectionsAreCounted(t *testing.T) {
	h := start(t, StoreWith(t, "pools: [{name: email, limits: {ended_permits: 100}}]"))
	var tokens []string
	for range 110 {
		spent := &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", RateOnly: true, Settle: true, ReleaseOptional: true}
		tokens = append(tokens, Succeeds(h.Acquire(Soon(t), spent))(t).GetDecision().GetPermit().GetToken())
	}
	Succeeds(h.Release(Soon(t), &admitv1.ReleaseRequest{Token: tokens[0], ActualCost: proto.Int64(5)}))(t)
	Succeeds(h.BatchRelease(Soon(t), &admitv1.BatchReleaseRequest{Requests: []*admitv1.ReleaseRequest{
		{Token: tokens[1], Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED},
		{Token: tokens[2]}, // corrects nothing
		{Token: tokens[109], ActualCost: proto.Int64(5)}, // is in time
	}}))(t)
	if got := h.Gauge(t, "admit_corrections_lost_total"); got != 2 {
		t.Errorf("counted %v, want 2", got)
	}
}
