package status

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestExplainOtherTenants(t *testing.T) {
	for want, e := range map[string]*admitv1.Explanation{
		"ahead in the lane: 1 of its own requests\ntokens reserved by: another tenant\n": {
			Line:        &admitv1.LinePosition{Own: 1, First: []*admitv1.TenantAhead{{}}},
			Reservation: &admitv1.TokenReservation{Before: true},
		},
		"0 of its own requests, 2 tenants waiting, 0 with due jobs; first a, b\ntokens reserved by: a in lane bulk, cost 5\n": {
			Line:        &admitv1.LinePosition{Waiting: 2, First: []*admitv1.TenantAhead{{Tenant: "a"}, {Tenant: "b"}}},
			Reservation: &admitv1.TokenReservation{Tenant: "a", Lane: "bulk", Cost: 5, Before: true},
		},
		"tokens reserved by: another tenant; its lane is owed its min_share of 10%\n": {Reservation: &admitv1.TokenReservation{Before: true, MinShare: 10}},
		"800 of tpm (POOL) reserved by: a in lane bulk, available in 3s; not ahead of this work\n": {
			Reservation: &admitv1.TokenReservation{
				Tenant: "a", Lane: "bulk", Cost: 1, TokensIn: durationpb.New(3 * time.Second), Limit: "tpm", Scope: admitv1.Limit_SCOPE_POOL, Amount: 800,
			},
		},
	} {
		var out strings.Builder
		explanationText(&out, e, false)
		if !strings.HasSuffix(out.String(), want) {
			t.Errorf("got %q, want it to end with %q", out.String(), want)
		}
	}
}

func TestAJobWithoutAWorkerIsNotFreedByARelease(t *testing.T) {
	e := &admitv1.Explanation{
		Lane: "bulk", Shed: &admitv1.Shed{Reason: admitv1.Reason_REASON_TENANT_CAP},
		Entry: &admitv1.EntryStanding{Entry: &admitv1.Entry{State: admitv1.EntryState_ENTRY_STATE_QUEUED}},
	}
	for noWorker, want := range map[bool]string{true: "held: by the lack of a worker in lane bulk\nwith one, it would wait for TENANT_CAP\n", false: "held: TENANT_CAP"} {
		var out strings.Builder
		heldText(&out, e, noWorker)
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}

func TestARecordWarnsThatACancelledRunMayHaveFinished(t *testing.T) {
	for _, started := range []*timestamppb.Timestamp{nil, timestamppb.Now()} {
		var out strings.Builder
		finishedText(&out, "finished", &admitv1.FinishedJob{Outcome: admitv1.FinishedJob_OUTCOME_CANCELLED, StartedAt: started})
		if strings.Contains(out.String(), "may still have finished") != (started != nil) {
			t.Errorf("started at %v: %s", started, &out)
		}
	}
}

func TestTopEscapesNames(t *testing.T) {
	v := topView{
		pool: &admitv1.PoolHealth{Pool: "email"},
		held: []*admitv1.TopTenant{{Held: []*admitv1.HeldTenant{{Tenant: "a\x1b[2J\n"}}}},
	}
	if got := v.frame(); !strings.Contains(got, `a\x1b[2J\n `) {
		t.Errorf("got %q", got)
	}
}

func TestFreedByNamesAReleaseOnlyIfPermitsHoldTheLimit(t *testing.T) {
	second := durationpb.New(time.Second)
	for want, shed := range map[string]*admitv1.Shed{
		"a release, the earliest expiry is in 1s, retry in 1s": {Reason: admitv1.Reason_REASON_POOL_CAP, PollAfter: second, EarliestExpiry: second},
		"serving the work ahead, retry in 1s":                  {Reason: admitv1.Reason_REASON_POOL_RATE, PollAfter: second},
		"the end of the pause, retry in 1s":                    {Reason: admitv1.Reason_REASON_PROVIDER_PAUSED, PollAfter: second},
		"a refund or another policy":                           {Reason: admitv1.Reason_REASON_EXHAUSTED},
	} {
		if got := freedBy(shed, nil) + freedBySuffix(&admitv1.Explanation{Shed: shed}); got != want {
			t.Errorf("freed by %q, want %q", got, want)
		}
	}
}
