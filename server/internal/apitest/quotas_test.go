package apitest

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

const quotaPolicy = `
pools:
- name: email
  buckets:
  - {name: input, scope: POOL, capacity: 1000, refill: 1000, period: 1000s, meter: input}
  - {name: budget, scope: TENANT, capacity: 500, window: DAY}
  - {name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1m, charge: PERMIT}
- name: edge
  fairness: {protect: true}
  buckets:
  - {name: monthly, scope: TENANT, capacity: 2, window: MONTH}
  - {name: site, scope: POOL, capacity: 20, refill: 1, period: 1h}
  envoy:
    rules:
    - {name: monthly, match: {plan: "*"}, buckets: [monthly]}
    - {name: site, match: {user: "*"}, tenant: "{user}", buckets: [site]}
`

// applyQuotas replaces the store's policy with quotaPolicy.
func applyQuotas(t *testing.T, store *Store) *Store {
	t.Helper()
	_, core, err := policy.Load("quotas", []byte(quotaPolicy))
	if err != nil {
		t.Fatal(err)
	}
	store.apply(raftstore.Request{Op: admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision}})
	return store
}

func metered(user string) *admitv1.AcquireRequest {
	return acquire(func(r *admitv1.AcquireRequest) {
		r.Cost, r.Costs, r.Keys, r.ReportLimits = proto.Int64(10), map[string]int64{"input": 30}, map[string]string{"user": user}, true
	})
}

func limitsOf(resp *admitv1.AcquireResponse) string {
	var all []string
	for _, l := range resp.GetLimits() {
		all = append(all, fmt.Sprintf("%s %s %d/%d %s", l.GetBucket(), l.GetScope(), l.GetRemaining(), l.GetCapacity(), l.GetFullIn().AsDuration()))
	}
	return strings.Join(all, "; ")
}

func TestAMeteredGrantIsReportedAndSettled(t *testing.T) {
	h := start(t, applyQuotas(t, NewStore()))
	first, err := h.Acquire(Soon(t), metered("u1"))
	want := "input SCOPE_POOL 970/1000 30s; budget SCOPE_TENANT 490/500 20h55m55s; per-user SCOPE_KEY 0/1 1m0s"
	if got := limitsOf(first); err != nil || got != want {
		t.Fatalf("got %s, %v\nwant %s", got, err, want)
	}
	again, err := h.Acquire(Soon(t), metered("u1"))
	shed := again.GetDecision().GetShed()
	if err != nil || shed.GetReason() != admitv1.Reason_REASON_KEY_RATE || shed.GetBlocking()[0].GetScope() != admitv1.Limit_SCOPE_KEY {
		t.Errorf("the same user again: %v, %v", again, err)
	}
	for user, want := range map[string]admitv1.Reason{"u1": admitv1.Reason_REASON_KEY_RATE, "u2": admitv1.Reason_REASON_POOL_RATE} {
		in := &admitv1.ExplainRequest{Pool: "email", Tenant: "acme", Keys: map[string]string{"user": user}}
		if user == "u2" {
			in.Costs = map[string]int64{"input": 971}
		}
		if resp, err := h.Status.Explain(Soon(t), in); resp.GetExplanation().GetShed().GetReason() != want {
			t.Errorf("explain %s: got %v, %v, want %s", user, resp, err, want)
		}
	}
	// settle releases a grant, and returns what the input bucket has after the next one.
	last := first
	settle := func(user string, in *admitv1.ReleaseRequest) int64 {
		in.Token = last.GetDecision().GetPermit().GetToken()
		if _, err := h.Release(Soon(t), in); err != nil {
			t.Fatal(err)
		}
		if last, err = h.Acquire(Soon(t), metered(user)); len(last.GetLimits()) == 0 {
			t.Fatalf("got %v, %v", last, err)
		}
		return last.GetLimits()[0].GetRemaining()
	}
	if got := settle("u2", &admitv1.ReleaseRequest{ActualCosts: map[string]int64{"input": 100}}); got != 870 {
		t.Errorf("after actual_costs: %d left, want 870", got)
	}
	if got := settle("u3", &admitv1.ReleaseRequest{Observed: map[string]int64{"input": 200}}); got != 170 {
		t.Errorf("after observed: %d left, want 170", got)
	}
	_, err = h.Acquire(Soon(t), acquire(func(r *admitv1.AcquireRequest) { r.Costs = map[string]int64{"inptu": 1} }))
	if got := tell(t, err); got.code != codes.InvalidArgument || got.fields != "costs" || !strings.Contains(got.text, "inptu") {
		t.Errorf("an unknown meter: %+v", got)
	}
}

func TestLimitsAreReportedOnEveryPathAndHideThePoolFromATenant(t *testing.T) {
	g := startGuarded(t)
	applyQuotas(t, g.store)
	methods := admitv1.File_admit_v1_admission_service_proto.Services().Get(0).Methods()
	users := 0
	for path, send := range g.paths() {
		for _, caller := range []string{"dispatcher", "worker"} {
			for _, batch := range []bool{false, true} {
				users++
				one := metered(fmt.Sprint(users))
				req, method := proto.Message(one), methods.ByName("Acquire")
				if batch {
					req, method = &admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{one}}, methods.ByName("BatchAcquire")
				}
				code, body := send(caller, method, req)
				if code == notOnPath {
					continue
				}
				own := strings.Contains(body, `"budget"`) && strings.Contains(body, `"per-user"`)
				if code != codes.OK || !own || strings.Contains(body, `"input"`) != (caller == "dispatcher") {
					t.Errorf("%s %s as %s: %s %s", path, method.Name(), caller, code, body)
				}
			}
		}
	}
}

func TestEntriesKeepTheirCostsAndDeadline(t *testing.T) {
	store := applyQuotas(t, NewStore())
	h := start(t, store)
	costs := map[string]int64{"input": 600}
	in := &admitv1.ScheduleRequest{Pool: "email"}
	for _, key := range []string{"first", "stale"} {
		in.Entries = append(in.Entries, &admitv1.EntrySpec{
			Tenant: "acme", Key: key, Cost: proto.Int64(7), Costs: costs, Deadline: &admitv1.EntrySpec_DeadlineIn{DeadlineIn: durationpb.New(time.Second)},
		})
	}
	if _, err := h.Due.Schedule(Soon(t), in); err != nil {
		t.Fatal(err)
	}
	poll, err := h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 2})
	if c := poll.GetClaims(); len(c) != 1 || c[0].GetCost() != 7 || !maps.Equal(c[0].GetCosts(), costs) {
		t.Fatalf("got %v, %v", poll, err)
	}
	deadline := store.wall + admission.Wall(time.Second)
	store.at, store.wall = store.at.Add(2*time.Second), store.wall+admission.Wall(2*time.Second)
	if _, err := h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email"}); err != nil {
		t.Fatal(err)
	}
	dead, err := h.Due.ListDead(Soon(t), &admitv1.ListDeadRequest{
		Pool: "email", Filter: &admitv1.DeadFilter{Outcome: admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED},
	})
	if len(dead.GetEntries()) != 1 {
		t.Fatalf("got %v, %v", dead, err)
	}
	e := dead.GetEntries()[0]
	if e.GetKey() != "stale" || e.GetCost() != 7 || !maps.Equal(e.GetCosts(), costs) || e.GetDeadlineAt().AsTime().UnixNano() != int64(deadline) ||
		len(e.GetHistory()) != 1 || e.GetHistory()[0].GetOutcome() != admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED {
		t.Errorf("got %v", e)
	}
}

func startQuotaEdge(t *testing.T) *edge {
	store := applyQuotas(t, NewStore())
	h := start(t, store)
	return &edge{t, store, ratelimitv3.NewRateLimitServiceClient(h.Conn), h}
}

func TestEnvoyReportsAWindow(t *testing.T) {
	e := startQuotaEdge(t)
	e.want(e.ask("edge", 2, entries("plan", "free")), "OK | OK monthly 2/MONTH 0 716h55m55s") // until 1 February
	want := "ratelimit-policy: \"monthly\";q=2;w=2592000\nratelimit: \"monthly\";r=0;t=2580955\nretry-after: 2580955"
	if got := headers(e.ask("edge", 1, entries("plan", "free"))); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestEnvoyReportsAFairShareDenial(t *testing.T) {
	e := startQuotaEdge(t)
	var last *ratelimitv3.RateLimitResponse
	for range 20 {
		last = e.ask("edge", 1, entries("user", "heavy"))
	}
	e.want(last, "OVER_LIMIT | OVER_LIMIT site 1/HOUR 0 1h0m0s")
	if got := last.GetDynamicMetadata().String(); !strings.Contains(got, "FAIR_SHARE") {
		t.Errorf("metadata is %s", got)
	}
	if got := e.ask("edge", 1, entries("user", "quiet")); got.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
		t.Errorf("the quiet user: %s", printed(got))
	}
}
